# tools/dev/shared_parts.py: the jobs that have one implementation, and the signs of a second one.
"""`dev tidy` applies these rules to the product. docs/architecture.md lists the shared parts."""

import dataclasses
import re

from floors import blank


@dataclasses.dataclass(frozen=True)
class Rule:
    sign: str  # a regular expression
    fix: str
    owners: tuple[str, ...] = ()  # how the paths begin that may have the sign
    newer_only: bool = False  # files of the first release keep what they have
    in_strings: bool = False  # the sign is also searched in string literals and #include lines


RECORD = ("src/record/", "include/millrace/record/")
TEXT = tuple(f"{tree}/base/{name}." for tree in ("src", "include/millrace") for name in ("text", "encoding", "dates"))
TEXT_RESULT = r"(?:char|std::string(?:_view)?|std::vector<std::string(?:_view)?>)"
TEXT_FUNCTION = (
    r"(?:trim(?:med)?|strip(?:ped)?|split|join(?:ed)?|take_until|(?:to_)?(?:lower|upper)(?:_?case)?"
    r"|(?:to_)?hex(?:_text)?|(?:to_|encode_)?base64|(?:percent|url)_(?:en|de)coded?)"
)
REMOVAL = "remove records with storage/record_removal.h, and name the reason"


def in_storage(*names: str) -> tuple[str, ...]:
    return tuple(f"src/storage/{name}." for name in names)


RULES = (
    Rule(
        r"(?:\.|->)(?:truncate_to|advance_start|delete_all_records|drop_oldest)\(|\bsegments\.replace\("
        r"|(?:\.|->)(?:remove_future|set_future_aside)\("
        r"|\bstore\w*(?:\.|->)(?:remove|set_aside)\(|\b(?:log|future)\w*(?:\(\))?(?:\.|->)begin_at\(",
        REMOVAL,
        in_storage("record_removal"),
    ),
    Rule(
        r"\b(?:truncate_fully_and_start_at|truncate_and_set_aside)\(",
        REMOVAL,
        (*in_storage("record_removal", "log", "set_aside"), "include/millrace/storage/"),
    ),
    # The parts of those operations, and the load of a log, which completes them.
    Rule(
        r"(?:\.|->)(?:cut_at|cut_all|cut_torn|truncate_fully|delete_oldest_segments)\(",
        REMOVAL,
        in_storage("record_removal", "log", "log_truncate", "log_tier", "log_load"),
    ),
    Rule(r"(?:\.|->)(?:rename_deleted|truncate_bytes)\(", REMOVAL, in_storage("segment_list", "compactor_swap")),
    Rule(
        r"\bObjectRequest::remove\(",
        "delete remote segments with services/tier/tier_deletions.h",
        # The others delete objects that no segment owns, backups, probes and the files of tables.
        (
            *(f"src/services/tier/tier_{name}.cc" for name in ("deletions", "sweep", "backups")),
            *("tools/cli/tier/tier_verify.cc", "src/objects/", "src/table/", "src/worker/"),
        ),
    ),
    Rule(r"\bBatchRecords::open\b|\bDecompressor\b", "read records with record/record_reader.h", RECORD),
    Rule(
        r"\bdecompress_all\b",
        "read records with record/record_reader.h",
        # The others decompress no records, and pass a limit of their own.
        (*RECORD, "src/telemetry/client_telemetry.cc", "src/tiering/manifest.cc", "src/tiering/stored_bytes.cc"),
    ),
    Rule(r"\bopen\(const BatchView&[^)]*=", "BatchRecords::open has no default limit; each caller names one"),
    Rule(
        r"\bControlType::Abort\b|\bclass \w*Abort\w*Filter\b",
        "skip aborted transactions with record/abort_filter.h",
        # The others compact, write, print or refuse a marker.
        (
            *RECORD,
            "src/storage/cleaner_txns.cc",
            "src/tiering/restore.cc",
            "tools/cli/records/control_text.cc",
            "src/quorum/quorum_records.cc",
        ),
    ),
    Rule(
        r"<regex(?:\.h|\.hpp)?>|\b(?:std|boost)::w?regex\b",
        "use Kafka's dialect: security/java_regex.h or base/re2_pattern.h",
        in_strings=True,
    ),
    Rule(
        r'"[^"\n]*(?:recovery-point-lowered|gaps-below\.|remote-(?:epochs|producers)\.|epochs-unsure-to|damaged-offsets'
        r"|segment-digests|uncompared-v|unconfirmed-offsets|reported-v|lost-producers-v|tier-mark-|log-start-v)",
        "read and write a log's marker files with storage/log_markers.h, and name them with marker_name()",
        ("src/storage/log_markers.", "src/storage/file_names.h"),
        in_strings=True,
    ),
    Rule(r"\bCURLOPT_\w+", "make the request with transport/http_client.h", ("src/transport/http_client.cc",)),
    Rule(
        r'"[^"\n]*HTTP/1\.[01]',
        "make the request with transport/http_client.h, or without libcurl with app/plain_http.h",
        ("src/app/plain_http.cc", "src/net/http_codec."),
        in_strings=True,
    ),
    Rule(r"\bTimerId\b", "keep the wake-up in an env::Timer", ("include/millrace/env/timer.h",), newer_only=True),
    Rule(
        r"(?i)\b\w*(?:delay|pause|back_?off|retry)\w*(?:\.\w+)?\s*(?:\*=?\s*2\b|\*\s*\([^()]*<<|<<=)"
        r"|\b2\s*\*\s*\w*(?:delay|pause|back_?off|retry)",
        "double a pause with base/backoff.h",
        newer_only=True,
    ),
    Rule(
        rf"(?m)^(?:(?:static|inline|constexpr) )*{TEXT_RESULT} {TEXT_FUNCTION}\("
        r"|::to(?:lower|upper)\b|\bfind_last_not_of\([^()]*\) \+ 1",
        "use base/text.h or base/encoding.h",
        TEXT,
        newer_only=True,
    ),
    Rule(
        r'(?i)"0123456789abcdef"|xyz0123456789(?:\+/|-_)"',
        "use base/encoding.h",
        TEXT,
        newer_only=True,
        in_strings=True,
    ),
    Rule(r"\b(?:719'?468|146'?097|gmtime(?:_r)?|str[fp]time)\b", "use base/dates.h", TEXT, newer_only=True),
)
COMMENT_LINE = re.compile(r"^[ \t]*//.*", re.M)


def second_implementations(path: str, text: str, is_newer: bool) -> list[str]:
    """A line for each place in this file that does the job of a shared part."""
    if path.startswith("tests/"):  # the tests' own clients stay independent of the product
        return []
    code, with_strings = blank(text), COMMENT_LINE.sub("", text)
    failures = []
    for rule in RULES:
        if path.startswith(rule.owners) or (rule.newer_only and not is_newer):
            continue
        searched = with_strings if rule.in_strings else code
        for match in re.finditer(rule.sign, searched):
            line = searched.count("\n", 0, match.start()) + 1
            failures.append(f"{path}:{line}: '{match.group(0)}': {rule.fix}")
    return failures
