// src/registry/submission.cc: POST of a schema, to register it, to look it up or to check it.
#include <fmt/core.h>

#include <algorithm>
#include <limits>

#include "registry/decision.h"
#include "registry/json_text.h"

namespace millrace::registry {

namespace {

using worker_link::SchemaAnswer;
using worker_link::SchemaQuestion;

/// A decision asks no further question once it has this many, or this many bytes of schemas.
constexpr size_t kQuestionsMax = 64;
constexpr size_t kQuestionBytes = size_t{4} << 20;
constexpr size_t kIncompatibilitiesMax = 20;
constexpr int32_t kHighestNumber = std::numeric_limits<int32_t>::max();

size_t bytes_of(const worker_link::SchemaSource& source) {
    size_t bytes = source.text.size();
    for (const auto& reference : source.references) {
        bytes += reference.text.size();
    }
    return bytes;
}

/// Every statement of a .proto file has one of these characters.
bool is_base64(const std::string& text) { return text.find_first_of(";{") == std::string::npos; }

/// A step that returns false has set the decision: a response, or questions.
class Submission {
  public:
    Submission(const State& state, const Command& command, const Answers& answers)
        : state_(state),
          command_(command),
          route_(command.route),
          answers_(answers),
          schema_(command.schema) {}

    Decision decide() && {
        if (!pin_references()) return std::move(decision_);
        if (route_.resource == Resource::Compatibility) {
            check();
        } else if (route_.resource == Resource::Subject) {
            look_up();
        } else {
            enter();
        }
        return std::move(decision_);
    }

  private:
    bool respond(Response response) {
        decision_.response = std::move(response);
        return false;
    }
    bool refuse(int code, std::string_view message) {
        return respond(error_response(code, message));
    }

    /// False when no further question fits.
    bool ask(Question question) {
        question_bytes_ += bytes_of(question.asked.schema);
        for (const worker_link::SchemaSource& source : question.asked.earlier) {
            question_bytes_ += bytes_of(source);
        }
        decision_.questions.push_back(std::move(question));
        return decision_.questions.size() < kQuestionsMax && question_bytes_ < kQuestionBytes;
    }

    /// Replaces `latest` by a number. A reference opens a version to every user, so the caller must
    /// be able to read it.
    bool pin_references() {
        for (Reference& reference : schema_.references) {
            const bool is_open =
                command_.rights(Right::See, topic_of_subject(reference.subject)) ||
                !referrers_of(state_, reference.subject, reference.version, true).empty();
            if (!is_open) {
                auto refusal = denial(command_.rights, Right::Describe, reference.subject);
                if (refusal) return respond(*std::move(refusal));
            }
            Route target;
            target.subject = reference.subject;
            target.version = reference.version;
            const bool also_deleted = route_.resource == Resource::Subject && reference.version > 0;
            if (auto missing = find_version(state_, target, also_deleted, reference.version)) {
                return refuse(42201, "Invalid reference: " + error_message(*missing));
            }
        }
        return true;
    }

    bool parse() {
        if (parsed_ != nullptr) return true;
        Result<worker_link::SchemaSource> source = source_in(state_, schema_);
        if (!source.ok()) return refuse(42201, source.status().message());
        source_ = *std::move(source);
        digest_ = digest_of(schema_);
        const auto answer = answers_.find(digest_);
        if (answer == answers_.end()) {
            SchemaQuestion question;
            question.schema = source_;
            ask({digest_, std::move(question)});
            return false;
        }
        parsed_ = &answer->second;
        return !parsed_->canonical.empty() || is_valid();
    }

    /// A schema with a small fault, such as a wrong default, has a canonical form too. It is found
    /// if another registry has accepted it, but it is only imported.
    bool is_valid() {
        return parsed_->error.empty() || refuse(42201, "Invalid schema: " + parsed_->error);
    }

    /// Sets `found` to the place of the first of `ids` whose schema equals the submitted one.
    /// Another registry formats texts in its own way, so the parser compares them.
    bool find_equal(const std::vector<int32_t>& ids, std::optional<size_t>& found) {
        std::vector<std::pair<size_t, const StoredSchema*>> alike;
        for (size_t i = 0; i < ids.size(); ++i) {
            const StoredSchema& stored = state_.schemas().at(ids[i]);
            if (stored.type != schema_.type ||
                !std::ranges::is_permutation(stored.references, schema_.references)) {
                continue;
            }
            if (stored.text == schema_.text) found = i;
            if (found) return true;
            alike.emplace_back(i, &stored);
        }
        if (!parse()) return false;
        const std::string fingerprint = fingerprint_in(source_.type, *parsed_);
        for (const auto& [place, stored] : alike) {
            if (stored->text == parsed_->canonical || stored->fingerprint == fingerprint) {
                found = place;
                return true;
            }
        }
        for (const auto& [place, stored] : alike) {
            if (!stored->fingerprint.empty()) continue;
            SchemaQuestion question;
            question.schema = source_;  // the references are the same
            question.schema.text = stored->text;
            if (!ask({digest_of(*stored), std::move(question), ids[place]})) break;
        }
        return decision_.questions.empty();
    }

    /// The subject's versions, newest first.
    std::vector<int32_t> version_numbers(bool also_deleted) const {
        std::vector<int32_t> numbers;
        if (const Versions* const versions = state_.versions(route_.subject)) {
            for (auto one = versions->rbegin(); one != versions->rend(); ++one) {
                if (also_deleted || !one->second.deleted) numbers.push_back(one->first);
            }
        }
        return numbers;
    }
    int32_t id_of(int32_t number) const { return state_.version(route_.subject, number)->id; }

    /// Sets `number` to the subject's newest version with this schema, or to 0.
    bool find_in_subject(bool also_deleted, int32_t& number) {
        const std::vector<int32_t> numbers = version_numbers(also_deleted);
        std::vector<int32_t> ids(numbers.size());
        std::ranges::transform(numbers, ids.begin(), [this](int32_t one) { return id_of(one); });
        std::optional<size_t> place;
        if (!find_equal(ids, place)) return false;
        number = place ? numbers[*place] : 0;
        return true;
    }

    /// Fills problems_ from the newest of `numbers` that the schema may not follow.
    bool compare(const std::string& level, const std::vector<int32_t>& numbers) {
        if (!parse() || !is_valid()) return false;
        if (level == "NONE") return true;
        for (const int32_t number : numbers) {
            const StoredSchema& earlier = state_.schemas().at(id_of(number));
            const std::string key = fmt::format("{} {} {}", digest_, level, earlier.guid);
            const auto answer = answers_.find(key);
            std::vector<std::string> found;
            if (earlier.type != schema_.type) {
                found = {"its type is " + earlier.type};
            } else if (answer != answers_.end()) {
                found = answer->second.incompatibilities;
                if (!answer->second.error.empty()) found = {answer->second.error};
            } else if (auto source = source_in(state_, earlier); !source.ok()) {
                found = {source.status().message()};
            } else {
                SchemaQuestion question;
                question.kind = SchemaQuestion::Kind::Compare;
                question.schema = source_;
                question.earlier.push_back(*std::move(source));
                question.backward = !level.starts_with("FORWARD");
                question.forward = !level.starts_with("BACKWARD");
                if (!ask({key, std::move(question)})) break;
            }
            found.resize(std::min(found.size(), kIncompatibilitiesMax));
            for (const std::string& problem : found) {
                problems_.push_back(fmt::format("version {}: {}", number, problem));
            }
            if (!found.empty()) break;
        }
        return decision_.questions.empty();
    }

    bool compare_as_configured() {
        const std::string level = level_of(state_, route_.subject);
        std::vector<int32_t> numbers = version_numbers(false);
        if (!level.ends_with("_TRANSITIVE") && numbers.size() > 1) numbers.resize(1);
        return compare(level, numbers);
    }

    bool check() {
        if (route_.version == 0) {
            if (!compare_as_configured()) return false;
        } else {
            int32_t number = 0;
            const auto missing = find_version(state_, route_, false, number);
            // Every schema may be the first one of a subject.
            if (missing && route_.version != kLatestVersion) return respond(*missing);
            const auto numbers = missing ? std::vector<int32_t>() : std::vector{number};
            if (!compare(level_of(state_, route_.subject), numbers)) return false;
        }
        Json body;
        body["is_compatible"] = problems_.empty();
        if (route_.flag("verbose")) body["messages"] = problems_;
        return respond({200, to_text(body)});
    }

    bool look_up() {
        const bool also_deleted = route_.flag("deleted");
        if (auto refusal = missing_subject(state_, route_.subject, also_deleted)) {
            return respond(*std::move(refusal));
        }
        int32_t number = 0;
        if (!find_in_subject(also_deleted, number)) return false;
        if (number == 0) return refuse(40403, "Schema not found.");
        decision_ = describe_version(state_, route_, answers_, number);
        return false;
    }

    bool respond_with_id(int32_t id) {
        Json body;
        body["id"] = id;
        if (route_.flag("guid")) {
            const auto stored = state_.schemas().find(id);
            body["guid"] =
                stored == state_.schemas().end() ? digest_of(schema_) : stored->second.guid;
        }
        return respond({200, to_text(body)});
    }

    /// The schemas of all subjects that may equal the submitted one, in the order of their ids. Of
    /// those that the parser has not seen, it has the next few. REQUIRES: parse() has succeeded.
    std::vector<int32_t> candidates() const {
        constexpr size_t kUnparsedAtOnceMax = 256;
        std::set<int32_t> ids;
        for (const std::vector<int32_t>& some :
             {state_.by_text().find(schema_.text), state_.by_text().find(parsed_->canonical),
              state_.by_fingerprint().find(fingerprint_in(source_.type, *parsed_)),
              state_.unparsed().find(family_of(schema_), kUnparsedAtOnceMax)}) {
            ids.insert(some.begin(), some.end());
        }
        return {ids.begin(), ids.end()};
    }

    /// Sets `id` to that of an equal schema in any subject, or else to the next one.
    bool choose_id(int32_t& id) {
        if (!compare_as_configured()) return false;
        if (!problems_.empty()) {
            // Clients look for the first words.
            std::string message = fmt::format(
                "Schema being registered is incompatible with an earlier schema: it breaks the "
                "level {} of subject '{}'",
                level_of(state_, route_.subject), route_.subject);
            for (const std::string& problem : problems_) {
                message += "; ";
                message += problem;
            }
            return refuse(409, message);
        }
        const std::vector<int32_t> ids = candidates();
        std::optional<size_t> place;
        if (!find_equal(ids, place)) return false;
        if (!place && state_.highest_id() == kHighestNumber) {
            return refuse(42205, "The registry has no id left.");
        }
        id = place ? ids[*place] : state_.highest_id() + 1;
        return true;
    }

    /// Records name the id, so a schema with a small fault is taken too.
    bool check_import() {
        if (!parse()) return false;
        if (state_.version(route_.subject, command_.version) != nullptr) {
            return refuse(42205, fmt::format("Version {} exists already.", command_.version));
        }
        if (!state_.schemas().contains(command_.id)) return true;
        std::optional<size_t> place;
        if (!find_equal({command_.id}, place)) return false;
        return place || refuse(42205, fmt::format("Id {} has another schema.", command_.id));
    }

    bool enter() {
        const std::string& subject = route_.subject;
        int32_t known = 0;
        if (!find_in_subject(false, known)) return false;
        if (known != 0 && (command_.id == 0 || command_.id == id_of(known)) &&
            (command_.version == 0 || command_.version == known)) {
            return respond_with_id(id_of(known));
        }
        if (auto refusal = read_only_refusal(state_, subject)) return respond(*std::move(refusal));
        const bool imports = mode_of(state_, subject) == "IMPORT";
        if (imports ? command_.id == 0 : command_.id != 0 || command_.version != 0) {
            return refuse(42205, imports ? "In mode IMPORT a schema needs an 'id'."
                                         : "An 'id' or a 'version' needs the mode IMPORT.");
        }
        const std::vector<int32_t> numbers = version_numbers(true);
        const int32_t last = numbers.empty() ? 0 : numbers.front();
        if (numbers.size() >= kSubjectVersionsMax || last == kHighestNumber ||
            state_.bytes() > kStateBytesMax) {
            return refuse(42205, "The subject or the registry is full; delete versions for good.");
        }
        int32_t id = command_.id;
        if (!(imports ? check_import() : choose_id(id))) return false;

        // A .proto file stays as it was written: Karapace compares the spelling of its type names.
        if (route_.flag("normalize")) {
            schema_.text = parsed_->normalized;
        } else if (schema_.type != kProtobuf || is_base64(schema_.text)) {
            schema_.text = parsed_->canonical;
        }
        Version version{id};
        const Schema* content = &schema_;
        if (const auto stored = state_.schemas().find(id); stored != state_.schemas().end()) {
            content = &stored->second;
            const auto& [other_subject, other_number] = *stored->second.uses.begin();
            version.other_members = state_.version(other_subject, other_number)->other_members;
        }
        const int32_t number = command_.version != 0 ? command_.version : last + 1;
        decision_.records.push_back(schema_record(subject, number, version, *content));
        return respond_with_id(id);
    }

    const State& state_;
    const Command& command_;
    const Route& route_;
    const Answers& answers_;
    Schema schema_;  // with numbered references
    // Set by parse().
    worker_link::SchemaSource source_;
    std::string digest_;
    const SchemaAnswer* parsed_ = nullptr;

    std::vector<std::string> problems_;
    size_t question_bytes_ = 0;
    Decision decision_;
};

}  // namespace

Decision decide_submission(const State& state, const Command& command, const Answers& answers) {
    return Submission(state, command, answers).decide();
}

std::string fingerprint_in(worker_link::SchemaType type, const SchemaAnswer& answer) {
    if (answer.canonical.empty()) return "invalid";
    // Records name a Protobuf message by its place in the file, so the order counts there.
    return digest_of(type == worker_link::SchemaType::Protobuf ? answer.canonical
                                                               : answer.normalized);
}

}  // namespace millrace::registry
