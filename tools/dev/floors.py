# tools/dev/floors.py: the house as data: floors, who may include whom, and what each may use.
"""Shared by tidy.py (which enforces it), size_report.py and dev (floor names)."""
import os
import re

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

# floor: (level, ring, floors whose front doors it may include). Bottom up.
FLOORS = {
    "base": (0, "pure", ()),
    "env": (1, "ports", ("base",)),
    "record": (2, "pure", ("base",)),
    "wire": (2, "pure", ("base",)),
    "worker_link": (2, "pure", ("base",)),
    "objects": (4, "pure", ("base", "env", "security")),
    "dedup": (3, "pure", ("base", "record")),
    "share": (3, "pure", ("base", "record")),
    "columns": (3, "pure", ("base", "record")),
    "registry": (3, "pure", ("base", "worker_link")),
    "schema": (4, "pure", ("base", "worker_link", "columns", "security")),
    "table": (4, "pure", ("base", "env", "worker_link", "columns")),
    "worker": (6, "os", ("base", "env", "record", "wire", "worker_link", "objects", "columns", "registry", "schema",
                         "table", "transport")),
    "security": (3, "pure", ("base", "wire")),
    "transport": (5, "os", ("base", "env", "worker_link", "objects", "security")),
    "raft": (3, "pure", ("base",)),
    "placement": (3, "pure", ("base",)),
    "storage": (3, "ports", ("base", "env", "record")),
    "plans": (4, "pure", ("base", "wire", "placement")),
    "balancer": (5, "pure", ("base", "placement", "plans")),
    "metadata": (4, "pure", ("base", "wire", "columns", "placement")),
    "quorum": (4, "ports", ("base", "env", "record", "wire", "raft", "storage")),
    "tiering": (5, "pure", ("base", "env", "record", "wire", "security", "storage", "metadata")),
    "mirroring": (5, "pure", ("base", "record", "wire", "security", "metadata")),
    "config": (5, "pure", ("base", "record", "security", "objects", "metadata")),
    "replication": (5, "pure", ("base", "metadata")),
    "coordinator": (5, "pure", ("base", "wire", "share", "metadata")),
    "telemetry": (5, "pure", ("base", "record", "security", "metadata")),
    "format": (6, "ports", ("base", "env", "record", "wire", "raft", "storage", "metadata", "quorum",
                            "config", "tiering")),
    "control": (6, "ports", ("base", "env", "record", "wire", "raft", "metadata", "quorum", "config")),
    "broker": (7, "ports", ("base", "env", "record", "wire", "raft", "storage", "placement",
                            "metadata", "quorum", "config", "replication", "coordinator", "telemetry", "format",
                            "security", "control", "dedup", "share", "worker_link", "mirroring")),
    # env: handlers read the shard's clock, arm the deadline of a request, and ask a disk for its room.
    "api": (8, "ports", ("base", "env", "record", "wire", "security", "metadata", "quorum", "config",
                         "coordinator", "telemetry", "control", "broker", "share")),
    "services": (8, "ports", ("base", "env", "record", "wire", "security", "placement", "plans", "balancer", "metadata",
                              "config", "control", "broker", "worker_link", "registry", "tiering", "mirroring",
                              "columns")),
    "admin": (9, "ports", ("base", "env", "record", "security", "storage", "metadata", "quorum", "config",
                           "telemetry", "broker", "services", "registry")),
    "node": (9, "ports", ("base", "env", "wire", "raft", "storage", "metadata", "quorum", "config", "format",
                          "control", "broker", "services", "registry")),
    "net": (10, "os", ("base", "env", "wire", "security", "transport", "api", "admin", "worker_link", "objects")),
    "app": (11, "os", ("base", "env", "security", "transport", "storage", "metadata", "config", "format", "broker",
                       "api", "admin", "node", "net", "objects", "worker_link", "registry", "tiering", "record",
                       "wire")),
}
# Values of floors that are not listed, which a listed door hands over. May only shrink.
SEEN_THROUGH = {
    "api": ("raft::Endpoint", "raft::QuorumRole", "raft::Voter", "replication::FetchAnswerFacts",
            "replication::FetchContext", "replication::FetchFinish", "replication::FetchSession",
            "replication::FetchTarget", "storage::AbortedTransaction", "storage::ActiveProducer",
            "storage::VerificationGuard"),
    "admin": ("raft::Endpoint", "raft::QuorumRole", "raft::Voter", "raft::VoterSet"),
}
# Headers that a floor, or one file, must not get even through others.
UNSEEN = {
    "src/api/": ("millrace/broker/partition.h", "millrace/broker/log_dirs.h", "millrace/storage/log.h"),
    "src/services/": ("millrace/broker/partition.h", "millrace/broker/log_dirs.h", "millrace/storage/log.h"),
    "include/millrace/metadata/controller.h": ("millrace/metadata/controller_request.h", "millrace/metadata/record.h"),
}
# Tests that run the rooms of a floor as they are, on ports of their own.
ROOMS_OPEN = {"tests/sim/": "net"}
# Other trees, which are no floors but obey the doors too.
TREES = {
    "tools/cli": ("base", "record", "wire", "security", "transport", "placement", "plans", "balancer", "env",
                  "objects", "worker_link", "registry", "tiering", "columns", "storage", "mirroring"),
}
# The libraries that may include the headers of a tree, by the prefix of those headers.
TREE_USERS = {"cli": ("app", "tools/cli")}
# From base to api nothing may know a clock, thread, socket, file or random source.
DETERMINISTIC = tuple(f for f, (_, ring, _) in FLOORS.items() if ring != "os")

# Third party: include prefix -> who may use it (floor, or one file of the tree). base exports fmt
# to everybody because its log door does.
THIRD_PARTY = (
    ("fmt/", tuple(FLOORS) + tuple(TREES)),
    ("spdlog/", ("src/base/log.cc",)),
    ("lz4", ("src/record/compression.cc", "src/record/codec_lz4.cc")),
    ("zstd", ("src/record/compression.cc", "src/record/codec_zstd.cc")),
    ("snappy", ("src/record/compression.cc", "src/record/codec_snappy.cc")),
    ("zlib", ("src/base/crc32.cc", "src/record/compression.cc", "src/record/codec_gzip.cc")),
    ("igzip", ("src/record/compression.cc", "src/record/codec_gzip.cc")),
    ("re2/", ("src/base/re2_pattern.cc",)),
    ("pcre2.h", ("src/security/java_regex.cc",)),
    ("unicase.h", ("src/security/letter_case.cc",)),
    ("xxhash.h", ("src/coordinator/topic_hash.cc", "src/record/codec_lz4.cc", "src/storage/offset_map.cc",
                  "src/storage/log_digest.cc", "src/dedup/message_ids.cc")),
    ("boost/asio", ("net",)),
    ("boost/beast", ("src/net/http_codec.cc", "src/app/plain_http.cc")),
    ("boost/system", ("net",)),
    ("openssl/", ("transport", "src/base/sha2.cc", "src/security/public_key.cc")),
    ("curl/", ("src/transport/curl_library.h",)),
    ("pugixml", ("objects",)),
    ("boost/json", ("columns", "schema", "table", "worker")),
    ("google/protobuf/", ("schema",)),
    ("arrow/", ("worker",)),
    ("parquet/", ("worker",)),
    ("gssapi/", ("src/transport/kerberos.cc",)),
    ("krb5/", ("src/transport/kerberos.cc",)),
    ("yaml-cpp/", ("app",)),
    ("CLI/", ("app", "tools/cli")),
    ("nlohmann/", ("app", "tools/cli", "plans", "balancer", "services", "objects", "registry", "worker_link",
                  "tiering", "src/admin/api_document.cc",
                  "src/admin/api_json.cc", "src/admin/openid.cc", "src/security/json_web_token.cc", "src/security/bearer_tokens.cc")),
)

COMMENT_OR_STRING = re.compile(
    r'//[^\n]*|/\*.*?\*/|R"(?P<d>[^()\s\\]{0,16})\(.*?\)(?P=d)"|"(?:\\.|[^"\\\n])*"'
    r"|(?<![0-9a-zA-Z_])'(?:\\.|[^'\\\n])*'", re.S)


def read(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as file:
        return file.read()


def blank(text):
    """The code without comments and the contents of strings; line numbers stay."""
    def keep_lines(match):
        return "\n" * match.group(0).count("\n") if match.group(0)[0] == "/" else (
            '""' + "\n" * match.group(0).count("\n"))
    return COMMENT_OR_STRING.sub(keep_lines, text)


def source_files(*folders, suffixes=(".h", ".cc")):
    """Tracked-looking files below the folders, sorted, as paths relative to the root."""
    found = []
    for folder in folders:
        for where, dirs, names in os.walk(os.path.join(ROOT, folder)):
            dirs[:] = sorted(d for d in dirs if d not in ("__pycache__", "node_modules"))
            found += [os.path.relpath(os.path.join(where, n), ROOT) for n in names
                      if n.endswith(suffixes) and not n.startswith(".")]
    return sorted(found)


def floor_of(path):
    """The floor or tree that owns a file, or None (tests/support, tests/sim, generated)."""
    parts = path.split("/")
    if parts[0] == "src" and len(parts) > 2 and parts[1] in FLOORS:
        return parts[1]
    if parts[:2] == ["include", "millrace"] and len(parts) > 3 and parts[2] in FLOORS:
        return parts[2]
    if parts[:2] == ["tests", "unit"] and len(parts) > 3 and parts[2] in FLOORS:
        return parts[2]
    tree = "/".join(parts[:2])
    return tree if tree in TREES else None
