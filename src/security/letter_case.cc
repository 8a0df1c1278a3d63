// src/security/letter_case.cc: Unicode case mapping with libunistring.
#include "security/letter_case.h"

#include <unicase.h>

#include <cstdlib>
#include <memory>

namespace millrace::security {

std::optional<std::string> in_case(const std::string& text, LetterCase wanted) {
    if (wanted == LetterCase::Unchanged || text.empty()) return text;
    const auto map = wanted == LetterCase::Lower ? u8_tolower : u8_toupper;
    size_t size = 0;
    const std::unique_ptr<uint8_t, void (*)(void*)> mapped(
        map(reinterpret_cast<const uint8_t*>(text.data()), text.size(), "en", nullptr, nullptr,
            &size),
        std::free);
    if (mapped == nullptr) return std::nullopt;
    return std::string(reinterpret_cast<const char*>(mapped.get()), size);
}

}  // namespace millrace::security
