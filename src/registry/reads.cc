// src/registry/reads.cc: GET of schemas, subjects and versions.
#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <set>

#include "millrace/base/text.h"
#include "registry/decision.h"
#include "registry/json_text.h"

namespace millrace::registry {

namespace {

constexpr size_t kListBytesMax = size_t{8} << 20;

/// A JSON array, of which ?offset= and ?limit= choose a part.
class Page {
  public:
    explicit Page(const Route& route)
        : to_skip_(count_in(route.parameter("offset"), 0)),
          to_add_(count_in(route.parameter("limit"), -1)) {}

    /// Counts an item. True if it belongs on the page.
    bool takes_next() {
        if (to_skip_ > 0) {
            --to_skip_;
            return false;
        }
        if (to_add_ == 0 || text_.size() > kListBytesMax) return false;
        if (to_add_ > 0) --to_add_;
        return true;
    }
    void put(const Json& item) {
        if (!text_.empty()) text_ += ',';
        text_ += to_text(item);
    }
    void add(const Json& item) {
        if (takes_next()) put(item);
    }
    Decision finish() const {
        if (text_.size() <= kListBytesMax) return {{200, "[" + text_ + "]"}};
        return {error_response(422, "The list is too long; use ?offset= and ?limit=.")};
    }

  private:
    static int64_t count_in(std::string_view text, int64_t otherwise) {
        std::from_chars(text.data(), text.data() + text.size(), otherwise);
        return otherwise;
    }

    int64_t to_skip_;
    int64_t to_add_;  // negative: all
    std::string text_;
};

bool lists(const Route& route, const Version& version) {
    return route.flag("deletedOnly") ? version.deleted : !version.deleted || route.flag("deleted");
}

bool sees(const Command& command, const std::string& subject) {
    return command.rights(Right::See, topic_of_subject(subject));
}

Json version_head(const std::string& subject, int32_t number, int32_t id) {
    Json json;
    json["subject"] = subject;
    json["version"] = number;
    json["id"] = id;
    return json;
}

/// `head` with the schema's members, or the schema's text alone for the routes /schema.
Decision describe_schema(const State& state, const Route& route, const Answers& answers, int32_t id,
                         Json head) {
    const StoredSchema& schema = state.schemas().at(id);
    if (route.flag("guid")) head["guid"] = schema.guid;
    add_schema(head, schema);
    if (schema.type == kProtobuf && route.parameter("format") == "serialized") {
        const std::string key = "serialize " + schema.guid;
        const auto answer = answers.find(key);
        Result<worker_link::SchemaSource> source = source_in(state, schema);
        if (!source.ok()) return {error_response(42201, source.status().message())};
        if (answer == answers.end()) {
            worker_link::SchemaQuestion question;
            question.schema = *std::move(source);
            return {{}, {}, {{key, std::move(question)}}};
        }
        if (answer->second.serialized.empty()) return {error_response(42201, answer->second.error)};
        head["schema"] = answer->second.serialized;
    }
    const bool is_bare =
        route.resource == Resource::IdSchema || route.resource == Resource::VersionSchema;
    return {{200, is_bare ? text_member(head, "schema") : to_text(head)}};
}

/// Confluent's clients write :*: for all contexts, and :.: for the default one.
bool has_subject_prefix(std::string_view subject, std::string_view prefix) {
    constexpr std::string_view kAllContexts = ":*:";
    constexpr std::string_view kDefaultContext = ":.:";
    if (!prefix.starts_with(kAllContexts) && !prefix.starts_with(kDefaultContext))
        return subject.starts_with(prefix);
    if (const size_t end = subject.find(':', 1);
        subject.starts_with(":.") && end != std::string_view::npos) {
        if (prefix.starts_with(kDefaultContext) && !subject.starts_with(kDefaultContext))
            return false;
        subject.remove_prefix(end + 1);
    }
    return subject.starts_with(prefix.substr(kAllContexts.size()));
}

Decision list_subjects(const State& state, const Command& command) {
    const Route& route = command.route;
    Page page(route);
    for (const auto& [subject, versions] : state.subjects()) {
        if (!has_subject_prefix(subject, route.parameter("subjectPrefix"))) continue;
        const auto listed = [&](const auto& entry) { return lists(route, entry.second); };
        if (route.resource == Resource::Subjects) {
            const bool counts = route.flag("deletedOnly") ? std::ranges::all_of(versions, listed)
                                                          : std::ranges::any_of(versions, listed);
            if (counts && sees(command, subject)) page.add(subject);
            continue;
        }
        const auto last = std::find_if(versions.rbegin(), versions.rend(), listed);
        if (last == versions.rend() || !sees(command, subject)) continue;
        for (const auto& [number, version] : versions) {
            if (!lists(route, version)) continue;
            if ((route.flag("latestOnly") && number != last->first) || !page.takes_next()) continue;
            Json item = version_head(subject, number, version.id);
            add_schema(item, state.schemas().at(version.id));
            page.put(item);
        }
    }
    return page.finish();
}

Decision read_by_id(const State& state, const Command& command, const Answers& answers) {
    const Route& route = command.route;
    const auto& schemas = state.schemas();
    auto found = route.resource == Resource::Guid ? schemas.end() : schemas.find(route.id);
    if (route.resource == Resource::Guid) {
        const std::vector<int32_t> ids = state.by_guid().find(lower_case(route.guid));
        const auto id = std::ranges::find_if(
            ids, [&](int32_t one) { return same_but_case(schemas.at(one).guid, route.guid); });
        if (id != ids.end()) found = schemas.find(*id);
    }
    if (found == schemas.end()) {
        const std::string name = route.guid.empty() ? std::to_string(route.id) : route.guid;
        return {error_response(40403, "Schema " + name + " not found.")};
    }
    if (route.resource != Resource::IdSubjects && route.resource != Resource::IdVersions) {
        Json head = Json::object();
        if (route.resource == Resource::Guid) head["id"] = found->first;
        return describe_schema(state, route, answers, found->first, std::move(head));
    }
    Page page(route);
    std::set<std::string_view> named;
    for (const auto& [subject, number] : found->second.uses) {
        if (!lists(route, *state.version(subject, number)) || !sees(command, subject)) continue;
        if (route.resource == Resource::IdVersions) {
            Json item = version_head(subject, number, found->first);
            item.erase("id");
            page.add(item);
        } else if (named.insert(subject).second) {
            page.add(subject);
        }
    }
    return page.finish();
}

Decision read_subject(const State& state, const Command& command, const Answers& answers) {
    const Route& route = command.route;
    const bool also_deleted = route.flag("deleted") || route.flag("deletedOnly");
    Page page(route);
    if (route.resource == Resource::Versions) {
        if (auto refusal = missing_subject(state, route.subject, also_deleted)) return {*refusal};
        for (const auto& [number, version] : *state.versions(route.subject)) {
            if (lists(route, version)) page.add(number);
        }
        return page.finish();
    }
    // Ids are open to every user, and their references are a part of them.
    if (route.resource == Resource::Version && route.version > 0 && !sees(command, route.subject) &&
        referrers_of(state, route.subject, route.version, true).empty()) {
        if (auto refusal = denial(command.rights, Right::Describe, route.subject))
            return {*refusal};
    }
    int32_t number = 0;
    if (auto refusal = find_version(state, route, also_deleted, number)) return {*refusal};
    if (route.resource != Resource::ReferencedBy) {
        return describe_version(state, route, answers, number);
    }
    for (const int32_t id : referrers_of(state, route.subject, number, false)) {
        page.add(id);
    }
    return page.finish();
}

}  // namespace

Decision decide_read(const State& state, const Command& command, const Answers& answers) {
    const Route& route = command.route;
    if (route.resource == Resource::Types) return {{200, R"(["JSON","PROTOBUF","AVRO"])"}};
    if (route.resource == Resource::Schemas || route.resource == Resource::Subjects) {
        return list_subjects(state, command);
    }
    if (route.subject.empty()) return read_by_id(state, command, answers);
    return read_subject(state, command, answers);
}

Decision describe_version(const State& state, const Route& route, const Answers& answers,
                          int32_t number) {
    const Version& version = *state.version(route.subject, number);
    Json head = version_head(route.subject, number, version.id);
    if (version.deleted) head["deleted"] = true;
    return describe_schema(state, route, answers, version.id, std::move(head));
}

std::optional<Response> missing_subject(const State& state, const std::string& subject,
                                        bool also_deleted) {
    const Versions* const versions = state.versions(subject);
    const auto counts = [&](const auto& entry) { return also_deleted || !entry.second.deleted; };
    if (versions != nullptr && std::ranges::any_of(*versions, counts)) return std::nullopt;
    return error_response(40401, "Subject '" + subject + "' not found.");
}

std::optional<Response> find_version(const State& state, const Route& route, bool also_deleted,
                                     int32_t& number) {
    if (auto refusal = missing_subject(state, route.subject, also_deleted)) return refusal;
    number = 0;
    for (const auto& [candidate, version] : *state.versions(route.subject)) {
        if (version.deleted && !also_deleted) continue;
        if (route.version == kLatestVersion || route.version == candidate) number = candidate;
    }
    if (number != 0) return std::nullopt;
    return error_response(
        40402, fmt::format("Version {} of subject '{}' not found.", route.version, route.subject));
}

std::vector<int32_t> referrers_of(const State& state, const std::string& subject, int32_t version,
                                  bool also_deleted) {
    const auto refers = [&](const Reference& reference) {
        return reference.subject == subject && (version == 0 || reference.version == version);
    };
    // A whole subject goes together with its references to itself.
    const auto counts = [&](const std::pair<std::string, int32_t>& use) {
        return (version != 0 || use.first != subject) &&
               (also_deleted || !state.version(use.first, use.second)->deleted);
    };
    std::vector<int32_t> ids;
    for (const int32_t id : state.by_referenced_subject().find(subject)) {
        const StoredSchema& schema = state.schemas().at(id);
        if (std::ranges::any_of(schema.references, refers) &&
            std::ranges::any_of(schema.uses, counts)) {
            ids.push_back(id);
        }
    }
    return ids;
}

Result<worker_link::SchemaSource> source_in(const State& state, const Schema& schema) {
    MILLRACE_TRY_ASSIGN(worker_link::SchemaSource source,
                        source_of({0, schema.type, schema.text, {}}));
    std::set<std::string_view> names;
    size_t bytes = schema.text.size();
    // In the order of a Lookup, so that both take the same one of two references with one name.
    std::vector<const Reference*> wanted;
    const auto want = [&wanted](const Schema& from) {
        for (auto one = from.references.rbegin(); one != from.references.rend(); ++one) {
            wanted.push_back(&*one);
        }
    };
    want(schema);
    while (!wanted.empty()) {
        const Reference& reference = *wanted.back();
        wanted.pop_back();
        if (!names.insert(reference.name).second) continue;
        const Version* const version = state.version(reference.subject, reference.version);
        if (version == nullptr) {
            return {Errc::NotFound, fmt::format("The referenced version {} of '{}' does not exist.",
                                                reference.version, reference.subject)};
        }
        const StoredSchema& referenced = state.schemas().at(version->id);
        bytes += referenced.text.size();
        // Half the limit of a Lookup, which counts the texts as JSON strings.
        if (names.size() > kReferencesMax || bytes > kResolvedBytesMax / 2) {
            return {Errc::LimitExceeded,
                    fmt::format("The references exceed {} schemas or {} bytes.", kReferencesMax,
                                kResolvedBytesMax / 2)};
        }
        source.references.push_back({reference.name, referenced.text});
        want(referenced);
    }
    return source;
}

}  // namespace millrace::registry
