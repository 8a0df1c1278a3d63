// src/transport/curl_library.h: libcurl, which is loaded when it is first needed.
#pragma once

#include <curl/curl.h>

namespace millrace::transport {

inline constexpr const char* kCurlLibrary = "libcurl.so.4";

struct Curl {
    decltype(&curl_global_init) global_init = nullptr;
    decltype(&curl_easy_init) init = nullptr;
    decltype(&curl_easy_cleanup) cleanup = nullptr;
    decltype(&curl_easy_reset) reset = nullptr;
    decltype(&curl_easy_setopt) set = nullptr;
    decltype(&curl_easy_perform) perform = nullptr;
    decltype(&curl_easy_strerror) error_text = nullptr;
    decltype(&curl_slist_append) append = nullptr;
    decltype(&curl_slist_free_all) free_list = nullptr;
    bool loaded = false;
};

/// From any thread. Never unloaded: it has threads and handlers of its own.
const Curl& curl();

}  // namespace millrace::transport
