// tests/unit/broker/schema_uses_test.cc: what a shard asks the registry, and what it remembers.
#include "millrace/broker/schema_uses.h"

#include <gtest/gtest.h>

namespace millrace::broker {
namespace {

class SchemaUsesTest : public testing::Test {
  protected:
    /// Nothing while the caller has to wait.
    std::optional<ErrorCode> find(int32_t id) {
        const auto* verdict = uses.find(now, {"t-value", id, {}}, [] {});
        return verdict == nullptr ? std::nullopt : std::optional(verdict->error);
    }
    size_t answer(ErrorCode error) { return uses.on_verdict(now, {error, {}}).size(); }

    Instant now = Instant{} + seconds(1);
    std::vector<int32_t> asked;
    SchemaUses uses{
        [this](const SchemaUse& use) { asked.push_back(SchemaUse::of_text(use.text()).id); }};
};

TEST_F(SchemaUsesTest, AsksOneQuestionAtATimeAndRemembersRefusalsBriefly) {
    EXPECT_FALSE(find(1) || find(1) || find(2));
    EXPECT_EQ(asked, std::vector{1});
    EXPECT_EQ(answer(ErrorCode::None), 2U);
    EXPECT_EQ(answer(ErrorCode::InvalidRecord), 1U);
    EXPECT_EQ(find(2), ErrorCode::InvalidRecord);
    now = now + SchemaUses::kRefusedTime;
    EXPECT_EQ(find(1), ErrorCode::None);
    EXPECT_FALSE(find(2));
    EXPECT_EQ(asked, (std::vector{1, 2, 2}));
}

TEST_F(SchemaUsesTest, AKnownIdPassesUntilTheRegistryDeniesIt) {
    find(1);
    answer(ErrorCode::None);
    now = now + SchemaUses::kRegisteredTime;
    EXPECT_EQ(find(1), ErrorCode::None);
    EXPECT_FALSE(find(2));
    EXPECT_EQ(answer(ErrorCode::NetworkException), 1U);
    EXPECT_EQ(find(1), ErrorCode::None);
    EXPECT_EQ(find(2), ErrorCode::NetworkException);
    now = now + SchemaUses::kRegisteredTime;
    find(1);
    answer(ErrorCode::InvalidRecord);
    EXPECT_EQ(find(1), ErrorCode::InvalidRecord);
}

TEST_F(SchemaUsesTest, MadeUpIdsDisplaceNoRegisteredOne) {
    for (int32_t id = 1; id < 3 * static_cast<int32_t>(SchemaUses::kEntriesMax); ++id) {
        find(id);
        answer(id == 1 ? ErrorCode::None : ErrorCode::InvalidRecord);
    }
    EXPECT_EQ(find(1), ErrorCode::None);
    EXPECT_FALSE(find(2));
}

}  // namespace
}  // namespace millrace::broker
