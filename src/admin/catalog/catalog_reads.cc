// src/admin/catalog/catalog_reads.cc: the queue, the two reads of a load, and the cache.
#include "admin/catalog/catalog_reads.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "admin/api_json.h"
#include "admin/catalog/catalog_routes.h"
#include "millrace/base/log.h"
#include "millrace/base/text.h"

namespace millrace::admin {
namespace {

/// A version has at most 19 digits, and another writer may add white space.
constexpr uint64_t kHintBytesMax = 32;
/// What the map needs for an entry, beside its texts.
constexpr size_t kCacheEntryBytes = 128;
constexpr Duration kStoreWarningPause = seconds(60);

std::string iceberg_file(std::string_view table, std::string_view name) {
    return fmt::format("{}/_iceberg/metadata/{}", table, name);
}

std::string version_hint_of(std::string_view table) {
    return iceberg_file(table, "version-hint.text");
}

env::ObjectRequest get_at_most(std::string key, uint64_t bytes) {
    env::ObjectRequest request = env::ObjectRequest::get(std::move(key));
    request.length = bytes;
    return request;
}

HttpResponse unusable_file(std::string_view key, std::string_view fault) {
    return catalog_error(500, fmt::format("The file {} {}.", key, fault));
}

}  // namespace

void CatalogReads::list(Names names, Reply<HttpResponse> reply) {
    const auto job = std::make_shared<Job>(std::move(reply));
    job->names = std::move(names);
    admit(job);
}

void CatalogReads::check(const std::string& table, Reply<HttpResponse> reply) {
    const auto job = std::make_shared<Job>(std::move(reply));
    job->table = table;
    job->names = [table] { return std::vector{table}; };
    admit(job);
}

void CatalogReads::load(const std::string& table, MayLoad may_load, Reply<HttpResponse> reply) {
    if (auto known = cached_load(table, may_load)) return reply.send(*std::move(known));
    const auto job = std::make_shared<Job>(std::move(reply));
    job->may_load = std::move(may_load);
    job->table = table;
    admit(job);
}

void CatalogReads::stop() {
    waiting_.insert(waiting_.end(), open_.begin(), open_.end());
    for (const JobPtr& job : std::exchange(waiting_, {}))
        respond(*job, catalog_error(503, "The node is stopping."));
}

void CatalogReads::admit(const JobPtr& job) {
    if (waiting_.size() >= kWaitingRequestsMax) {
        return respond(*job, catalog_error(503, "The catalog has too many open requests."));
    }
    job->deadline.arm(timers_, clock_.now() + kWaitMax, [this, weak = std::weak_ptr(job)] {
        const JobPtr late = weak.lock();
        std::erase(waiting_, late);
        respond(*late, catalog_error(503, "The store of the tables did not respond in time."));
    });
    waiting_.push_back(job);
    start_waiting();
}

void CatalogReads::start_waiting() {
    if (std::exchange(is_starting_, true)) return;  // the cache finishes a job inside its start
    while (open_.size() < kOpenRequestsMax && !waiting_.empty()) {
        const JobPtr job = std::move(waiting_.front());
        waiting_.pop_front();
        open_.push_back(job);
        if (job->names) {
            job->tables = job->names();
            check_tables(job);
        } else {
            read_hint(job);
        }
    }
    is_starting_ = false;
}

void CatalogReads::respond(Job& job, HttpResponse response) {
    job.deadline.cancel();
    if (!job.asker) return;
    Reply<HttpResponse> reply = job.asker->take();
    job.asker.reset();
    reply.send(std::move(response));
}

void CatalogReads::finish(const JobPtr& job, HttpResponse response) {
    std::erase(open_, job);
    respond(*job, std::move(response));
    start_waiting();
}

void CatalogReads::check_tables(const JobPtr& job) {
    while (job->asker && job->reads < kListingReadsMax && job->next < job->tables.size()) {
        const size_t index = job->next++;
        if (const Cached* known = cached(job->tables[index])) {
            if (!known->exists) job->tables[index].clear();
            continue;
        }
        auto done = [this, job, index, until = clock_.now() + kCacheTime](
                        const env::ObjectResponse& response, const Buffer&) {
            --job->reads;
            std::string& table = job->tables[index];
            if (response.ok() || response.outcome == env::ObjectOutcome::NotFound) {
                remember(table, {until, response.ok()});
                if (!response.ok()) table.clear();
            } else {
                respond(*job, store_failure(response));
            }
            check_tables(job);
        };
        ++job->reads;
        store_->submit(env::ObjectRequest::head(version_hint_of(job->tables[index])),
                       std::move(done));
    }
    if (job->reads > 0) return;
    std::erase(job->tables, "");
    if (job->table.empty()) {
        return finish(job, {200, "application/json", table_list_json(job->tables)});
    }
    finish(job, job->tables.empty() ? no_such_table(job->table) : HttpResponse{204});
}

void CatalogReads::read_hint(const JobPtr& job) {
    if (auto known = cached_load(job->table, job->may_load)) return finish(job, *std::move(known));
    auto done = [this, job, began = clock_.now()](const env::ObjectResponse& response,
                                                  const Buffer& data) {
        if (response.outcome == env::ObjectOutcome::NotFound) {
            remember(job->table, {began + kCacheTime, false});
            return finish(job, no_such_table(job->table));
        }
        if (!response.ok()) return finish(job, store_failure(response));
        const std::string_view version = trimmed(data.text());
        if (response.size > kHintBytesMax || version.empty() ||
            !std::ranges::all_of(version, is_digit)) {
            return finish(job, unusable_file(version_hint_of(job->table), "holds no number"));
        }
        read_metadata(job, iceberg_file(job->table, fmt::format("v{}.metadata.json", version)),
                      began);
    };
    store_->submit(get_at_most(version_hint_of(job->table), kHintBytesMax), std::move(done));
}

void CatalogReads::read_metadata(const JobPtr& job, const std::string& key, Instant began) {
    auto done = [this, job, key, began](const env::ObjectResponse& response, Buffer data) {
        if (!response.ok()) return finish(job, store_failure(response));
        if (response.size > kMetadataBytesMax) {
            const std::string fault = fmt::format("has more than {} MiB", kMetadataBytesMax >> 20);
            return finish(job, unusable_file(key, fault));
        }
        const auto read = std::make_shared<Cached>(Cached{began + kCacheTime, true});
        auto work = [read, file = std::move(data), location = store_->location(key)] {
            if (!is_json_object(file.text())) return;
            read->writer = table_writer_in(file.text());
            read->loaded = read->writer.topic.empty()
                               ? loaded_table_json(location, file.text())
                               : loaded_table_json(location, with_table_location(file.text()));
        };
        objects_.compute(false, std::move(work), [this, alive = alive_.watch(), job, key, read] {
            if (!alive) return;
            if (read->loaded.empty())
                return finish(job, unusable_file(key, "is not a JSON object"));
            remember(job->table, *read);
            if (!job->may_load(read->writer)) return finish(job, no_such_table(job->table));
            finish(job, {200, "application/json", std::move(read->loaded)});
        });
    };
    store_->submit(get_at_most(key, kMetadataBytesMax), std::move(done));
}

/// The cause names the store and its credentials' source, so only the log has it.
HttpResponse CatalogReads::store_failure(const env::ObjectResponse& response) {
    if (!warned_ || clock_.now() - *warned_ >= kStoreWarningPause) {
        warned_ = clock_.now();
        log_warn(kCatalogLog, "cannot read the store of the tables: {}{}{}", response.problem,
                 response.fix.empty() ? "" : "; ", response.fix);
    }
    return catalog_error(503, "The broker cannot read the store of the tables. See its log.");
}

const CatalogReads::Cached* CatalogReads::cached(const std::string& table) const {
    const auto found = cache_.find(table);
    return found != cache_.end() && clock_.now() < found->second.until ? &found->second : nullptr;
}

std::optional<HttpResponse> CatalogReads::cached_load(const std::string& table,
                                                      const MayLoad& may_load) const {
    const Cached* known = cached(table);
    if (known == nullptr) return std::nullopt;
    if (!known->exists) return no_such_table(table);
    if (known->loaded.empty()) return std::nullopt;
    if (!may_load(known->writer)) return no_such_table(table);
    return HttpResponse{200, "application/json", known->loaded};
}

void CatalogReads::remember(const std::string& table, Cached entry) {
    // Reads end in any order. A later one stays, so that a table does not go back.
    const Cached* known = cached(table);
    if (known != nullptr && known->until > entry.until) return;
    const size_t bytes = kCacheEntryBytes + table.size() + entry.loaded.size();
    if (cache_bytes_ + bytes > kCacheBytesMax) {
        cache_.erase(table);
        return;
    }
    cache_bytes_ += bytes;
    cache_.insert_or_assign(table, std::move(entry));
    cache_timer_.arm_if_earlier(timers_, clock_.now() + kCacheTime, [this] {
        cache_.clear();
        cache_bytes_ = 0;
    });
}

}  // namespace millrace::admin
