// src/app/dev_cluster.cc: directories and processes of a cluster on loopback.
#include "app/dev_cluster.h"

#include <fmt/core.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <filesystem>
#include <iostream>
#include <thread>

#include "app/dev_layout.h"
#include "app/dev_security.h"
#include "app/dev_features.h"
#include "app/dev_signals.h"
#include "app/format.h"
#include "app/pid_file.h"
#include "app/run.h"
#include "cli/text/output.h"
#include "millrace/format/storage_format.h"
#include "millrace/net/posix_disk.h"

namespace millrace::app {

namespace {

using cli::Failure;
namespace fs = std::filesystem;

constexpr std::chrono::seconds kReadyTime{60};
/// An orderly stop of a node takes milliseconds, unless too many others were killed before.
constexpr std::chrono::seconds kStopTime{10};

/// Config and formatted directory of each node; all or nothing, for what is half made would be taken
/// for a smaller cluster the next time.
void create(const std::vector<DevNode>& nodes) {
    std::string voters;
    for (const DevNode& node : nodes) {
        if (node.controller_port == 0) continue;
        voters += fmt::format("{}{}@127.0.0.1:{}:{}", voters.empty() ? "" : ",", node.id,
                              node.controller_port, node.directory_id.to_string());
    }
    Rng rng = system_rng();
    const std::string cluster_id = Uuid::from_random_bits(rng.next(), rng.next()).to_string();
    const auto files = net::make_posix_file_system(nullptr);
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    std::vector<std::string> made;
    std::error_code error;
    try {
        for (const DevNode& node : nodes) {
            if (fs::create_directory(node.directory, error)) made.push_back(node.directory);
            fs::create_directory(node.directory + "/data", error);
            write_secret(node.config_path, node.config);  // it may hold passwords
            format::StorageFormatOptions format = format_options(read_dev_config(node));
            format.cluster_id = cluster_id;
            if (node.controller_port != 0) format.initial_controllers = voters;
            const Status status = format::format_storage(
                *files, WallMs{std::chrono::duration_cast<std::chrono::milliseconds>(now).count()},
                rng, format, [](const std::string&) {});
            if (!status.ok())
                throw Failure{cli::kFailed, status.message(), "Choose another directory with --data DIR."};
        }
    } catch (const Failure&) {
        for (const std::string& directory : made)
            fs::remove_all(directory, error);
        throw;
    }
}

/// What wakes the parent: its end, and `dev start`.
sigset_t supervised_signals() {
    sigset_t set;
    ::sigemptyset(&set);
    for (const int signal : {SIGINT, SIGTERM, SIGUSR1})
        ::sigaddset(&set, signal);
    struct sigaction hangup {};
    ::sigaction(SIGHUP, nullptr, &hangup);
    if (hangup.sa_handler != SIG_IGN) ::sigaddset(&set, SIGHUP);  // a closed terminal, but for nohup
    return set;
}

std::string pid_path(const DevNode& node) { return node.directory + "/pid"; }

/// Leaves the process unreaped: nobody else gets its id while a signal may still be sent there.
bool has_ended(pid_t pid) {
    siginfo_t end{};
    return ::waitid(P_PID, static_cast<id_t>(pid), &end, WEXITED | WNOHANG | WNOWAIT) == 0 &&
           end.si_pid == pid;
}

/// Runs the node in a child process, which writes its id into `ready` when it serves.
void spawn(DevNode& node, int ready) {
    const config::BrokerConfig config = read_dev_config(node);
    const pid_t parent = ::getpid();
    node.pid = ::fork();
    if (node.pid < 0) throw Failure{cli::kFailed, "cannot start a "
                                                  "process for the node", "Raise the process limit (ulimit -u)."};
    if (node.pid > 0) return;
    ::prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (::getppid() != parent) std::_Exit(1);
    const sigset_t signals = supervised_signals();  // blocked here when a node is started again
    ::sigprocmask(SIG_UNBLOCK, &signals, nullptr);
    ::setpgid(0, 0);  // Ctrl-C goes to the parent, who stops the nodes in order
    if (!hold_pid_file(pid_path(node))) {
        std::cerr << "error: cannot write " << pid_path(node)
                  << "\n  fix: Choose another directory with --data DIR.\n";
        std::_Exit(1);
    }
    RunOptions run;
    run.quiet = true;
    run.worker_is_optional = true;
    run.config_path = node.config_path;
    run.on_ready = [ready, id = node.id](const std::vector<int>&) {
        static_cast<void>(::write(ready, &id, sizeof id));
    };
    std::_Exit(run_broker(config, std::move(run)));
}

class Supervisor {
  public:
    explicit Supervisor(std::vector<DevNode>& nodes) : nodes_(nodes) {
        if (::pipe(pipe_) != 0) throw Failure{cli::kFailed, "cannot create a pipe", ""};
        for (DevNode& node : nodes_) spawn(node, pipe_[1]);
        // After the children, who handle these signals themselves.
        const sigset_t set = supervised_signals();
        ::sigprocmask(SIG_BLOCK, &set, nullptr);
        ::close(pipe_[1]);
    }
    ~Supervisor() { ::close(pipe_[0]); }

    /// False when a node ended first, or the time is over.
    bool wait_until_ready() {
        const auto deadline = std::chrono::steady_clock::now() + kReadyTime;
        size_t ready = 0;
        while (ready < nodes_.size() && std::chrono::steady_clock::now() < deadline) {
            pollfd wait{pipe_[0], POLLIN, 0};
            int id = 0;
            if (::poll(&wait, 1, 100) > 0 && ::read(pipe_[0], &id, sizeof id) == sizeof id) ++ready;
            for (const DevNode& node : nodes_) {
                if (has_ended(node.pid)) return false;
            }
        }
        return ready == nodes_.size();
    }
    void wait_for_stop() {
        const sigset_t set = supervised_signals();
        for (int signal = 0; ::sigwait(&set, &signal) == 0;) {
            if (signal != SIGUSR1) return;
            for (DevNode& node : nodes_)
                start_again(node);
        }
    }
    /// Brokers first, all at once: they hand their partitions over while controllers live; then the
    /// controllers one by one. The last one finds that nobody is left to hand over to.
    void stop() {
        for (const DevNode& node : nodes_) {
            ::kill(node.pid, SIGCONT);
            if (node.controller_port == 0) ::kill(node.pid, SIGTERM);
        }
        for (const DevNode& node : nodes_) {
            if (node.controller_port == 0) reap(node.pid);
        }
        for (size_t i = nodes_.size(); i-- > 0;) {
            if (nodes_[i].controller_port == 0) continue;
            ::kill(nodes_[i].pid, SIGTERM);
            reap(nodes_[i].pid);
        }
        std::error_code ignored;
        for (const DevNode& node : nodes_)
            fs::remove(pid_path(node), ignored);
    }

  private:
    /// A node that `dev start` asks for: a paused one goes on, one that ended begins again.
    static void start_again(DevNode& node) {
        std::error_code error;
        if (!fs::remove(node.directory + "/start", error)) return;
        // At its very beginning and end a process lives without its pid file.
        while (!has_ended(node.pid)) {
            if (pid_file_holder(pid_path(node)) == node.pid) {
                ::kill(node.pid, SIGCONT);
                return;
            }
            std::this_thread::sleep_for(std::chrono::milliseconds(1));
        }
        ::waitpid(node.pid, nullptr, 0);
        spawn(node, -1);
    }
    static void reap(pid_t pid) {
        const auto deadline = std::chrono::steady_clock::now() + kStopTime;
        while (::waitpid(pid, nullptr, WNOHANG) == 0) {
            if (std::chrono::steady_clock::now() > deadline) ::kill(pid, SIGKILL);
            std::this_thread::sleep_for(std::chrono::milliseconds(10));
        }
    }

    std::vector<DevNode>& nodes_;
    int pipe_[2] = {-1, -1};
};

/// `data` is the --data that commands need, or empty.
void print_ready(const std::vector<DevNode>& nodes, const std::string& data, const DevClientConfigs& clients,
                 double seconds) {
    std::cout << fmt::format("ready in {:.2f} s\n\n  Bootstrap   ", seconds);
    for (size_t i = 0; i < nodes.size() && i < 3; ++i) {
        std::cout << (i == 0 ? "" : ",") << nodes[i].host << ':' << nodes[i].port;
    }
    std::cout << "\n\n";
    for (const DevNode& node : nodes) {
        std::cout << fmt::format("  {}  {}:{}  {}\n", node.id, node.host, node.port, node.rack);
    }
    const std::string admin = read_dev_config(nodes.front()).text("admin.listeners");
    if (admin != "none") {
        // The first three stand in different domains: one of them outlives any `kill-rack`.
        std::cout << fmt::format("\n  Console     {}/\n", admin);
        for (size_t i = 1; i < nodes.size() && i < 3; ++i) {
            std::cout << fmt::format("              {}/ (on node {}; use it if node {} is down)\n",
                                     read_dev_config(nodes[i]).text("admin.listeners"), nodes[i].id, nodes.front().id);
        }
        std::cout << fmt::format("  Metrics     {}/metrics (each node has its own)\n", admin);
    }
    std::cout << describe_dev_features(read_dev_config(nodes.front()));
    if (!clients.admin.empty()) std::cout << describe_client_configs(clients);
    const std::string login = clients.admin.empty() ? "" : " --command-config " + clients.admin;
    std::cout << fmt::format(
                     "\n"
                     "  try:   millrace topic create orders -p 12 -r {} -b {}:{}{}\n"
                     "         millrace dev kill {}{}\n"
                     "         (also: pause, resume, start, kill-rack)\n"
                     "Ctrl-C stops the cluster.\n",
                     std::min<size_t>(nodes.size(), kDevReplicasMax), nodes.front().host,
                     nodes.front().port, login, nodes.back().id,
                     data.empty() ? "" : " --data " + data)
              << std::flush;
}

void print_ready_json(const std::vector<DevNode>& nodes) {
    cli::Json items = cli::Json::array();
    for (const DevNode& node : nodes) {
        items.push_back({{"nodeId", node.id},
                         {"port", node.port},
                         {"rack", node.rack.empty() ? cli::Json(nullptr) : cli::Json(node.rack)},
                         {"data", node.directory}});
    }
    cli::print_items("DevReady", std::move(items));
    std::cout.flush();
}

}  // namespace

int run_dev_cluster(const DevClusterOptions& options) {
    const auto started = std::chrono::steady_clock::now();
    // First of all: `dev kill` and `dev start` go by the files that a second run would write over.
    const auto lock = net::make_posix_file_system(nullptr)->lock(options.data + "/.lock");
    if (lock.status().errc() == Errc::Busy) {
        throw Failure{cli::kFailed, options.data + " is in use by a running dev cluster",
                      "Stop that cluster with Ctrl-C, or choose another directory with --data DIR."};
    }
    std::vector<DevNode> nodes = read_dev_nodes(options.data);
    if (nodes.empty()) {
        nodes = lay_out_dev_nodes(options);
        create(nodes);
        make_dev_store_folders(read_dev_config(nodes.front()), options.data);
    } else {
        check_dev_nodes(nodes, options);
        // Its certificate is made anew, or it would end one day.
        if (is_dev_secure(options.data)) make_dev_security(options.data, nodes.front().host);
    }
    if (!options.json) {
        std::cout << fmt::format("starting {}{} … ",
                                 cli::counted(static_cast<int64_t>(nodes.size()), "broker"),
                                 options.racks.empty() ? "" : " in " + options.racks + " racks")
                  << std::flush;
    }
    // Before the pid file is held: whoever holds one loses it by looking.
    const bool alone = running_dev_clusters().empty();
    Supervisor supervisor(nodes);
    // Not before signals are blocked: `dev start` sends SIGUSR1 to whoever holds this file.
    if (!hold_pid_file(options.data + "/pid"))
        throw Failure{cli::kFailed, "cannot write to " + options.data, "Choose another directory with --data DIR."};
    note_dev_cluster(options.data);
    const bool ready = supervisor.wait_until_ready();
    if (ready) {
        const std::chrono::duration<double> taken = std::chrono::steady_clock::now() - started;
        const std::string needed = alone ? "" : fs::absolute(options.data).string();
        options.json ? print_ready_json(nodes) : print_ready(nodes, needed, dev_client_configs(options.data), taken.count());
        supervisor.wait_for_stop();
    }
    supervisor.stop();
    std::error_code ignored;
    fs::remove(options.data + "/pid", ignored);
    if (!ready) {
        throw Failure{cli::kFailed, "at least one node did not start", "See the log lines above for the cause."};
    }
    return 0;
}

}  // namespace millrace::app
