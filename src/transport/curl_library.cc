// src/transport/curl_library.cc: loads libcurl.
#include "transport/curl_library.h"

#include <dlfcn.h>

#include "transport/library_function.h"

namespace millrace::transport {
namespace {

Curl load_curl() {
    Curl library;
    void* handle = ::dlopen(kCurlLibrary, RTLD_NOW | RTLD_LOCAL);
    library.loaded = handle != nullptr &&
                     find_function(handle, "curl_global_init", library.global_init) &&
                     find_function(handle, "curl_easy_init", library.init) &&
                     find_function(handle, "curl_easy_cleanup", library.cleanup) &&
                     find_function(handle, "curl_easy_reset", library.reset) &&
                     find_function(handle, "curl_easy_setopt", library.set) &&
                     find_function(handle, "curl_easy_perform", library.perform) &&
                     find_function(handle, "curl_easy_strerror", library.error_text) &&
                     find_function(handle, "curl_slist_append", library.append) &&
                     find_function(handle, "curl_slist_free_all", library.free_list) &&
                     library.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
    return library;
}

}  // namespace

const Curl& curl() {
    static const Curl library = load_curl();
    return library;
}

}  // namespace millrace::transport
