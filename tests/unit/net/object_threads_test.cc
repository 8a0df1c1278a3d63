// tests/unit/net/object_threads_test.cc: the promises of env/async_objects.h, on a directory.
#include "millrace/net/object_threads.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "millrace/net/runtime.h"
#include "millrace/transport/object_client.h"

namespace millrace::net {
namespace {

class ObjectThreadsTest : public ::testing::Test {
  public:
    void SetUp() override {
        folder = ::testing::TempDir() + "millrace-objects-XXXXXX";
        ASSERT_NE(::mkdtemp(folder.data()), nullptr);
        objects::StoreSettings settings;
        settings.url = objects::parse_store_url("file://" + folder).value();
        settings.url.prefix = "p/q-";
        threads = make_object_threads(runtime, settings, nullptr, 2);
        store = threads->open_own();
    }
    void TearDown() override {
        store.reset();
        threads.reset();
        std::filesystem::remove_all(folder);
    }

    env::ObjectRequest put_of_file(const std::string& key, const std::string& content) const {
        const auto file = transport::make_spool_file(folder).value();
        EXPECT_TRUE(file->write_at(0, ByteView("-" + content)).ok());
        return env::ObjectRequest::put_file(key, {file, 1, content.size()});
    }

    std::string folder;
    Runtime runtime{{}};
    std::unique_ptr<env::AsyncObjects> threads;
    std::unique_ptr<env::AsyncObjectStore> store;
};

TEST_F(ObjectThreadsTest, KeysAreRelativeToThePrefix) {
    const std::string content = std::string(size_t{5} << 20, 'x') + "end";
    env::ObjectRequest range = env::ObjectRequest::get("q-t/a");
    range.offset = content.size() - 4;
    range.length = 100;
    const auto listed = [&](const env::ObjectResponse& response, const Buffer&) {
        EXPECT_TRUE(response.entries.size() == 1 && response.entries[0].key == "t/a");
        runtime.stop();
    };
    const auto read = [&](const env::ObjectResponse& response, const Buffer& data) {
        EXPECT_EQ(data.text(), "xend") << response.problem;
        store->submit(env::ObjectRequest::list("t"), listed);
    };
    store->submit(put_of_file("t/a", content), [&](const env::ObjectResponse& put, const Buffer&) {
        EXPECT_TRUE(put.ok()) << put.problem;
        store->submit(range, {"p/", std::nullopt}, read);
    });
    runtime.run({});
    EXPECT_EQ(std::filesystem::file_size(folder + "/p/q-t/a"), content.size());
    EXPECT_EQ(threads->request_counts().size(), 3U);
}

TEST_F(ObjectThreadsTest, SlowUploadsDelayNoReadAndCanBeCancelled) {
    constexpr int kUploads = 70;  // more than there are threads
    threads->limit_uploads(1);
    std::vector<env::ObjectTicket> tickets;
    tickets.reserve(kUploads);
    int cancelled = 0;
    for (int i = 0; i < kUploads; ++i) {
        tickets.push_back(store->submit(put_of_file("a", std::string(10'000, 'x')),
                                        [&](const env::ObjectResponse& response, const Buffer&) {
                                            EXPECT_EQ(response.outcome,
                                                      env::ObjectOutcome::Cancelled);
                                            if (++cancelled == kUploads) runtime.stop();
                                        }));
    }
    store->submit(env::ObjectRequest::get("a"), [&](const env::ObjectResponse& got, const Buffer&) {
        EXPECT_EQ(got.outcome, env::ObjectOutcome::NotFound);
        for (int twice = 0; twice < 2 * kUploads; ++twice)
            store->cancel(tickets[static_cast<size_t>(twice / 2)]);
        EXPECT_EQ(cancelled, 0);
    });
    runtime.run({});
    EXPECT_TRUE(!std::filesystem::exists(folder + "/p") ||
                std::filesystem::is_empty(folder + "/p"));
}

TEST_F(ObjectThreadsTest, AStoreThatIsGoneCallsNothingBack) {
    threads->limit_uploads(1);
    const auto never = [](const env::ObjectResponse&, const Buffer&) { ADD_FAILURE(); };
    store->submit(put_of_file("a", std::string(10'000, 'x')), never);
    store->submit(env::ObjectRequest::get("a"), never);
    store.reset();
    threads.reset();  // waits for the threads, which have then posted their responses
    runtime.run([&](ShardId) { runtime.stop(); });
    EXPECT_FALSE(std::filesystem::exists(folder + "/p/q-a"));
}

}  // namespace
}  // namespace millrace::net
