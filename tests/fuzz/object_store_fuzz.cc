// tests/fuzz/object_store_fuzz.cc: any bytes as a store's URL, its responses, and credentials.
//
// Input: a byte that chooses the store and the request, one that chooses the status, then
// "HEADER|BODY". HEADER is the value of every header. It is also read as a URL, and BODY as
// a file of credentials. No socket is opened.
#include <cstdint>
#include <string>
#include <string_view>

#include "millrace/base/assert.h"
#include "millrace/base/text.h"
#include "millrace/objects/object_call.h"
#include "objects/text.h"

using namespace millrace;           // NOLINT(google-build-using-namespace)
using namespace millrace::objects;  // NOLINT(google-build-using-namespace)

namespace {

class SameResponse final : public IdentityPort {
  public:
    HttpResponse response;
    std::string file = "token";
    Result<std::string> read_file(const std::string&) override { return file; }
    Result<std::string> sign(std::string_view, const std::string&, const SigningKey&) override {
        return std::string("signature");
    }
    Result<std::vector<std::string>> certificates(const SigningKey&) override {
        return std::vector<std::string>{"certificate"};
    }
    HttpResponse exchange(const HttpRequest&) override { return response; }
};

std::string loopback_variable(const char*) { return "http://127.0.0.1:1"; }

void check_request(const StoreUrl& url, const env::ObjectRequest& request,
                   const Credentials& credentials) {
    const HttpRequest http = ObjectCall(url, request, {}, {}, 1).attempt(credentials, {});
    MILLRACE_ASSERT(is_printable(http.url) && http.url.find(' ') == std::string::npos, "one word");
    for (const auto& [name, value] : http.headers)
        MILLRACE_ASSERT(is_printable(value), "no input adds a header");
}

std::string file_variable(const char* name) {
    const std::string_view text = name;
    return text == "HOME" || text == "GOOGLE_APPLICATION_CREDENTIALS" ? "/file" : "";
}

/// `file` is every file that is read: credentials, profiles, or the key of a service account.
void check_url_and_files(std::string_view text, std::string_view file,
                         const env::ObjectRequest& request) {
    const auto given = parse_store_url(text);
    MILLRACE_ASSERT(is_printable(given.status().message()), "it can be logged");
    if (given.ok() && given->kind == StoreKind::Directory) return;
    static const StoreUrl usual[] = {parse_store_url("s3://b").value(),
                                     parse_store_url("gs://b").value(),
                                     parse_store_url("abfs://c@a?credentials=/c").value()};
    SameResponse port;
    port.file = file;
    const auto url =
        resolve_store(given.ok() ? *given : usual[text.size() % 3], file_variable, port);
    if (!url.ok()) return;
    for (const std::string& warning : store_warnings(*url, file_variable, port))
        MILLRACE_ASSERT(warning.find('\n') == std::string::npos, "one line");
    const CredentialResult found = obtain_credentials(*url, file_variable, port, {});
    check_request(*url, request, found.credentials.value_or(Credentials{}));
}

env::ObjectRequest request_of(unsigned choice) {
    env::ObjectRequest request = env::ObjectRequest::get("k");
    if (choice == 0) return env::ObjectRequest::list("k", "k0");
    if (choice == 1) return env::ObjectRequest::put_if_absent("k", "x");
    if (choice == 2) return env::ObjectRequest::head("k");
    request.offset = 1;
    request.length = 2;
    return request;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size < 2) return 0;
    std::string_view body(reinterpret_cast<const char*>(data + 2), size - 2);
    const std::string_view header = take_until(body, '|');
    const env::ObjectRequest request = request_of((data[0] >> 1U) & 3U);

    check_url_and_files(header, body, request);

    constexpr int kStatuses[] = {200, 206, 301, 400, 403, 404, 416, 503};
    SameResponse port;
    port.response.status = kStatuses[data[1] % 8];
    port.response.body = body;
    port.response.body_size = body.size();
    for (const char* name : {"content-length", "content-range", "date", "last-modified",
                             "retry-after", "x-amz-bucket-region"}) {
        port.response.headers[name] = header;
    }
    static const StoreUrl s3 = parse_store_url("s3://b/p?auth=workload&region=r").value();
    static const StoreUrl azure = parse_store_url("abfs://c@a/p?auth=workload").value();
    const StoreUrl& url = (data[0] & 1U) == 0 ? s3 : azure;

    const CallStep step = ObjectCall(url, request, {}, seconds(1), 1).take(port.response, {});
    MILLRACE_ASSERT(is_printable(step.response.problem + step.response.fix), "it can be logged");
    for (const env::ObjectEntry& entry : step.response.entries)
        MILLRACE_ASSERT(entry.key.starts_with("k") && entry.key > "k0", "only what was asked for");
    MILLRACE_ASSERT(port.response.status != 206 || step.response.bytes.size() <= 2, "the range");

    const CredentialResult found = obtain_credentials(url, loopback_variable, port, {});
    MILLRACE_ASSERT(is_printable(found.failure.problem), "it can be logged");
    if (found.credentials) check_request(url, request, *found.credentials);
    return 0;
}
