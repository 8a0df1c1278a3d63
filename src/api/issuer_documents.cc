// src/api/issuer_documents.cc: documents of issuers, from a file or by https, in the background.
#include "api/issuer_documents.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/env/background.h"
#include "millrace/env/clock.h"
#include "millrace/env/disk.h"

namespace millrace::api {
namespace {

constexpr LogChannel kLog{"api"};
constexpr Duration kIssuerRefreshPauseMin = seconds(1);
constexpr Duration kIssuerProblemInterval = seconds(60);

Result<std::string> read_file(env::FileSystem& files, const std::string& path) {
    MILLRACE_TRY_ASSIGN(const auto file, files.open(path, env::OpenMode::ReadOnly));
    MILLRACE_TRY_ASSIGN(const uint64_t size, file->size());
    if (size > security::kDocumentBytesMax) return Status(Errc::LimitExceeded, path + " is too large");
    std::string text(static_cast<size_t>(size), '\0');
    MILLRACE_TRY_ASSIGN(const size_t read,
                        file->read_at(0, {reinterpret_cast<uint8_t*>(text.data()), text.size()}));
    text.resize(read);
    return text;
}

}  // namespace

IssuerDocuments::Issuer::Issuer(const config::BearerListener& listener)
    : keys(listener.reading, listener.keys_file.empty() ? security::IssuerKeys::Refresh::InBackground
                                                        : security::IssuerKeys::Refresh::AtLogin) {}

std::string IssuerDocuments::name_of(const config::BearerListener& listener) {
    return listener.keys_file + "\n" + listener.keys_url + "\n" + listener.trust.location + "\n" +
           listener.trust.certificates + "\n" + listener.trust.password.value_or("");
}

IssuerDocuments::Issuer& IssuerDocuments::issuer_of(const config::BearerListener& listener) {
    return issuers_.try_emplace(name_of(listener), listener).first->second;
}

const security::JsonWebKeys& IssuerDocuments::keys(const config::BearerListener& listener) {
    return issuer_of(listener).keys.keys();
}

bool IssuerDocuments::wait(const config::BearerListener& listener, std::string_view key_id,
                           MoveFunction<void()> then) {
    Issuer& issuer = issuer_of(listener);
    if (!issuer.keys.wants_reading(key_id, env_.clock.now())) return false;
    issuer.waiting.push_back(std::move(then));
    read(listener);
    return true;
}

void IssuerDocuments::read(const config::BearerListener& listener) {
    security::IssuerKeys& state = issuer_of(listener).keys;
    if (state.reading()) return;
    state.on_reading();
    if (ask_reader_) return ask_reader_(listener);
    auto document = std::make_shared<Result<std::string>>(
        Status(Errc::Unsupported, "this node cannot fetch documents over HTTPS"));
    const bool is_file = !listener.keys_file.empty();
    env_.background.run(
        [document, is_file, files = &env_.files, fetch = fetch_, listener] {
            if (is_file) {
                *document = read_file(*files, listener.keys_file);
            } else if (fetch != nullptr) {
                *document = fetch(listener.keys_url, listener.trust);
            }
        },
        [this, document, listener, alive = alive_.watch()] {
            if (!alive) return;
            news_(name_of(listener), document);
            on_read(listener, *document);
        });
}

void IssuerDocuments::on_read(const config::BearerListener& listener, const Result<std::string>& document) {
    Issuer& issuer = issuer_of(listener);
    const Instant now = env_.clock.now();
    const Status status = issuer.keys.on_read(document, now);
    if (!status.ok() &&
        (status.message() != issuer.logged_problem || now - issuer.logged_at >= kIssuerProblemInterval)) {
        issuer.logged_at = now;
        log_warn(kLog, "cannot load the token issuer's keys from {}: {}{}",
                 listener.keys_file.empty() ? listener.keys_url : listener.keys_file, status.message(),
                 issuer.keys.keys().all().empty() ? "" : "; the previous keys stay in use");
    }
    issuer.logged_problem = status.message();
    if (listener.keys_file.empty()) {
        issuer.refresh_timer.arm(env_.timers, std::max(issuer.keys.refresh_at(), now + kIssuerRefreshPauseMin),
                                               [this, listener] { read(listener); });
    }
    go_on(issuer);
}

void IssuerDocuments::take(const std::string& issuer, const Result<std::string>& document) {
    const auto known = issuers_.find(issuer);
    if (known == issuers_.end()) return;  // read when somebody comes
    (void)known->second.keys.on_read(document, env_.clock.now());
    go_on(known->second);
}

void IssuerDocuments::go_on(Issuer& issuer) {
    for (auto& one : std::exchange(issuer.waiting, {})) one();
}

}  // namespace millrace::api
