// src/admin/catalog/catalog_reads.h: the catalog's requests that read the store of the tables.
//
// On the control shard. The store's threads read, and another thread checks a metadata file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "admin/asker.h"
#include "admin/catalog/catalog_routes.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/log.h"
#include "millrace/env/async_objects.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"

namespace millrace::admin {

inline constexpr LogChannel kCatalogLog{"catalog"};

class CatalogReads {
  public:
    /// Requests that read the store. Each holds at most one metadata file and its response.
    static constexpr size_t kOpenRequestsMax = 16;
    /// Further requests get 503.
    static constexpr size_t kWaitingRequestsMax = 1024;
    /// From the arrival of a request to its 503.
    static constexpr Duration kWaitMax = seconds(30);
    /// The store requests that one listing has in flight.
    static constexpr size_t kListingReadsMax = 8;
    static constexpr size_t kMetadataBytesMax = size_t{8} << 20;
    /// Counted from the start of a read.
    static constexpr Duration kCacheTime = seconds(1);
    static constexpr size_t kCacheBytesMax = size_t{16} << 20;

    /// Called when a listing starts, so that a waiting one holds no names.
    using Names = MoveFunction<std::vector<std::string>()>;

    /// Whether the client may load a table of that writer. Otherwise the table does not exist.
    using MayLoad = std::function<bool(const TableWriter&)>;

    /// The own store of `objects` is that of table.url. All arguments outlive this object.
    CatalogReads(env::AsyncObjects& objects, env::Clock& clock, env::Timers& timers)
        : objects_(objects), store_(objects.open_own()), clock_(clock), timers_(timers) {}
    CatalogReads(const CatalogReads&) = delete;
    CatalogReads& operator=(const CatalogReads&) = delete;

    /// These may respond before they return. A table counts once it has a version hint.
    void list(Names names, Reply<HttpResponse> reply);
    void check(const std::string& table, Reply<HttpResponse> reply);
    void load(const std::string& table, MayLoad may_load, Reply<HttpResponse> reply);
    /// Gives 503 to every request. Only the destructor may follow.
    void stop();

  private:
    struct Job {
        explicit Job(Reply<HttpResponse> reply) : asker(std::in_place, std::move(reply)) {}

        std::optional<Asker> asker;  // until the response
        env::Timer deadline;
        std::string table;                // empty for a listing
        Names names;                      // empty for a load
        MayLoad may_load;                 // only for a load
        std::vector<std::string> tables;  // a name is cleared when the store lacks the table
        size_t next = 0;                  // of `tables`
        size_t reads = 0;                 // in flight
    };
    using JobPtr = std::shared_ptr<Job>;

    struct Cached {
        Instant until;
        bool exists = false;
        std::string loaded{};  // the body of a load, or empty
        TableWriter writer{};
    };

    void admit(const JobPtr& job);
    void start_waiting();
    void respond(Job& job, HttpResponse response);
    /// Frees the job's place. REQUIRES: it has no read in flight.
    void finish(const JobPtr& job, HttpResponse response);

    void check_tables(const JobPtr& job);
    void read_hint(const JobPtr& job);
    void read_metadata(const JobPtr& job, const std::string& key, Instant began);
    HttpResponse store_failure(const env::ObjectResponse& response);

    const Cached* cached(const std::string& table) const;
    std::optional<HttpResponse> cached_load(const std::string& table,
                                            const MayLoad& may_load) const;
    void remember(const std::string& table, Cached entry);

    env::AsyncObjects& objects_;
    std::unique_ptr<env::AsyncObjectStore> store_;
    env::Clock& clock_;
    env::Timers& timers_;
    std::deque<JobPtr> waiting_;
    /// A job stays after its deadline until its reads end, so a store that hangs gets no more.
    std::vector<JobPtr> open_;
    bool is_starting_ = false;
    std::map<std::string, Cached> cache_;
    size_t cache_bytes_ = 0;  // all that was added since the cache was emptied
    env::Timer cache_timer_;
    std::optional<Instant> warned_;
    Lifetime alive_;
};

}  // namespace millrace::admin
