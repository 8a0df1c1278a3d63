// tools/cli/records/record_printer.h: how `consume` shows a record: as text, by a format, as JSON.
#pragma once

#include <iosfwd>
#include <string>

#include "cli/client/fetcher.h"
#include "cli/records/record_format.h"
#include "cli/text/output.h"

namespace millrace::cli {

struct DecodedParts;

/// No format means a line of its own per record.
class RecordPrinter {
  public:
    RecordPrinter(bool json, const std::string& format) : json_(json), plain_(format.empty()), format_(format) {}
    /// To standard output.
    void print(const FetchedRecord& found, const DecodedParts& decoded) const;
    /// The line that is printed without a format, with its end.
    void write_plain(std::ostream& out, const FetchedRecord& found, const DecodedParts& decoded) const;
    /// What -o json prints, without the end of the line.
    static void write_json(std::ostream& out, const FetchedRecord& found, const DecodedParts& decoded);

  private:
    bool json_;
    bool plain_;
    bool on_terminal_ = output_columns() > 0;
    mutable bool has_noted_headers_ = false;
    RecordFormat format_;
};

}  // namespace millrace::cli
