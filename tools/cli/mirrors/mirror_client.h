// tools/cli/mirrors/mirror_client.h: the calls of the mirror service, repeated until the time
// limit.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cli/client/client.h"
#include "cli/text/output.h"

namespace millrace::cli {

/// The limit of commands that change a mirror, unless --timeout was typed.
inline constexpr int kMirrorTimeoutMs = 60'000;

class MirrorClient {
  public:
    explicit MirrorClient(Client& client) : client_(client) {}

    /// Nothing if the broker does not support mirrors.
    std::optional<Json> try_list();
    /// Goes to the broker that does the periodic work. Throws Failure.
    Json call(const std::string& name, Json body);
    /// An item of `mirror status`. Each of its topics has its "detail".
    Json status(const std::string& mirror, bool asks_source);

    /// Calls `obstacle` until it returns nothing. At the time limit, throws what it returned last.
    void wait(const std::function<std::optional<Failure>()>& obstacle);
    /// The simulator has a client with virtual time.
    static TimePoint now() { return std::chrono::steady_clock::now(); }
    /// Starts the time limit again, as after a question to the user.
    void renew(int timeout_ms) { client_.renew(timeout_ms); }

  private:
    Json call_once(const std::string& name, const Json& body);

    Client& client_;
    std::optional<int32_t> coordinator_;
    bool has_stored_ = false;  // a broker that does not know the mirror only lags
};

/// Runs `work` with the long time limit.
void with_mirror_client(const Context& context, const std::function<void(MirrorClient&)>& work);
int mirror_timeout_ms(const Context& context);

/// The status without the details.
Json shown_status(Json status);
std::string mirror_status_text(const Json& status);
/// In the output format. `text` is for people.
void print_mirror(const Context& context, const Json& status, const std::string& text);

}  // namespace millrace::cli
