// src/security/scram_text.cc: the messages of SCRAM, taken apart.
#include "security/scram_text.h"

#include <algorithm>
#include <charconv>

#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "millrace/base/utf8.h"

namespace millrace::security {
namespace {

/// Attributes of one message, from left to right.
class Attributes {
  public:
    explicit Attributes(std::string_view text) : rest_(text) {}
    bool at_end() const { return ended_; }

    /// The value of the next attribute when it has this name, else nothing is taken.
    std::optional<std::string_view> take(std::string_view name) {
        const std::string_view part = rest_.substr(0, rest_.find(','));
        if (ended_ || part.size() <= name.size() || !part.starts_with(name) ||
            part[name.size()] != '=') {
            return std::nullopt;
        }
        leave(part.size());
        return part.substr(name.size() + 1);
    }
    /// Any attribute but a mandatory extension (m=), which nobody knows.
    std::optional<std::pair<std::string_view, std::string_view>> take_any() {
        const std::string_view part = rest_.substr(0, rest_.find(','));
        const size_t equals = part.find('=');
        if (ended_ || equals == std::string_view::npos || equals == 0) return std::nullopt;
        const std::string_view name = part.substr(0, equals);
        const bool letters = std::all_of(name.begin(), name.end(), is_letter);
        if (!letters || name == "m") return std::nullopt;
        leave(part.size());
        return std::pair(name, part.substr(equals + 1));
    }

  private:
    void leave(size_t part_size) {
        ended_ = part_size == rest_.size();
        rest_.remove_prefix(ended_ ? part_size : part_size + 1);
    }
    std::string_view rest_;
    bool ended_ = false;
};

bool is_nonce(std::string_view text) {
    return !text.empty() &&
           std::all_of(text.begin(), text.end(), [](char c) { return c >= 0x21 && c <= 0x7e; });
}

}  // namespace

std::optional<std::string> unescape_scram_name(std::string_view text) {
    std::string name;
    for (size_t i = 0; i < text.size(); ++i) {
        if (text[i] == '\0') return std::nullopt;
        if (text[i] != '=') {
            name += text[i];
            continue;
        }
        const std::string_view code = text.substr(i, 3);
        if (code != "=2C" && code != "=3D") return std::nullopt;
        name += code == "=2C" ? ',' : '=';
        i += 2;
    }
    if (name.empty() || !is_utf8(name)) return std::nullopt;
    return name;
}

std::optional<ClientFirst> parse_client_first(std::string_view text) {
    // 'y': the client could bind to a TLS channel and thinks that we cannot; it is right.
    if (!text.starts_with("n,") && !text.starts_with("y,")) return std::nullopt;
    const size_t comma = text.find(',', 2);
    if (comma == std::string_view::npos) return std::nullopt;
    ClientFirst message;
    message.gs2_header = text.substr(0, comma + 1);
    message.bare = text.substr(comma + 1);
    if (const std::string_view authzid = text.substr(2, comma - 2); !authzid.empty()) {
        const auto name = authzid.starts_with("a=") ? unescape_scram_name(authzid.substr(2)) : std::nullopt;
        if (!name) return std::nullopt;
        message.authzid = *name;
    }
    Attributes attributes(message.bare);
    const auto user = attributes.take("n");
    const auto nonce = attributes.take("r");
    const auto name = user ? unescape_scram_name(*user) : std::nullopt;
    if (!name || !nonce || !is_nonce(*nonce)) return std::nullopt;
    message.user = *name;
    message.nonce = *nonce;
    while (!attributes.at_end()) {
        const auto extension = attributes.take_any();
        if (!extension) return std::nullopt;
        if (extension->first == "tokenauth") message.by_token = says_true(extension->second);
    }
    return message;
}

std::optional<ClientFinal> parse_client_final(std::string_view text) {
    const size_t proof_at = text.rfind(",p=");
    if (proof_at == std::string_view::npos) return std::nullopt;
    ClientFinal message;
    message.without_proof = text.substr(0, proof_at);
    auto proof = decode_base64(text.substr(proof_at + 3));
    Attributes attributes(message.without_proof);
    const auto binding_text = attributes.take("c");
    const auto nonce = attributes.take("r");
    if (!proof || !binding_text || !nonce || !is_nonce(*nonce)) return std::nullopt;
    auto binding = decode_base64(*binding_text);
    if (!binding) return std::nullopt;
    while (!attributes.at_end()) {
        if (!attributes.take_any()) return std::nullopt;
    }
    message.binding = std::move(*binding);
    message.nonce = *nonce;
    message.proof = std::move(*proof);
    return message;
}

std::optional<ServerFirst> parse_server_first(std::string_view text) {
    Attributes attributes(text);
    const auto nonce = attributes.take("r");
    const auto salt_text = attributes.take("s");
    const auto rounds = attributes.take("i");
    if (!nonce || !is_nonce(*nonce) || !salt_text || !rounds) return std::nullopt;
    auto salt = decode_base64(*salt_text);
    ServerFirst message;
    const char* end = rounds->data() + rounds->size();
    const auto [at, error] = std::from_chars(rounds->data(), end, message.iterations);
    if (!salt || error != std::errc() || at != end) return std::nullopt;
    message.nonce = *nonce;
    message.salt = std::move(*salt);
    return message;
}

std::string escape_scram_name(std::string_view name) {
    std::string text;
    for (const char c : name) {
        if (c == ',') {
            text += "=2C";
        } else if (c == '=') {
            text += "=3D";
        } else {
            text += c;
        }
    }
    return text;
}

}  // namespace millrace::security
