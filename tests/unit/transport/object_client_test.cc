// tests/unit/transport/object_client_test.cc: the promises of env/object_store.h.
//
// The suite StoreContract uses a temporary directory, or the store in MILLRACE_TEST_STORE_URL.
// tests/interop/0135_object_stores.py runs it against Azurite and MinIO.
#include "millrace/transport/object_client.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <thread>
#include <vector>

#include "millrace/base/rng.h"
#include "support/fake_object_store.h"

namespace millrace::transport {
namespace {

using env::ObjectOutcome;
using env::ObjectRequest;
using env::ObjectResponse;

class DirectoryStoreTest : public ::testing::Test {
  public:
    void SetUp() override {
        folder = ::testing::TempDir() + "millrace-store-XXXXXX";
        ASSERT_NE(::mkdtemp(folder.data()), nullptr);
        use("file://" + folder);
    }
    void TearDown() override { std::filesystem::remove_all(folder); }

    void use(const std::string& url) {
        store =
            open_object_store(objects::parse_store_url(url).value(), {seconds(60), seconds(60)});
    }
    ObjectResponse done(const ObjectRequest& request) const {
        ObjectResponse response = store->perform(request);
        EXPECT_TRUE(response.ok()) << response.problem;
        return response;
    }
    ObjectOutcome outcome(const ObjectRequest& request) const {
        return store->perform(request).outcome;
    }

    std::string folder;
    std::unique_ptr<env::ObjectStore> store;
};

class StoreContract : public DirectoryStoreTest {
  public:
    void SetUp() override {
        DirectoryStoreTest::SetUp();
        if (const char* url = std::getenv("MILLRACE_TEST_STORE_URL")) use(url);
    }
};

ObjectRequest ranged(const std::string& key, uint64_t offset, std::optional<uint64_t> length) {
    ObjectRequest request = ObjectRequest::get(key);
    request.offset = offset;
    request.length = length;
    return request;
}

std::vector<std::string> all_pages(env::ObjectStore& store, ObjectRequest request) {
    std::vector<std::string> found;
    do {
        const ObjectResponse page = store.perform(request);
        EXPECT_TRUE(page.ok()) << page.problem;
        EXPECT_LE(page.entries.size(), request.page_entries);
        for (const env::ObjectEntry& entry : page.entries)
            found.push_back(entry.key + ":" + std::to_string(entry.size));
        request.page = page.next_page;
    } while (!request.page.empty());
    return found;
}

TEST_F(StoreContract, KeysMayHaveAnyPunctuation) {
    const std::string key = "odd/a b+c&d=e%2F?#<\"é'>";
    const std::string tag = done(ObjectRequest::put(key, "content")).tag;
    const ObjectResponse read = done(ObjectRequest::get(key));
    EXPECT_EQ(read.bytes, "content");
    EXPECT_EQ(read.tag, tag);
    const ObjectResponse listing = done(ObjectRequest::list("odd/a b+c&"));
    ASSERT_EQ(listing.entries.size(), 1U);
    EXPECT_EQ(listing.entries[0].key, key);
    EXPECT_EQ(listing.entries[0].modified.value / 1000, read.modified.value / 1000);
    EXPECT_GT(read.modified.value, 1'700'000'000'000);
    done(ObjectRequest::remove(key));
    done(ObjectRequest::remove(key));
    EXPECT_EQ(outcome(ObjectRequest::get(key)), ObjectOutcome::NotFound);
    EXPECT_EQ(outcome(ObjectRequest::head(key)), ObjectOutcome::NotFound);
}

TEST_F(StoreContract, RangesAreCutAtTheEnd) {
    for (const std::string content : {"0123456789", ""}) {
        const std::string tag = done(ObjectRequest::put("range", content)).tag;
        const ObjectResponse head = done(ObjectRequest::head("range"));
        EXPECT_EQ(head.size, content.size());
        EXPECT_EQ(head.tag, tag);
        EXPECT_EQ(head.bytes, "");
        for (const uint64_t offset : {0U, 4U, 10U, 11U}) {
            for (const std::optional<uint64_t> length :
                 {std::optional<uint64_t>(), {uint64_t{1}}, {uint64_t{20}}, {UINT64_MAX}}) {
                const ObjectResponse read = done(ranged("range", offset, length));
                EXPECT_EQ(read.bytes,
                          content.substr(std::min(offset, content.size()), length.value_or(99)));
                EXPECT_EQ(read.size, content.size());
            }
        }
    }
}

TEST_F(StoreContract, OneOfManyConditionalPutsWins) {
    std::vector<ObjectOutcome> outcomes(8);
    std::vector<std::thread> threads;
    threads.reserve(outcomes.size());
    for (size_t i = 0; i < outcomes.size(); ++i) {
        threads.emplace_back([&, i] {
            outcomes[i] = outcome(ObjectRequest::put_if_absent("race/0.json", std::to_string(i)));
        });
    }
    for (std::thread& thread : threads)
        thread.join();
    EXPECT_EQ(std::count(outcomes.begin(), outcomes.end(), ObjectOutcome::Conflict), 7);
    const ObjectResponse winner = done(ObjectRequest::get("race/0.json"));
    EXPECT_EQ(outcomes.at(std::stoul(winner.bytes)), ObjectOutcome::Done);

    ObjectRequest replace = ObjectRequest::put("race/0.json", "new");
    replace.if_match = winner.tag;
    EXPECT_NE(done(replace).tag, winner.tag);
    replace.bytes = "stale";
    EXPECT_EQ(outcome(replace), ObjectOutcome::Conflict);
    EXPECT_EQ(done(ObjectRequest::get("race/0.json")).bytes, "new");
}

TEST_F(StoreContract, FilesTravelWithoutBeingInMemory) {
    Rng rng(1);
    std::string content(3'000'003, '\0');
    for (char& c : content)
        c = static_cast<char>(rng.next());
    const auto source = make_spool_file(folder).value();
    ASSERT_TRUE(source->write_at(0, ByteView(content)).ok());
    done(ObjectRequest::put_file("large", {source, 2, content.size() - 3}));
    for (const uint64_t offset : {0U, 1'000'000U}) {
        const auto target = make_spool_file(folder).value();
        ObjectRequest request = ranged("large", offset, std::nullopt);
        request.sink = target;
        EXPECT_EQ(done(request).bytes, "");
        const Buffer copy = Buffer::allocate(target->size());
        ASSERT_TRUE(target->read_at(0, {copy.mutable_data(), copy.size()}).ok());
        EXPECT_TRUE(copy.text() == content.substr(2 + offset, content.size() - 3 - offset));
    }
    EXPECT_EQ(outcome(ObjectRequest::put_file("short", {source, 1, content.size()})),
              ObjectOutcome::Unavailable);
    EXPECT_EQ(outcome(ObjectRequest::head("short")), ObjectOutcome::NotFound);
}

TEST_F(StoreContract, ListingsEqualThoseOfTheFake) {
    const std::vector<std::string> keys = {
        "t/_log/0.json", "t/_log/1.json", "t/_log/2.json", "t/a-b",    "t/a.b",       "t/a/b/c",
        "t/a/d",         "t/a0",          "t/part-1",      "t/part-2", "t__errors/x", "t-x/y"};
    support::FakeObjectStore fake;
    fake.faults.short_page = 500;
    for (const std::string& key : keys) {
        done(ObjectRequest::put(key, key));
        fake.apply(ObjectRequest::put(key, key));
    }
    const std::vector<std::string> prefixes = {"t", "t/", "t/a", "t/_log/", "t/part-", "t/no/"};
    Rng rng(2);
    for (int round = 0; round < 40; ++round) {
        ObjectRequest request = ObjectRequest::list(prefixes[rng.below(prefixes.size())]);
        if (rng.chance(1, 2)) request.start_after = keys[rng.below(keys.size())];
        request.shallow = rng.chance(1, 3);
        request.page_entries = static_cast<uint32_t>(rng.between(1, 6));
        EXPECT_EQ(all_pages(*store, request), all_pages(fake, request))
            << request.key << " after " << request.start_after << ", shallow " << request.shallow;
    }
}

TEST_F(StoreContract, WrongKeysAndCancelledRequestsChangeNothing) {
    for (const char* key : {"", "/a", "a/", "a//b", "../a", "a/./b", "a\nb"})
        EXPECT_EQ(outcome(ObjectRequest::put(key, "x")), ObjectOutcome::Invalid) << key;
    EXPECT_EQ(outcome(ObjectRequest::list("../")), ObjectOutcome::Invalid);
    store->cancel();
    EXPECT_EQ(outcome(ObjectRequest::put("late", "x")), ObjectOutcome::Cancelled);
}

TEST_F(DirectoryStoreTest, MissingDirectoryIsNotAnEmptyStore) {
    use("file://" + folder + "/unmounted");
    for (const ObjectRequest& request : {ObjectRequest::get("a"), ObjectRequest::put("a", "x"),
                                         ObjectRequest::list(""), ObjectRequest::remove("a")}) {
        EXPECT_EQ(outcome(request), ObjectOutcome::NoStore);
    }
    EXPECT_TRUE(std::filesystem::is_empty(folder));
}

TEST_F(DirectoryStoreTest, PutsSurviveTheRemovalOfEmptiedFolders) {
    const auto churn = [this](const std::string& key) {
        for (int round = 0; round < 30; ++round) {
            done(ObjectRequest::put_if_absent(key, "x"));
            done(ObjectRequest::remove(key));
        }
    };
    std::thread other(churn, "a/b/one");
    churn("a/b/two");
    other.join();
    churn("a/b/last");
    EXPECT_TRUE(std::filesystem::is_empty(folder));
}

TEST_F(DirectoryStoreTest, FilesOfKilledWritersAreHiddenAndLaterDeleted) {
    const std::string old_file = folder + "/.millrace-put-old";
    const std::string new_file = folder + "/.millrace-put-new";
    std::ofstream(old_file) << "x";
    std::ofstream(new_file) << "x";
    std::filesystem::last_write_time(
        old_file, std::filesystem::last_write_time(old_file) - std::chrono::hours(25));
    EXPECT_TRUE(done(ObjectRequest::list("")).entries.empty());
    EXPECT_FALSE(std::filesystem::exists(old_file));
    EXPECT_TRUE(std::filesystem::exists(new_file));
}

}  // namespace
}  // namespace millrace::transport
