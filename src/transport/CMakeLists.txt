find_package(OpenSSL 3.0 REQUIRED)
millrace_floor(transport
    SOURCES pkcs12.cc
            peer_trust.cc
            host_name.cc
            certificate_dates.cc
            config_providers.cc
            bearer_keeper.cc certificate_maker.cc distinguished_name.cc documents.cc jks.cc kerberos.cc key_store.cc
            stream.cc tls_context.cc tls_problem.cc token_signature.cc
    DEPS base security
    LIBRARIES OpenSSL::SSL OpenSSL::Crypto re2 ${CMAKE_DL_LIBS})
