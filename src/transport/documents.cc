// src/transport/documents.cc: one GET or POST by libcurl, which is loaded when it is first needed.
#include "millrace/transport/documents.h"

#include <openssl/pem.h>

#include <memory>

#include "millrace/security/base64.h"
#include "millrace/security/issuer_keys.h"
#include "transport/curl_library.h"
#include "transport/key_store.h"

namespace millrace::transport {
namespace {

constexpr long kOk = 200;
constexpr long kCreated = 201;

struct Answer {
    size_t bytes_max = 0;
    long code = 0;
    std::string body{};
};

/// libcurl's callback; a number other than `size * count` ends the transfer.
size_t take(char* data, size_t size, size_t count, void* into) {
    Answer& answer = *static_cast<Answer*>(into);
    const size_t bytes = size * count;
    if (answer.body.size() + bytes > answer.bytes_max) return 0;
    answer.body.append(data, bytes);
    return bytes;
}

/// Empty where no trust store is named.
Result<std::string> authorities_in_pem(const security::IssuerTrust& trust) {
    if (trust.location.empty() && trust.certificates.empty()) return std::string();
    const auto named = [&](const Status& status) {
        return Status(status.errc(), "the trust store " + trust.location + ": " + status.message());
    };
    const auto bytes = trust.location.empty() ? Result<std::string>(trust.certificates) : read_store_file(trust.location);
    if (!bytes.ok()) return named(bytes.status());
    const auto store = parse_trust_store(ByteView(*bytes), trust.password);
    if (!store.ok()) return named(store.status());
    const BioOwner text(BIO_new(BIO_s_mem()));
    for (const CertificateOwner& certificate : store->trusted) {
        if (text == nullptr || PEM_write_bio_X509(text.get(), certificate.get()) != 1) {
            return Status(Errc::LimitExceeded, "out of memory for TLS");
        }
    }
    char* data = nullptr;
    const long size = BIO_get_mem_data(text.get(), &data);
    return std::string(data, static_cast<size_t>(size));
}

/// A GET, or a POST where there is a form, unless `method` names another.
Result<Answer> ask(const std::string& url, const security::IssuerTrust& trust, const security::TokenRequest* form,
                   DocumentTimes times, const char* method = nullptr,
                   size_t bytes_max = security::kDocumentBytesMax) {
    const Curl& library = curl();
    if (!library.loaded) {
        return Status(Errc::Unsupported, std::string(kCurlLibrary) + " is missing; install libcurl4");
    }
    const std::unique_ptr<CURL, void (*)(CURL*)> request(library.init(), library.cleanup);
    if (!request) return Status(Errc::IoError, "cannot initialize libcurl");
    std::string authorities;
    if (!url.starts_with("http://")) {
        MILLRACE_TRY_ASSIGN(authorities, authorities_in_pem(trust));
    }
    curl_blob blob{authorities.data(), authorities.size(), CURL_BLOB_COPY};
    Answer answer{bytes_max};
    const auto set = [&](CURLoption option, auto value) {
        return library.set(request.get(), option, value) == CURLE_OK;
    };
    curl_slist* lines = nullptr;
    if (form != nullptr) {
        for (const std::string& line : form->headers) lines = library.append(lines, line.c_str());
    }
    const std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers(lines, library.free_list);
    const bool is_get = method != nullptr && std::string_view(method) == "GET";
    const bool has_form = form == nullptr || (is_get && set(CURLOPT_HTTPHEADER, headers.get())) ||
                          (set(CURLOPT_POSTFIELDSIZE, static_cast<long>(form->body.size())) &&
                           set(CURLOPT_POSTFIELDS, form->body.c_str()) && set(CURLOPT_HTTPHEADER, headers.get()));
    // Who asks has checked whether this address may be in the clear.
    const char* const protocol = url.starts_with("http://") ? "http" : "https";
    const bool ready =
        has_form && set(CURLOPT_URL, url.c_str()) && set(CURLOPT_PROTOCOLS_STR, protocol) &&
        set(CURLOPT_CUSTOMREQUEST, method) &&
        set(CURLOPT_FOLLOWLOCATION, 0L) && set(CURLOPT_NOPROXY, "*") && set(CURLOPT_NOSIGNAL, 1L) &&
        set(CURLOPT_SSL_VERIFYPEER, 1L) && set(CURLOPT_SSL_VERIFYHOST, 2L) &&
        set(CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(times.connect.millis())) &&
        set(CURLOPT_TIMEOUT_MS, static_cast<long>(times.all.millis())) &&
        set(CURLOPT_WRITEFUNCTION, &take) && set(CURLOPT_WRITEDATA, static_cast<void*>(&answer)) &&
        (authorities.empty() || set(CURLOPT_CAINFO_BLOB, &blob));
    if (!authorities.empty()) {
        // The store alone counts: libcurl would add its built-in file and directory. A TLS backend that has
        // none refuses these options.
        (void)set(CURLOPT_CAINFO, static_cast<const char*>(nullptr));
        (void)set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
    }
    if (!ready) return Status(Errc::Unsupported, "this libcurl is too old: version 7.85 or later is required");
    const CURLcode done = library.perform(request.get());
    if (done == CURLE_WRITE_ERROR) return Status(Errc::LimitExceeded, "the document is too large");
    if (done != CURLE_OK) return Status(Errc::Disconnected, library.error_text(done));
    (void)library.info(request.get(), CURLINFO_RESPONSE_CODE, &answer.code);
    return answer;
}

}  // namespace

Result<std::string> fetch_document(const std::string& url, const security::IssuerTrust& trust) {
    MILLRACE_TRY_ASSIGN(Answer answer, ask(url, trust, nullptr, {}));
    if (answer.code == kOk) return std::move(answer.body);
    return Status(Errc::NotFound, "the server returned HTTP status " + std::to_string(answer.code));
}

Result<std::string> post_token_request(const std::string& url, const security::IssuerTrust& trust,
                                       const security::TokenRequest& request, DocumentTimes times) {
    MILLRACE_TRY_ASSIGN(Answer answer, ask(url, trust, &request, times));
    if (answer.code == kOk || answer.code == kCreated) return std::move(answer.body);
    const std::string why = security::problem_in_answer(answer.body);
    return Status(Errc::Permission, "the issuer returned "
                                    "HTTP status " + std::to_string(answer.code) + (why.empty() ? "" : ", " + why));
}

Result<RestResponse> call_rest_api(const RestRequest& request, DocumentTimes times) {
    security::TokenRequest form;
    form.body = request.body;
    if (!request.user_info.empty()) {
        form.headers.push_back("Authorization: Basic " + security::encode_base64(ByteView(request.user_info)));
    }
    if (!request.body.empty()) form.headers.push_back("Content-Type: " + request.content_type);
    MILLRACE_TRY_ASSIGN(Answer answer,
                        ask(request.url, {}, &form, times, request.method.c_str(), kRestResponseBytesMax));
    return RestResponse{static_cast<int>(answer.code), std::move(answer.body)};
}

}  // namespace millrace::transport
