find_package(OpenSSL 3.0 REQUIRED)
find_package(nlohmann_json REQUIRED)
millrace_floor(security
    SOURCES authorizer.cc bearer_source.cc bearer_tokens.cc host.cc sasl.cc sasl_bearer.cc scram_text.cc
    SELDOM assumed_principal.cc http_caller.cc
           certificate_names.cc certificate_status.cc client_login.cc connection_string.cc issuer_keys.cc jaas.cc
           java_regex.cc java_regex_syntax.cc json_web_token.cc kerberos_names.cc letter_case.cc public_key.cc
           source_login.cc tls_settings.cc
    DEPS base wire
    LIBRARIES OpenSSL::Crypto nlohmann_json::nlohmann_json lib::pcre2-8 lib::unistring)
