// tools/cli/client/login_user.h: the user in Kafka's client properties, and what its logins need from others.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "cli/client/login.h"
#include "millrace/base/time.h"
#include "millrace/security/sasl.h"

namespace millrace::cli {

/// Reads sasl.* for the mechanism that they name. Throws Failure.
security::SaslClient::Options read_user(const std::map<std::string, std::string>& properties);
/// The same for a login that another process makes.
security::SaslClient::Options read_other_user(const std::map<std::string, std::string>& properties);
/// True for the sasl.* keys that read_user knows.
bool is_user_key(const std::string& key);

/// Where a bearer token is nearly over, the next one is fetched.
void renew_tokens();

/// log_in on a new connection with this descriptor, and for how long.
void log_in_for(int descriptor, const std::string& server,
                const std::function<Buffer(const Buffer& request)>& ask);
/// For log_in: how long the peer serves what it just did; zero: for ever.
void note_login_time(Duration time);
/// Whether the peer would soon end the connection, and a new one is better.
bool login_is_over(int descriptor);

}  // namespace millrace::cli
