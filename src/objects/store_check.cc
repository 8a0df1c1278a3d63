// src/objects/store_check.cc: tries every kind of request that tables or tiered storage need.
#include "millrace/objects/store_check.h"

namespace millrace::objects {
namespace {

constexpr size_t kCheckPagesMax = 100;
constexpr const char* kFirstContent = "first";
constexpr const char* kLastContent = "Written by millrace store check. It may be deleted.\n";

class StoreChecker {
  public:
    StoreChecker(env::ObjectStore& store, const std::string& key) : store_(store), key_(key) {}

    std::vector<CheckStep> run(StoreUse use) {
        using env::ObjectOutcome;
        using env::ObjectRequest;
        const bool tables = use == StoreUse::Tables;
        ObjectRequest create = ObjectRequest::put(key_, kFirstContent);
        create.if_absent = tables;
        const bool created = step("create", true, create);
        std::string content = created ? kFirstContent : "";
        const bool may_exist = created || last_.outcome == ObjectOutcome::Unclear;

        if (tables &&
            step("create only if absent", created, ObjectRequest::put_if_absent(key_, content),
                 ObjectOutcome::Conflict) &&
            last_.ok()) {
            wrong(
                "the store overwrote an object although the request forbade it",
                "Use a store that supports conditional writes. Tables need them. For Google Cloud "
                "Storage, use a gs:// URL.");
        }
        if (tables && step("overwrite", created, ObjectRequest::put(key_, kLastContent))) {
            content = kLastContent;
        }

        // Without the object, "not found" still shows the permission.
        const auto absent = created ? ObjectOutcome::Done : ObjectOutcome::NotFound;
        const bool read = step("read", true, ObjectRequest::get(key_), absent);
        if (read && last_.bytes != content)
            wrong("the store returned other bytes than it was given");
        ObjectRequest part = ObjectRequest::get(key_);
        part.offset = 1;
        part.length = 3;
        if (step("read a range", read && created, part) && last_.bytes != content.substr(1, 3)) {
            wrong("the store returned the wrong range");
        }
        if (step("read the size", read && created, ObjectRequest::head(key_)) &&
            last_.size != content.size()) {
            wrong("the store returned the wrong size");
        }
        if (step("list", true, ObjectRequest::list(key_)) && created && !listed()) {
            wrong("the listing lacks an object that was just written");
        }

        ended_ = ended_ && !may_exist;  // try to leave nothing behind
        const bool removed = step("delete", true, ObjectRequest::remove(key_));
        if (!removed && created) steps_.back().problem += "; the object remains";
        if (step("read a missing object", read && created && removed, ObjectRequest::get(key_),
                 ObjectOutcome::NotFound)) {
            if (last_.ok()) wrong("the store returned an object that was deleted");
        } else if (steps_.back().outcome == ObjectOutcome::Denied) {
            steps_.back().fix =
                "Allow s3:ListBucket. Without it, S3 denies reads of missing objects.";
        }
        return std::move(steps_);
    }

  private:
    /// True if the outcome is Done or `expected`.
    bool step(const char* name, bool possible, const env::ObjectRequest& request,
              env::ObjectOutcome expected = env::ObjectOutcome::Done) {
        CheckStep& step = steps_.emplace_back();
        step.name = name;
        step.skipped = ended_ || !possible;
        if (step.skipped) return false;
        last_ = store_.perform(request);
        if (last_.ok() || last_.outcome == expected) return true;
        step.outcome = last_.outcome;
        step.problem = last_.problem;
        step.fix = last_.fix;
        ended_ = last_.outcome != env::ObjectOutcome::Denied;
        return false;
    }

    void wrong(const char* problem,
               const char* fix = "Use the store directly, without a cache in front of it.") {
        steps_.back().outcome = env::ObjectOutcome::Invalid;
        steps_.back().problem = problem;
        steps_.back().fix = fix;
    }

    bool listed() {
        env::ObjectRequest request = env::ObjectRequest::list(key_);
        for (size_t page = 0; page < kCheckPagesMax && last_.entries.empty(); ++page) {
            if (last_.next_page.empty()) break;
            request.page = last_.next_page;
            last_ = store_.perform(request);
        }
        return !last_.entries.empty() && last_.entries.front().key == key_;
    }

    env::ObjectStore& store_;
    const std::string& key_;
    std::vector<CheckStep> steps_;
    env::ObjectResponse last_;
    bool ended_ = false;  // the store cannot be reached, so further steps would only wait
};

}  // namespace

std::vector<CheckStep> check_store(env::ObjectStore& store, const std::string& key, StoreUse use) {
    return StoreChecker(store, key).run(use);
}

}  // namespace millrace::objects
