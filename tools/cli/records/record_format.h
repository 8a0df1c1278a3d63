// tools/cli/records/record_format.h: the format of `consume -f`, in kcat's letters.
#pragma once

#include <string>
#include <vector>

#include "cli/client/fetcher.h"

namespace millrace::cli {

/// What C escapes mean, as people write them between quotes: \t, \n, \r, \0, \xHH, \\. A usage
/// Failure for a letter that is none of them.
std::string unescaped(const std::string& text);

/// %t topic, %p partition, %o offset, %T timestamp, %k key, %v or %s value, %h headers, %K and %S
/// sizes (-1: null), %R size of the value as 32 bits, %d delivery count (1 outside a share group),
/// %% a percent sign; and escapes.
class RecordFormat {
  public:
    /// A usage Failure for letters that it does not know.
    explicit RecordFormat(const std::string& format);
    std::string text_of(const FetchedRecord& found) const;

  private:
    struct Part {
        char letter = 0;  // 0: plain text
        std::string text;
    };
    std::vector<Part> parts_;
};

}  // namespace millrace::cli
