// src/security/bearer_source.cc: Kafka's keys and JAAS options about tokens, and what they leave out.
#include "millrace/security/bearer_source.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <iterator>
#include <limits>
#include <utility>

#include "millrace/base/text.h"

namespace millrace::security {
namespace {

constexpr std::string_view kHandlerKey = "sasl.login.callback.handler.class";
constexpr std::string_view kUrlKey = "sasl.oauthbearer.token.endpoint.url";
constexpr std::string_view kRetrieverKey = "sasl.oauthbearer.jwt.retriever.class";
constexpr std::string_view kPackage = "org.apache.kafka.common.security.oauthbearer.";
constexpr std::string_view kTokenHandler = "OAuthBearerLoginCallbackHandler";
constexpr std::string_view kTokenHandlerOfKafka3 = "secured.OAuthBearerLoginCallbackHandler";
constexpr std::string_view kUnsignedHandler = "internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler";
constexpr std::string_view kUnsignedSubject = "unsecuredLoginStringClaim_";
constexpr std::string_view kDefaultSubject = "sub";

Status fault(std::string text) { return {Errc::InvalidInput, std::move(text)}; }

/// Which class of JwtRetriever; each is a way here.
enum class Retriever : uint8_t { Default, File, ClientCredentials, JwtBearer };
constexpr std::pair<std::string_view, Retriever> kRetrievers[] = {
    {"DefaultJwtRetriever", Retriever::Default},
    {"FileJwtRetriever", Retriever::File},
    {"ClientCredentialsJwtRetriever", Retriever::ClientCredentials},
    {"JwtBearerJwtRetriever", Retriever::JwtBearer}};

/// Keys and options with their defaults.
class Reader {
  public:
    Reader(const JaasEntry& entry, const KeyText& text_of) : entry_(entry), text_of_(text_of) {}

    std::string text(std::string_view key, std::string_view otherwise = "") const {
        std::string value = text_of_(key).value_or(std::string());
        return value.empty() ? std::string(otherwise) : value;
    }
    /// The option is the older place; the key counts more.
    std::string text_or_option(std::string_view key, std::string_view option) const {
        return text(key, entry_.option(option));
    }
    bool is_on(std::string_view key) const { return says_true(text(key)); }
    /// Text that is no number counts as none: the table of configs refuses it.
    double decimal(std::string_view key, double otherwise) const {
        const std::string value = text(key);
        double parsed = otherwise;
        std::from_chars(value.data(), value.data() + value.size(), parsed);
        return std::isfinite(parsed) ? parsed : otherwise;
    }
    Result<int64_t> number(std::string_view key, int64_t otherwise) const {
        const std::string value = text(key);
        if (value.empty()) return otherwise;
        int64_t parsed = 0;
        const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), parsed);
        if (error == std::errc() && end == value.data() + value.size() && parsed >= 0) return parsed;
        return fault("'" + std::string(key) + "' must be a non-negative integer");
    }
    /// In milliseconds; zero where there is none.
    Result<Duration> time_limit(std::string_view key) const {
        constexpr int64_t kMostMs = std::numeric_limits<int32_t>::max();
        MILLRACE_TRY_ASSIGN(const int64_t wanted, number(key, 0));
        return milliseconds(std::min(wanted, kMostMs));
    }

  private:
    const JaasEntry& entry_;
    const KeyText& text_of_;
};

/// OAuthBearerClientInitialResponse: letters, and text that can be printed.
Result<std::string> extensions_of(const JaasEntry& entry, std::string_view prefix) {
    std::string all;
    for (const auto& [option, value] : entry.options) {
        if (!option.starts_with(prefix)) continue;
        const std::string name = option.substr(prefix.size());
        const bool good = !name.empty() && name != "auth" && std::all_of(name.begin(), name.end(), is_letter) &&
                          std::all_of(value.begin(), value.end(), [](char c) { return c >= ' ' && c <= '~'; });
        if (!good) return fault("the option '" + option + "' is not a valid SASL extension: the name must be letters "
                                                          "(not 'auth') and the value printable ASCII");
        all.append(name).append("=").append(value).append("\x01");
    }
    return all;
}

Result<BearerSource> unsigned_source(const JaasEntry& entry) {
    BearerSource source;
    source.options = entry.options;
    const std::string_view claim = entry.option("unsecuredLoginPrincipalClaimName");
    source.subject_claim = claim.empty() ? kDefaultSubject : claim;
    if (source.user().empty()) {
        return fault("no token source is configured: set '" + std::string(kUrlKey) +
                     "' to the token endpoint (https://... or file:/...) or, for a listener that accepts unsigned "
                     "tokens, set the JAAS option " + std::string(kUnsignedSubject) + source.subject_claim);
    }
    MILLRACE_TRY_ASSIGN(source.extensions, extensions_of(entry, "unsecuredLoginExtension_"));
    return source;
}

/// The value of a key that names a file, by a path or a URL.
std::string path_of(const std::string& text) { return text.starts_with("file:") ? path_of_url(text) : text; }

Result<TokenAssertion> read_assertion(const Reader& reader) {
    TokenAssertion result;
    result.file = path_of(reader.text("sasl.oauthbearer.assertion.file"));
    if (!result.file.empty()) return result;
    constexpr std::string_view kKeyFile = "sasl.oauthbearer.assertion.private.key.file";
    result.key_file = path_of(reader.text(kKeyFile));
    if (result.key_file.empty()) {
        return fault("'" + std::string(kKeyFile) + "' must name the private key that signs the client assertion, or "
                                                   "'sasl.oauthbearer.assertion.file' must name a file with a signed "
                                                   "assertion");
    }
    const std::string password = reader.text("sasl.oauthbearer.assertion.private.key.passphrase");
    if (!password.empty()) result.key_password = password;
    result.algorithm = reader.text("sasl.oauthbearer.assertion.algorithm", "RS256");
    std::transform(result.algorithm.begin(), result.algorithm.end(), result.algorithm.begin(),
                   to_upper);
    if (result.algorithm != "RS256" && result.algorithm != "ES256") {
        return fault("'sasl.oauthbearer.assertion.algorithm' must be RS256 or ES256");
    }
    for (const char* claim : {"aud", "iss", "sub"}) {
        const std::string value = reader.text("sasl.oauthbearer.assertion.claim." + std::string(claim));
        if (!value.empty()) result.claims[claim] = value;
    }
    result.template_file = path_of(reader.text("sasl.oauthbearer.assertion.template.file"));
    constexpr int64_t kLifetimeSeconds = 300;
    constexpr int64_t kBackdatedSeconds = 60;
    MILLRACE_TRY_ASSIGN(result.lifetime_seconds,
                        reader.number("sasl.oauthbearer.assertion.claim.exp.seconds", kLifetimeSeconds));
    MILLRACE_TRY_ASSIGN(result.backdated_seconds,
                        reader.number("sasl.oauthbearer.assertion.claim.nbf.seconds", kBackdatedSeconds));
    result.has_id = reader.is_on("sasl.oauthbearer.assertion.claim.jti.include");
    return result;
}

/// Who asks the endpoint, and with what.
Status read_credentials(const Reader& reader, BearerSource& source) {
    constexpr std::string_view kId = "sasl.oauthbearer.client.credentials.client.id";
    constexpr std::string_view kSecret = "sasl.oauthbearer.client.credentials.client.secret";
    source.client_id = reader.text_or_option(kId, "clientId");
    source.scope = reader.text_or_option("sasl.oauthbearer.scope", "scope");
    source.is_encoded = reader.is_on("sasl.oauthbearer.header.urlencode");
    const bool signs = !reader.text("sasl.oauthbearer.assertion.file").empty() ||
                       !reader.text("sasl.oauthbearer.assertion.claim.iss").empty();
    if (source.trades_assertion || signs) {
        MILLRACE_TRY_ASSIGN(source.assertion, read_assertion(reader));
        return {};
    }
    source.client_secret = reader.text_or_option(kSecret, "clientSecret");
    if (!source.client_id.empty() && !source.client_secret.empty()) return {};
    return fault("'" + std::string(source.client_id.empty() ? kId : kSecret) +
                 "' must be set to request a token from the issuer");
}

Result<TokenSchedule> read_schedule(const Reader& reader) {
    TokenSchedule schedule;
    schedule.window_factor = reader.decimal("sasl.login.refresh.window.factor", schedule.window_factor);
    schedule.window_jitter = reader.decimal("sasl.login.refresh.window.jitter", schedule.window_jitter);
    constexpr int64_t kThousand = 1000;
    constexpr int64_t kMostMs = int64_t{1} << 40;  // decades; more, as in Long.MAX_VALUE, means never
    const auto time = [&](std::string_view key, int64_t unit_ms, Duration& value) -> Status {
        MILLRACE_TRY_ASSIGN(const int64_t units, reader.number(key, value.millis() / unit_ms));
        value = milliseconds(std::min(units, kMostMs / unit_ms) * unit_ms);
        return {};
    };
    MILLRACE_TRY(time("sasl.login.refresh.min.period.seconds", kThousand, schedule.period_min));
    MILLRACE_TRY(time("sasl.login.refresh.buffer.seconds", kThousand, schedule.buffer));
    MILLRACE_TRY(time("sasl.login.retry.backoff.ms", 1, schedule.retry_first));
    MILLRACE_TRY(time("sasl.login.retry.backoff.max.ms", 1, schedule.retry_most));
    return schedule;
}

Result<BearerSource> issued_source(const JaasEntry& entry, const Reader& reader) {
    const std::string name = reader.text(kRetrieverKey, std::string(kPackage) + std::string(kRetrievers[0].first));
    const auto found = std::find_if(std::begin(kRetrievers), std::end(kRetrievers), [&](const auto& one) {
        return name == std::string(kPackage) + std::string(one.first);
    });
    if (found == std::end(kRetrievers))
        return fault("'" + std::string(kRetrieverKey) + "' does not support " + name);
    const std::string url = reader.text(kUrlKey);
    const bool is_file = url.starts_with("file:");
    const bool wants_file = found->second == Retriever::File;
    const std::string path = is_file ? path_of_url(url) : std::string();
    const bool may_be_file = wants_file || found->second == Retriever::Default;
    if (is_file ? path.empty() || !may_be_file : url.find("://") == std::string::npos || wants_file) {
        return fault("'" + std::string(kUrlKey) + "' must be the URL of the token source, such as " +
                     (wants_file ? "" : "https://host/path") + (may_be_file && !wants_file ? " or " : "") +
                     (may_be_file ? "file:/path" : ""));
    }
    BearerSource source;
    source.kind = is_file ? BearerSource::Kind::File : BearerSource::Kind::Endpoint;
    source.subject_claim = reader.text("sasl.oauthbearer.sub.claim.name", kDefaultSubject);
    MILLRACE_TRY_ASSIGN(source.extensions, extensions_of(entry, "extension_"));
    source.file = path;
    if (is_file) return source;
    MILLRACE_TRY(check_issuer_url(kUrlKey, url, reader.text(kAllowedUrlsKey)));
    source.url = url;
    source.trades_assertion = found->second == Retriever::JwtBearer;
    MILLRACE_TRY_ASSIGN(source.trust, authorities_of(entry));
    MILLRACE_TRY_ASSIGN(source.connect_time_max, reader.time_limit("sasl.login.connect.timeout.ms"));
    MILLRACE_TRY_ASSIGN(source.read_time_max, reader.time_limit("sasl.login.read.timeout.ms"));
    MILLRACE_TRY(read_credentials(reader, source));
    return source;
}

}  // namespace

std::string BearerSource::user() const {
    if (kind != Kind::Unsigned) return {};
    const auto found = options.find(std::string(kUnsignedSubject) + subject_claim);
    return found == options.end() ? std::string() : found->second;
}

Result<BearerSource> read_bearer_source(const JaasEntry& entry, const KeyText& text_of) {
    const Reader reader(entry, text_of);
    std::string_view handler;
    const std::string name = reader.text(kHandlerKey);
    if (name.starts_with(kPackage)) handler = std::string_view(name).substr(kPackage.size());
    const bool is_issued = handler == kTokenHandler || handler == kTokenHandlerOfKafka3 ||
                           (name.empty() && !reader.text(kUrlKey).empty());
    if (is_issued || name.empty() || handler == kUnsignedHandler) {
        MILLRACE_TRY_ASSIGN(BearerSource source, is_issued ? issued_source(entry, reader) : unsigned_source(entry));
        MILLRACE_TRY_ASSIGN(source.schedule, read_schedule(reader));
        return source;
    }
    return fault("'" + std::string(kHandlerKey) + "' does not support " + name + "; only " + std::string(kPackage) +
                 std::string(kTokenHandler) + " is built in");
}

Result<IssuerTrust> authorities_of(const JaasEntry& entry) {
    IssuerTrust trust;
    trust.location = entry.option("ssl.truststore.location");
    trust.certificates = entry.option("ssl.truststore.certificates");
    const std::string_view password = entry.option("ssl.truststore.password");
    if (!password.empty()) trust.password = password;
    if (!trust.location.empty() && !trust.certificates.empty()) {
        return fault("OAuthBearerLoginModule has both ssl.truststore.location and ssl.truststore.certificates; "
                     "remove one of them");
    }
    return trust;
}

Status check_issuer_url(std::string_view key, std::string_view url, std::string_view allowed) {
    if (url.starts_with("https://")) return {};
    const std::string begin = "'" + std::string(key) + "' ";
    if (!url.starts_with("http://")) return fault(begin + "must be a URL such as https://host/path");
    while (!allowed.empty()) {
        std::string_view one = allowed.substr(0, allowed.find(','));
        allowed.remove_prefix(std::min(one.size() + 1, allowed.size()));
        while (one.starts_with(' ')) one.remove_prefix(1);
        while (one.ends_with(' ')) one.remove_suffix(1);
        if (one == url) return {};
    }
    return fault(begin + "is " + std::string(url) + ", which is not encrypted; use https, or allow "
                                                    "this URL with '" + std::string(kAllowedUrlsKey) + "'");
}

std::optional<std::string> allowed_urls_of(std::string_view jvm_options) {
    const std::string name = "-D" + std::string(kAllowedUrlsKey) + "=";
    const size_t at = jvm_options.find(name);
    if (at == std::string_view::npos) return std::nullopt;
    const std::string_view value = jvm_options.substr(at + name.size());
    return std::string(value.substr(0, value.find(' ')));
}

bool is_open_to_others(std::string_view url) {
    constexpr std::string_view kOpen = "http://";
    if (!url.starts_with(kOpen)) return false;
    url.remove_prefix(kOpen.size());
    const std::string_view place = url.substr(0, url.find('/'));
    const std::string_view host = place.starts_with('[') ? place.substr(0, place.find(']') + 1)
                                                         : place.substr(0, place.find(':'));
    const bool is_number = host.find_first_not_of("0123456789.") == std::string_view::npos;
    return host != "localhost" && host != "[::1]" && !(is_number && host.starts_with("127."));
}

std::string path_of_url(std::string_view url) {
    url.remove_prefix(std::string_view("file:").size());
    if (url.starts_with("//")) {
        url.remove_prefix(2);
        const std::string_view host = url.substr(0, url.find('/'));
        if (!host.empty() && host != "localhost") return {};
        url.remove_prefix(host.size());
    }
    if (!url.starts_with('/')) return {};
    std::string path;
    for (size_t i = 0; i < url.size(); ++i) {
        constexpr size_t kDigits = 2;
        constexpr int kBase = 16;
        const std::string_view code = url.substr(i + 1, kDigits);
        uint8_t value = 0;
        const auto [end, error] = std::from_chars(code.data(), code.data() + code.size(), value, kBase);
        const bool is_code = url[i] == '%' && error == std::errc() && end == code.data() + kDigits;
        path += is_code ? static_cast<char>(value) : url[i];
        if (is_code) i += kDigits;
    }
    return path;
}

}  // namespace millrace::security
