// src/worker/main.cc: the program millrace-table, which only millrace starts.
#include <malloc.h>
#include <pthread.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <new>
#include <string_view>

#include "millrace/base/version.h"
#include "millrace/transport/worker_program.h"
#include "millrace/worker_link/frames.h"
#include "worker/schema_server.h"
#include "worker/table_server.h"

namespace {

constexpr int kExitUsage = 2;
constexpr int kTablesNiceness = 10;
constexpr rlim_t kParserBytesMax = rlim_t{512} << 20;
[[maybe_unused]] constexpr size_t kThreadStackBytes = size_t{1} << 20;

/// sched_attr of sched_setattr(2), which Debian 12's C library lacks.
struct SchedulingAttributes {
    uint32_t size = sizeof(SchedulingAttributes);
    uint32_t policy = 0;
    uint64_t flags = 0;
    int32_t nice = 0;
    uint32_t priority = 0;
    uint64_t runtime = 0;
    uint64_t deadline = 0;
    uint64_t period = 0;
};

bool has_link() {
    struct stat link {};
    return ::fstat(millrace::worker_link::kLinkDescriptor, &link) == 0 && S_ISSOCK(link.st_mode);
}

/// A parent that died before this call has closed the link, which also ends the process.
void end_with_parent() {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    // A terminal or a service manager sends these to the parent too, which then ends this process.
    for (const int signal : {SIGINT, SIGTERM, SIGHUP, SIGPIPE})
        std::signal(signal, SIG_IGN);
}

/// When cores run out, the tables fall behind and the broker goes on.
void yield_to_broker() {
    // Not setpriority, which the systemd unit does not allow. Threads inherit the value.
    SchedulingAttributes attributes;
    if (::syscall(SYS_sched_getattr, 0, &attributes, sizeof attributes, 0) == 0) {
        attributes.nice = std::max(attributes.nice, kTablesNiceness);
        ::syscall(SYS_sched_setattr, 0, &attributes, 0);
    }
}

void be_killed_before_broker() {
    if (std::FILE* score = std::fopen("/proc/self/oom_score_adj", "we")) {
        std::fputs("1000", score);
        std::fclose(score);
    }
}

/// The worker shares the broker's control group. When that runs out of memory, Kubernetes kills
/// every process in it, so the worker must end by itself before.
void limit_memory([[maybe_unused]] rlim_t bytes_max) {
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)  // they reserve terabytes
    const char* text = std::getenv(millrace::transport::kWorkerMemoryVariable);
    const rlim_t bytes = text == nullptr ? 0 : std::strtoull(text, nullptr, 10);
    rlimit limit{};
    if (bytes == 0 || ::getrlimit(RLIMIT_DATA, &limit) != 0) return;
    limit.rlim_cur = std::min({limit.rlim_cur, bytes, bytes_max});
    ::setrlimit(RLIMIT_DATA, &limit);
    // Stacks count towards the limit.
    pthread_attr_t threads;
    ::pthread_attr_init(&threads);
    ::pthread_attr_setstacksize(&threads, kThreadStackBytes);
    ::pthread_setattr_default_np(&threads);
    ::pthread_attr_destroy(&threads);
    std::set_new_handler([] { std::_Exit(millrace::transport::kWorkerOutOfMemory); });
#endif
}

/// One heap, which keeps its pages during a turn and which malloc_trim can return whole.
void use_one_heap() {
    ::setenv("ARROW_DEFAULT_MEMORY_POOL", "system", 1);
    ::mallopt(M_ARENA_MAX, 1);
    ::mallopt(M_MMAP_THRESHOLD, 16 << 20);
    ::mallopt(M_TRIM_THRESHOLD, 32 << 20);
}

}  // namespace

int main(int argc, char** argv) {
    using namespace millrace;
    const std::string_view mode = argc == 2 ? argv[1] : "";
    set_build_commit(linked_commit);
    if (mode == "--version") {
        return std::printf("millrace-table %s, commit %s\n", product_version, linked_commit) < 0
                   ? 1
                   : 0;
    }
    if ((mode != worker_link::kTablesMode && mode != worker_link::kSchemasMode) || !has_link()) {
        std::fputs(
            "error: millrace-table is started by millrace, not by hand\n"
            "fix: Set table.url on the brokers, and table.enable=true on a topic.\n",
            stderr);
        return kExitUsage;
    }
    end_with_parent();
    be_killed_before_broker();
    limit_memory(mode == worker_link::kSchemasMode ? kParserBytesMax : RLIM_INFINITY);
    if (mode == worker_link::kSchemasMode) {
        transport::FrameSocket link(worker_link::kLinkDescriptor);
        return worker::serve_schemas(link);
    }
    yield_to_broker();
    use_one_heap();
    // The store gives objects the mode of its directory. A later chmod could clear set-group-ID.
    ::umask(0);
    worker::serve_tables();
}
