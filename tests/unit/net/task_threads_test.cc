// tests/unit/net/task_threads_test.cc: work is done with as many threads as the system gives.
#include "net/task_threads.h"

#include <dlfcn.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>

#include <atomic>
#include <cerrno>
#include <future>
#include <thread>

namespace {
std::atomic<int> refused_threads{0};
}  // namespace

/// Stands before the C library's: what a limit of processes does.
extern "C" int pthread_create(pthread_t* thread, const pthread_attr_t* attributes,
                              void* (*start)(void*), void* argument) noexcept {
    if (refused_threads > 0) {
        refused_threads -= 1;
        return EAGAIN;
    }
    using Create = int (*)(pthread_t*, const pthread_attr_t*, void* (*)(void*), void*);
    // Clang links its sanitizers into the program, so RTLD_NEXT would pass them by.
    static void* const sanitized = ::dlsym(RTLD_DEFAULT, "__interceptor_pthread_create");
    static const Create create =
        reinterpret_cast<Create>(sanitized != nullptr ? sanitized : ::dlsym(RTLD_NEXT, "pthread_create"));
    return create(thread, attributes, start, argument);
}

namespace millrace::net {
namespace {

std::thread::id run_and_wait(TaskThreads& threads) {
    std::promise<std::thread::id> ran;
    std::future<std::thread::id> where = ran.get_future();
    threads.run([&ran] { ran.set_value(std::this_thread::get_id()); });
    return where.get();
}

TEST(TaskThreads, WithoutAThreadTheWorkIsDoneByWhoBringsIt) {
    TaskThreads threads("test", 2);
    refused_threads = 1;
    EXPECT_EQ(run_and_wait(threads), std::this_thread::get_id());
    EXPECT_NE(run_and_wait(threads), std::this_thread::get_id()) << "the next try got one";
}

TEST(TaskThreads, OneThreadDoesTheWorkOfTwo) {
    TaskThreads threads("test", 2);
    std::promise<void> go_on;
    std::promise<std::thread::id> first;
    threads.run([&] {
        go_on.get_future().wait();
        first.set_value(std::this_thread::get_id());
    });
    refused_threads = 1;
    std::promise<std::thread::id> second;
    threads.run([&] { second.set_value(std::this_thread::get_id()); });
    go_on.set_value();
    EXPECT_EQ(first.get_future().get(), second.get_future().get());
}

TEST(TaskThreads, ThoseBehindShardsRunAsBatchAndAreAsNice) {
    if (::sched_getscheduler(0) != SCHED_OTHER) GTEST_SKIP() << "runs under another policy";
    const auto policy_and_nice = [](TaskThreads::Precedence precedence) {
        std::promise<std::pair<int, int>> found;
        TaskThreads threads("test", 1, precedence);
        threads.run([&] { found.set_value({::sched_getscheduler(0), ::getpriority(PRIO_PROCESS, 0)}); });
        return found.get_future().get();
    };
    // On a thread of its own: there is no way back to less nice.
    std::thread([&] {
        ASSERT_EQ(::setpriority(PRIO_PROCESS, 0, 19), 0);
        EXPECT_EQ(policy_and_nice(TaskThreads::Precedence::LikeShards), std::pair(SCHED_OTHER, 19));
        EXPECT_EQ(policy_and_nice(TaskThreads::Precedence::BehindShards), std::pair(SCHED_BATCH, 19));
    }).join();
}

}  // namespace
}  // namespace millrace::net
