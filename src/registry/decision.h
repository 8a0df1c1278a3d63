// src/registry/decision.h: what a request gives in one state.
//
// A decision keeps nothing. If it needs the parser, it returns questions and is made again with
// their answers. It is also made again when the state has changed.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "registry/state.h"

namespace millrace::registry {

/// A request that is well formed, and allowed as far as that does not depend on the state.
struct Command {
    Route route;
    Rights rights;
    bool has_strict_acls = false;
    Schema schema;        // of a POST
    int32_t id = 0;       // of an import
    int32_t version = 0;  // of an import; 0: the next one
    std::string setting;  // of a PUT
};
/// Fills `command`, whose rights are set, or returns the refusal.
std::optional<Response> read_command(const Request& request, Command& command);

struct Question {
    std::string key;
    worker_link::SchemaQuestion asked;
    /// If set, the answer is this schema's fingerprint, and `key` is its digest.
    std::optional<int32_t> fingerprint_of{};
};
using Answers = std::map<std::string, worker_link::SchemaAnswer>;  // by Question::key

struct Decision {
    Response response;
    std::vector<Record> records{};      // the response holds once these are in the log
    std::vector<Question> questions{};  // if there are any, nothing else counts
};
Decision decide(const State& state, const Command& command, const Answers& answers);

/// Of a parsed schema. An invalid one gets a fingerprint that no valid one has.
std::string fingerprint_in(worker_link::SchemaType type, const worker_link::SchemaAnswer& answer);

// The parts of decide().

Decision decide_read(const State& state, const Command& command, const Answers& answers);
/// Registration, look-up and compatibility check of the schema in the body.
Decision decide_submission(const State& state, const Command& command, const Answers& answers);
Decision decide_deletion(const State& state, const Command& command);
Decision decide_setting(const State& state, const Command& command);

/// The subject's own, else the global one, else the default.
std::string level_of(const State& state, const std::string& subject);
std::string mode_of(const State& state, const std::string& subject);
std::optional<Response> read_only_refusal(const State& state, const std::string& subject);

/// The route's subject and version, with `latest` resolved. Returns the refusal if there is none.
std::optional<Response> find_version(const State& state, const Route& route, bool also_deleted,
                                     int32_t& number);
/// Nothing if the subject has a version that counts.
std::optional<Response> missing_subject(const State& state, const std::string& subject,
                                        bool also_deleted);
/// The ids of the schemas that reference this version; with 0, any version of the subject.
std::vector<int32_t> referrers_of(const State& state, const std::string& subject, int32_t version,
                                  bool also_deleted);
/// The schema with its direct and indirect references.
Result<worker_link::SchemaSource> source_in(const State& state, const Schema& schema);
/// {"subject", "version", "id", "schema", ...}, in the format that the route asks for.
Decision describe_version(const State& state, const Route& route, const Answers& answers,
                          int32_t number);

}  // namespace millrace::registry
