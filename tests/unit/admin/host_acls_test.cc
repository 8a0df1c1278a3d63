// tests/unit/admin/host_acls_test.cc: when a command would have more permissions than its client.
#include "admin/host_acls.h"

#include <gtest/gtest.h>

#include <memory>

#include "admin/viewer.h"

namespace millrace::admin {
namespace {

using security::Operation;

class HostAclsTest : public testing::Test {
  protected:
    /// A name that ends in '-' is a prefix.
    void add(bool allows, Operation operation, const std::string& topic, const std::string& host,
             const std::string& principal = "User:alice") {
        metadata::AclImage acl;
        acl.resource_type = static_cast<int8_t>(security::ResourceType::Topic);
        acl.resource_name = topic;
        acl.pattern_type = topic.ends_with('-') ? int8_t{4} : int8_t{3};
        acl.principal = principal;
        acl.host = host;
        acl.operation = static_cast<int8_t>(operation);
        acl.permission = allows ? int8_t{3} : int8_t{2};
        image_.acls.set(Uuid{1, ++acl_count_}, std::make_shared<const metadata::AclImage>(acl));
    }
    bool is_served(const char* address, const char* principal = "User:alice") const {
        return !permission_gained(*config_, image_, principal, address, [this] { return own_; });
    }

    Result<config::BrokerConfig> config_ = config::make_broker_config(
        {{"process.roles", "broker,controller"},
         {"node.id", "1"},
         {"controller.listener.names", "CONTROLLER"},
         {"controller.quorum.bootstrap.servers", "127.0.0.1:9093"},
         {"listeners", "PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9093"},
         {"advertised.listeners", "PLAINTEXT://192.0.2.1:9092"},
         {"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
         {"super.users", "User:admin"},
         {"log.dirs", "/tmp/nowhere"}});
    metadata::Image image_;
    uint64_t acl_count_ = 0;
    std::optional<std::vector<std::string>> own_{{"127.0.0.1", "10.0.0.1"}};
};

TEST_F(HostAclsTest, ADenyAtTheClientsAddressIsNotBypassed) {
    add(true, Operation::Read, "pay-", "*");
    add(false, Operation::All, "pay-roll", "10.9.0.0/16", "User:*");
    EXPECT_FALSE(is_served("10.9.1.1"));
    EXPECT_TRUE(is_served("10.8.1.1"));
    EXPECT_TRUE(is_served("10.9.1.1", "User:bob")) << "bob may not read it anywhere";
    EXPECT_TRUE(is_served("10.9.1.1", "User:admin"));
}

TEST_F(HostAclsTest, AnAllowAtTheNodesAddressIsNotBorrowed) {
    add(true, Operation::Write, "*", "10.0.0.0/24");
    EXPECT_TRUE(is_served("10.0.0.7"));
    EXPECT_FALSE(is_served("10.9.1.1"));
    add(true, Operation::Write, "orders", "10.9.1.1");
    EXPECT_FALSE(is_served("10.9.1.1")) << "the other topics";
    add(true, Operation::All, "*", "10.9.1.1");
    EXPECT_TRUE(is_served("10.9.1.1"));
    add(true, Operation::Read, "orders", "192.0.2.1");
    EXPECT_FALSE(is_served("10.0.0.7")) << "the advertised address is the node's too";
}

TEST_F(HostAclsTest, AnAllowForAThirdHostMattersOnlyIfTheNodesAddressesAreUnknown) {
    add(true, Operation::Read, "orders", "10.5.5.5");
    EXPECT_TRUE(is_served("10.9.1.1"));
    own_.reset();
    EXPECT_FALSE(is_served("10.9.1.1"));
    EXPECT_TRUE(is_served("10.5.5.5"));
}

TEST_F(HostAclsTest, TheNodesOwnPagesUseTheClientsAddress) {
    add(true, Operation::Describe, "orders", "10.9.1.1");
    EXPECT_TRUE(Viewer(*config_, image_, "User:alice", "10.9.1.1").sees_topic("orders"));
    EXPECT_FALSE(Viewer(*config_, image_, "User:alice", "127.0.0.1").sees_topic("orders"));
}

}  // namespace
}  // namespace millrace::admin
