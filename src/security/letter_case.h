// src/security/letter_case.h: the /L and /U suffixes of the rules that name principals.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace millrace::security {

enum class LetterCase : uint8_t { Unchanged, Lower, Upper };

/// Unicode's full case mapping, as String.toLowerCase and toUpperCase apply it for English: the
/// result can be longer than the input. Empty when memory runs out.
std::optional<std::string> in_case(const std::string& text, LetterCase wanted);

}  // namespace millrace::security
