find_package(OpenSSL 3.0 REQUIRED)
millrace_floor(transport
    SOURCES stream.cc
    SELDOM bearer_keeper.cc certificate_dates.cc certificate_maker.cc config_providers.cc curl_library.cc
           store/directory_store.cc distinguished_name.cc documents.cc host_name.cc http_client.cc jks.cc kerberos.cc
           key_store.cc store/local_file.cc store/object_client.cc peer_trust.cc pkcs12.cc store/plugin_cipher.cc
           pem_text.cc store/process_identity.cc tls_context.cc
           source_credentials.cc tls_problem.cc token_signature.cc worker_program.cc
    DEPS base env worker_link security objects
    LIBRARIES OpenSSL::SSL OpenSSL::Crypto ${CMAKE_DL_LIBS})
