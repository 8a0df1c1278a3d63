// src/api/token_keys.cc: SCRAM keys out of a token's id, away from the event loop.
#include "api/token_keys.h"

#include <memory>

#include "millrace/base/encoding.h"
#include "millrace/base/sha2.h"

namespace millrace::api {
namespace {

constexpr size_t kSaltBytes = 26;  // as of other users

ByteView view(const std::vector<uint8_t>& bytes) { return {bytes.data(), bytes.size()}; }

}  // namespace

const security::ScramCredential* TokenKeys::find(security::Mechanism mechanism,
                                                 std::string_view id) const {
    const auto found = made_.find(Name(mechanism, id));
    return found == made_.end() ? nullptr : &found->second;
}

void TokenKeys::make(security::Mechanism mechanism, const std::string& id, MoveFunction<void()> then) {
    const Name name(mechanism, id);
    const auto [place, is_first] = waiting_.try_emplace(name);
    place->second.push_back(std::move(then));
    if (!is_first) return;
    const auto hmac = hmac_sha2(ShaKind::Sha512, ByteView(secret_key_), ByteView(id));
    auto salt = hmac_sha2(ShaKind::Sha512, ByteView(salt_secret_), ByteView("salt of token " + id));
    salt.resize(kSaltBytes);
    auto keys = std::make_shared<security::ScramCredential>();
    background_.run(
        [keys, mechanism, password = encode_base64(view(hmac)), salt = std::move(salt)] {
            *keys = security::make_scram_credential(mechanism, password, salt,
                                                    security::kScramIterationsMin);
        },
        [this, keys, name, alive = alive_.watch()] {
            if (!alive) return;
            if (made_.size() >= kTokenKeysMax) made_.clear();
            made_.insert_or_assign(name, std::move(*keys));
            auto waiting = waiting_.extract(name);
            for (auto& one : waiting.mapped()) one();
        });
}

}  // namespace millrace::api
