// tools/cli/records/log_dump.cc: `log dump`: the contents of log files, in the words of Kafka's
// dumper.
//
// Line for line what Apache Kafka's DumpLogSegments prints for the same files, so that the two can
// be compared with diff. Mismatches between a log and its indexes go to standard error, as there.
#include <fmt/core.h>

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <iostream>
#include <limits>

#include "cli/records/control_text.h"
#include "cli/records/log_dump_json.h"
#include "cli/records/log_file.h"
#include "cli/records/record_json.h"
#include "cli/text/output.h"
#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/record/legacy_message.h"
#include "millrace/record/record_reader.h"

namespace millrace::cli {
namespace {

struct Options {
    std::vector<std::string> files;
    bool print_data = false;
    bool deep = false;
    bool skip_metadata = false;
    bool verify_only = false;
    RecordDecoder decoder = RecordDecoder::Bytes;
};

struct DecoderFlag {
    const char* name;
    RecordDecoder decoder;
    const char* text;
};
constexpr DecoderFlag kDecoders[] = {
    {"--offsets-decoder", RecordDecoder::Offsets, "Decode records of __consumer_offsets as JSON"},
    {"--transaction-log-decoder", RecordDecoder::Transactions,
     "Decode records of __transaction_state as JSON"},
    {"--cluster-metadata-decoder", RecordDecoder::Metadata,
     "Decode records of __cluster_metadata as JSON"},
    {"--share-group-state-decoder", RecordDecoder::ShareState,
     "Decode records of __share_group_state as JSON"},
};

const char* timestamp_word(const record::BatchView& batch) {
    if (batch.magic() == record::kMagicV0) return "NoTimestampType";
    return batch.timestamp_type() == record::TimestampType::CreateTime ? "CreateTime"
                                                                       : "LogAppendTime";
}

std::string batch_line(const record::BatchView& batch, size_t position) {
    const auto codec = batch.compression();
    const std::string horizon = batch.has_delete_horizon()
                                    ? fmt::format("OptionalLong[{}]", batch.base_timestamp().value)
                                    : "OptionalLong.empty";
    return fmt::format(
        "baseOffset: {} lastOffset: {} count: {} baseSequence: {} lastSequence: {} producerId: {} "
        "producerEpoch: {} partitionLeaderEpoch: {} isTransactional: {} isControl: {} "
        "deleteHorizonMs: {} position: {} {}: {} size: {} magic: {} compresscodec: {} crc: {} "
        "isvalid: {}",
        batch.base_offset().value, batch.last_offset().value, batch.record_count(),
        batch.base_sequence(), batch.last_sequence(), batch.producer_id().value,
        batch.producer_epoch().value, batch.leader_epoch().value, batch.is_transactional(),
        batch.is_control(), horizon, position, timestamp_word(batch), batch.max_timestamp().value,
        batch.size_bytes(), batch.magic(), codec ? record::compression_name(*codec) : "?",
        batch.crc(), batch.valid_crc());
}

/// Of a message of format 0 or 1.
std::string legacy_line(const record::BatchIterator& message) {
    const record::BatchView header = message.header();
    const auto codec = header.compression();
    return fmt::format(
        "offset: {} position: {} {}: {} size: {} magic: {} compresscodec: {} crc: {} isvalid: {}",
        header.last_offset().value, message.start(), timestamp_word(header),
        header.max_timestamp().value, message.stored().size, header.magic(),
        codec ? record::compression_name(*codec) : "?", header.crc(), message.valid_crc());
}

int32_t sequence_of(const record::BatchView& batch, const record::RecordView& record) {
    if (batch.base_sequence() == record::kNoSequence) return record::kNoSequence;
    return record::increment_sequence(batch.base_sequence(), record.offset_delta);
}

int64_t size_of(const std::optional<ByteView>& bytes) {
    return bytes ? static_cast<int64_t>(bytes->size) : -1;
}

std::string data_text(const Options& options, Offset offset, const std::optional<ByteView>& key,
                      const std::optional<ByteView>& value) {
    const DecodedRecord decoded = decode_record(options.decoder, offset.value, key, value);
    std::string prefix = options.skip_metadata ? "| " : " ";
    std::string text;
    if (decoded.key) {
        text += prefix + "key: " + *decoded.key;
        prefix = " ";
    }
    if (decoded.payload) text += prefix + "payload: " + *decoded.payload;
    return text;
}

std::string record_line(const Options& options, const record::BatchView& batch,
                        const record::RecordView& record) {
    std::string line;
    if (!options.skip_metadata) {
        std::string keys;
        record::HeaderView header;
        for (auto walk = record.headers(); walk.next(header);) {
            keys += (keys.empty() ? "" : ",") + std::string(header.key);
        }
        line = fmt::format(
            "| offset: {} {}: {} keySize: {} valueSize: {} sequence: {} headerKeys: [{}]",
            record::record_offset(batch, record).value, timestamp_word(batch),
            record::record_timestamp(batch, record).value, size_of(record.key),
            size_of(record.value), sequence_of(batch, record), keys);
        if (batch.is_control()) line += control_text(record);
    }
    if (options.print_data && !batch.is_control()) {
        line += data_text(options, record::record_offset(batch, record), record.key, record.value);
    }
    return line;
}

Failure unreadable(const record::BatchView& batch, const Status& why) {
    const int64_t offset = batch.base_offset().value;
    return Failure{kFailed,
                   fmt::format("the batch at offset {} cannot be read: {}", offset, why.message()),
                   ""};
}

void dump_legacy(const Options& options, const record::BatchIterator& message, int64_t& last_offset,
                 std::vector<std::pair<int64_t, int64_t>>& gaps) {
    const auto opened = record::LegacyMessage::open(message.stored());
    if (!opened.ok()) throw unreadable(message.header(), opened.status());
    for (const record::LegacyRecord& record : opened->records()) {
        const int64_t offset = record.offset.value;
        if (offset != last_offset + 1) gaps.emplace_back(last_offset, offset);
        last_offset = offset;
        std::string line;
        if (!options.skip_metadata) {
            line = fmt::format("| offset: {} {}: {} keySize: {} valueSize: {} isValid: {} crc: {}",
                               record.offset.value, timestamp_word(message.header()),
                               record.timestamp.value, size_of(record.key), size_of(record.value),
                               record.crc_holds, record.crc);
        }
        if (options.print_data) line += data_text(options, record.offset, record.key, record.value);
        std::cout << line << '\n';
    }
}

void dump_records(const Options& options, const record::BatchView& batch, int64_t& last_offset,
                  std::vector<std::pair<int64_t, int64_t>>& gaps) {
    record::RecordReader records(record::kInflatedBytesMax);
    records.start(batch);
    record::RecordView record;
    while (records.next(record)) {
        const int64_t offset = record::record_offset(batch, record).value;
        if (offset != last_offset + 1) gaps.emplace_back(last_offset, offset);
        last_offset = offset;
        std::cout << record_line(options, batch, record) << '\n';
    }
    if (batch.is_compressed() && !records.status().ok()) throw unreadable(batch, records.status());
}

void dump_log(const Options& options, const std::string& path) {
    const std::string name = name_of(path);
    if (name.ends_with(".log")) {
        std::cout << "Log starting offset: " << offset_in_name(path).value_or(0) << '\n';
    } else if (name == "bootstrap.checkpoint") {
        std::cout << "KRaft bootstrap snapshot\n";
    } else if (name.size() > 31) {
        std::cout << fmt::format("Snapshot end offset: {}, epoch: {}\n",
                                 std::atoll(name.substr(0, 20).c_str()),
                                 std::atoll(name.substr(21, 10).c_str()));
    }
    const Buffer bytes = read_log_file(path);
    record::BatchIterator batches(bytes.view());
    int64_t last_offset = -1;
    std::vector<std::pair<int64_t, int64_t>> gaps;
    while (batches.next()) {
        if (batches.is_legacy()) {
            std::cout << legacy_line(batches) << '\n';
            if (options.deep) dump_legacy(options, batches, last_offset, gaps);
            continue;
        }
        std::cout << batch_line(batches.batch(), batches.start()) << '\n';
        if (options.deep) dump_records(options, batches.batch(), last_offset, gaps);
    }
    const size_t left = bytes.size() - batches.valid_bytes();
    if (left > 0) {
        std::cout << fmt::format("Found {} invalid bytes at the end of {}\n", left, name);
    }
    if (gaps.empty()) return;
    std::cerr << "Non-consecutive offsets in " << path << '\n';
    for (const auto& [before, after] : gaps) {
        std::cerr << fmt::format("  {} is followed by {}\n", before, after);
    }
}

/// Last offset of the batch that starts at `position`, if one does.
std::optional<int64_t> last_offset_at(const Buffer& log, int32_t position) {
    if (position < 0 || static_cast<size_t>(position) >= log.size()) return std::nullopt;
    record::BatchIterator batches(log.view().from(static_cast<size_t>(position)));
    if (!batches.next()) return std::nullopt;
    return batches.header().last_offset().value;
}

void dump_index(const Options& options, const std::string& path) {
    const Buffer bytes = read_log_file(path);
    const auto entries = index_entries(bytes, offset_in_name(path).value_or(0));
    if (bytes.empty() ||
        (entries.size() == 1 && entries[0].position == 0 && load_big<int64_t>(bytes.data()) == 0)) {
        std::cout << path << " is empty.\n";
        return;
    }
    const Buffer log = read_log_file(with_extension(path, ".log"));
    std::vector<std::string> mismatches;
    for (const IndexEntry& entry : entries) {
        const int64_t found = last_offset_at(log, entry.position).value_or(-1);
        if (found != entry.offset) {
            mismatches.insert(mismatches.begin(), fmt::format("  Index offset: {}, log offset: {}",
                                                              entry.offset, found));
        }
        if (!options.verify_only) {
            std::cout << fmt::format("offset: {} position: {}\n", entry.offset, entry.position);
        }
    }
    if (mismatches.empty()) return;
    std::cerr << "Mismatches in :" << path << '\n';
    for (const std::string& line : mismatches)
        std::cerr << line << '\n';
}

struct BatchPlace {
    int64_t last_offset;
    size_t position;
};

std::vector<BatchPlace> places_of_batches(const Buffer& log) {
    std::vector<BatchPlace> places;
    for (record::BatchIterator batches(log.view()); batches.next();)
        places.push_back({batches.header().last_offset().value, batches.start()});
    return places;
}

/// Of the records themselves, whatever the head of the batch says; -1 when there is none.
int64_t largest_timestamp(const Buffer& log, size_t position) {
    record::BatchIterator batches(log.view().from(position));
    int64_t largest = -1;
    if (!batches.next()) return largest;
    record::RecordReader records;
    records.start(batches.batch());
    record::RecordView record;
    while (records.next_key(record)) {
        largest = std::max(largest, record::record_timestamp(batches.batch(), record).value);
    }
    return largest;
}

/// Says what is wrong with the entries of one time index, kind by kind.
class TimeIndexErrors {
  public:
    void mismatch(int64_t indexed, int64_t logged) {
        mismatches_ += fmt::format("  Index timestamp: {}, log timestamp: {}\n", indexed, logged);
    }
    void out_of_order(int64_t indexed, int64_t previous) {
        disorder_ += fmt::format("  Index timestamp: {}, Previously indexed timestamp: {}\n",
                                 indexed, previous);
    }
    void not_found(int64_t indexed, int64_t logged) {
        missing_ += fmt::format("Indexed offset: {}, found log offset: {}\n", indexed, logged);
    }
    void print(const std::string& path) const {
        const auto part = [&](const char* title, const std::string& lines) {
            if (!lines.empty()) std::cerr << title << path << '\n' << lines;
        };
        part("Found timestamp mismatch in :", mismatches_);
        part("Found out of order timestamp in :", disorder_);
        part("The following indexed offsets are not found in :", missing_);
    }

  private:
    std::string mismatches_;
    std::string disorder_;
    std::string missing_;
};

void dump_time_index(const Options& options, const std::string& path) {
    const Buffer bytes = read_log_file(path);
    const Buffer log = read_log_file(with_extension(path, ".log"));
    const std::vector<BatchPlace> places = places_of_batches(log);
    TimeIndexErrors errors;
    int64_t previous = -1;
    for (const TimeEntry& entry : time_entries(bytes, offset_in_name(path).value_or(0))) {
        const auto place = std::lower_bound(
            places.begin(), places.end(), entry.offset,
            [](const BatchPlace& batch, int64_t offset) { return batch.last_offset < offset; });
        if (place == places.end() || place->last_offset != entry.offset) {
            errors.not_found(entry.offset, place == places.end() ? -1 : place->last_offset);
        } else {
            const int64_t logged = largest_timestamp(log, place->position);
            if (logged != entry.timestamp) errors.mismatch(entry.timestamp, logged);
            if (previous >= entry.timestamp) errors.out_of_order(entry.timestamp, previous);
        }
        previous = entry.timestamp;
        if (options.verify_only) continue;
        std::cout << fmt::format("timestamp: {} offset: {}\n", entry.timestamp, entry.offset);
    }
    errors.print(path);
}

void dump_txn_index(const std::string& path) {
    constexpr size_t kEntryBytes = 34;
    const Buffer bytes = read_log_file(path);
    for (size_t at = 0; at + kEntryBytes <= bytes.size(); at += kEntryBytes) {
        const uint8_t* e = bytes.data() + at;
        std::cout << fmt::format(
            "version: {} producerId: {} firstOffset: {} lastOffset: {} lastStableOffset: {}\n",
            load_big<int16_t>(e), load_big<int64_t>(e + 2), load_big<int64_t>(e + 10),
            load_big<int64_t>(e + 18), load_big<int64_t>(e + 26));
    }
}

/// int16 version, uint32 checksum, int32 count, then 46 bytes for each producer.
void dump_producers(const std::string& path) {
    constexpr size_t kHeadBytes = 10;
    constexpr size_t kEntryBytes = 46;
    const Buffer bytes = read_log_file(path);
    if (bytes.size() < kHeadBytes || (bytes.size() - kHeadBytes) % kEntryBytes != 0) {
        std::cerr << "Snapshot failed schema validation: it has " << bytes.size() << " bytes\n";
        return;
    }
    const uint32_t stored = load_big<uint32_t>(bytes.data() + 2);
    const uint32_t computed = crc32c(bytes.view().from(6));
    if (stored != computed) {
        std::cerr << fmt::format(
            "Snapshot is corrupt (CRC is no longer valid). Stored crc: {}. Computed crc: {}\n",
            stored, computed);
        return;
    }
    for (size_t at = kHeadBytes; at + kEntryBytes <= bytes.size(); at += kEntryBytes) {
        const uint8_t* e = bytes.data() + at;
        const int32_t last_sequence = load_big<int32_t>(e + 10);
        const int64_t last_offset = load_big<int64_t>(e + 14);
        const int32_t delta = load_big<int32_t>(e + 22);
        const int64_t timestamp = load_big<int64_t>(e + 26);
        const int64_t first_of_txn = load_big<int64_t>(e + 38);
        std::cout << fmt::format(
            "producerId: {} producerEpoch: {} coordinatorEpoch: {} currentTxnFirstOffset: {} "
            "lastTimestamp: {}",
            load_big<int64_t>(e), load_big<int16_t>(e + 8), load_big<int32_t>(e + 34),
            first_of_txn >= 0 ? fmt::format("OptionalLong[{}]", first_of_txn)
                              : std::string("OptionalLong.empty"),
            timestamp);
        if (last_offset >= 0) {
            // Sequences wrap: the first one of a batch that crossed the top lies behind the last.
            int64_t first = int64_t{last_sequence} - delta;
            if (first < 0) first += int64_t{std::numeric_limits<int32_t>::max()} + 1;
            std::cout << fmt::format(
                " firstSequence: {} lastSequence: {} lastOffset: {} offsetDelta: {} timestamp: {}",
                first, last_sequence, last_offset, delta, timestamp);
        }
        std::cout << '\n';
    }
}

/// A file of no kind that we know is passed over, as Kafka's dumper does; one that is not there is
/// an error.
void check_exists(const std::string& path) {
    if (::access(path.c_str(), F_OK) == 0) return;
    throw Failure{kNotFound, fmt::format("cannot read {}: {}", path, std::strerror(errno)),
                  "Specify an existing, readable file."};
}

void dump(const Options& options) {
    for (const std::string& path : options.files) {
        std::cout << "Dumping " << path << '\n';
        if (path.ends_with(".log") || path.ends_with(".checkpoint"))
            dump_log(options, path);
        else if (path.ends_with(".index"))
            dump_index(options, path);
        else if (path.ends_with(".timeindex"))
            dump_time_index(options, path);
        else if (path.ends_with(".txnindex"))
            dump_txn_index(path);
        else if (path.ends_with(".snapshot"))
            dump_producers(path);
        else {
            check_exists(path);
            std::cerr << "Ignoring unknown file " << path << '\n';
        }
    }
}

}  // namespace

void add_log_dump(Command log, Context& context) {
    Command command = log.add_subcommand("dump", "Print the contents of log, index and snapshot files");
    auto options = std::make_shared<Options>();
    command->add_option("file", options->files, "Files from a partition directory")->required();
    command->add_flag("--print-data-log", options->print_data, "Also print keys and values");
    command->add_flag("--deep-iteration", options->deep, "Print each record as well as each batch");
    command->add_flag("--skip-record-metadata", options->skip_metadata, "Omit record metadata when printing records");
    command->add_flag("--verify-index-only", options->verify_only, "Verify indexes without printing their entries");
    std::vector<Option> flags;
    for (const DecoderFlag& flag : kDecoders) {
        flags.push_back(command->add_flag_callback(
            flag.name, [options, &flag] { options->decoder = flag.decoder; }, flag.text));
    }
    for (size_t one = 0; one < flags.size(); ++one) {
        for (size_t other = 0; other < flags.size(); ++other)
            if (one != other) flags[one]->excludes(flags[other]);
    }
    add_output_option(*command, context);
    command->callback([&context, options] {
        options->print_data = options->print_data || options->decoder != RecordDecoder::Bytes;
        options->deep = options->deep || options->print_data;
        if (!context.json()) return dump(*options);
        for (const std::string& path : options->files)
            check_exists(path);
        JsonStream out({{"apiVersion", "v1"}, {"kind", "LogDump"}}, "items");
        for (const std::string& path : options->files) {
            if (dump_json(path, options->deep, options->print_data, options->decoder, out)) continue;
            std::cerr << "Ignoring unknown file " << path << '\n';
        }
        out.close();
    });
}

}  // namespace millrace::cli
