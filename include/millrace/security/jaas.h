// include/millrace/security/jaas.h: the text of sasl.jaas.config, as people write it for Java.
//
// `module flag key="value" ... ;` with exactly one entry (org.apache.kafka.common.security.JaasConfig,
// which reads with java.io.StreamTokenizer). The module's class is a switch here: the names that
// Apache Kafka ships are known, all others are refused. Faults name a place and never quote the text:
// after a stray quote, the name of an option can be a part of a password.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/security/sasl.h"

namespace millrace::security {

enum class LoginModule : uint8_t { Plain, Scram, OauthBearer, Kerberos };
const char* login_module_class(LoginModule module);
LoginModule login_module_of(Mechanism mechanism);

struct JaasEntry {
    LoginModule module = LoginModule::Plain;
    std::map<std::string, std::string, std::less<>> options;  // the last of equal keys
    /// Empty when there is no such option.
    std::string_view option(std::string_view key) const;
};

/// InvalidInput says what is wrong with the text.
Result<JaasEntry> parse_jaas(std::string_view text);

/// The text that parse_jaas reads as this entry.
std::string jaas_text(const JaasEntry& entry);

/// `name { entry; entry; };` in a JAAS file.
struct JaasSection {
    std::vector<JaasEntry> entries;
    /// Where the first entry with a login module that is not built in begins; 0 without one. Such an
    /// entry is a fault only in a section that is used.
    int other_module_line = 0;

    /// The entries of the mechanism's module as one; of equal options the first counts. As in Java,
    /// PLAIN and SCRAM log in with each other's username and password when they have none.
    Result<JaasEntry> entry_for(Mechanism mechanism) const;
};

/// The sections of a file of java.security.auth.login.config, by name.
Result<std::map<std::string, JaasSection>> parse_jaas_file(std::string_view text);

/// PLAIN's users: the options user_<name>="<password>".
std::map<std::string, std::string, std::less<>> plain_users(const JaasEntry& entry);

}  // namespace millrace::security
