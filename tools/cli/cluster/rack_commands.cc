// tools/cli/cluster/rack_commands.cc: `rack list`, `rack set` and `rack import`.
//
// A broker's rack is what its own config file says when it starts; nothing in the cluster can
// change it. So set and import edit that file, on the broker's machine.
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <sstream>

#include "cli/cluster/broker_status.h"
#include "cli/cluster/cluster_state.h"
#include "cli/cluster/rack_file.h"
#include "cli/text/output.h"
#include "cli/text/text_file.h"

namespace millrace::cli {
namespace {

void list_racks(const Context& context) {
    Client client(context);
    ClusterState state = read_racks(client);
    // Only a drain needs the partitions, which take long to read.
    if (std::ranges::any_of(state.brokers, [](const ClusterBroker& b) { return b.fenced || b.cordoned(); }))
        state = read_replicas(client, Sizes::Left);
    read_broker_status(client, state);
    Json items = Json::array();
    Table table({">BROKER", "HOST", "RACK", "LABELS", "STATE"});
    for (const ClusterBroker& broker : state.brokers) {
        Json labels = Json::object();
        std::string text;
        for (const placement::Label& label : state.labels_of(broker.id).labels) {
            labels[label.first] = label.second;
            text += fmt::format("{}{}={}", text.empty() ? "" : " ", label.first, label.second);
        }
        items.push_back({{"broker", broker.id},
                         {"host", broker.host},
                         {"rack", broker.rack.empty() ? Json(nullptr) : Json(broker.rack)},
                         {"labels", labels},
                         {"state", broker.state()},
                         {"answers", broker.answers}});
        items.back().update(broker_status_json(broker));
        table.add({std::to_string(broker.id), broker.host,
                   broker.rack.empty() ? "-" : broker.rack, text.empty() ? "-" : text,
                   broker.shown_state()});
    }
    if (context.json()) return print_items("RackList", std::move(items));
    std::cout << table.to_string();
    note_unknown_maintenance(state);
}

std::string read_text(const std::string& path) {
    constexpr std::streamoff kMaxBytes = 16 << 20;
    std::ifstream file(path, std::ios::binary | std::ios::ate);
    if (!file || file.tellg() < 0 || file.tellg() > kMaxBytes)
        throw Failure{kNotFound, "cannot read " + path, "Specify a readable local file."};
    file.seekg(0);
    std::ostringstream text;
    text << file.rdbuf();
    return text.str();
}

/// Ends with the file behind `path` replaced whole, owner and mode kept, or not touched at all.
class Replacement {
  public:
    explicit Replacement(const std::string& path) : path_(path) {
        std::error_code error;
        target_ = std::filesystem::canonical(path, error).string();  // links stay links
        if (error || ::stat(target_.c_str(), &old_) != 0 || !S_ISREG(old_.st_mode))
            throw Failure{kNotFound, "cannot read " + path, "Specify a regular file."};
        next_ = target_ + ".new";
    }
    Replacement(const Replacement&) = delete;
    Replacement& operator=(const Replacement&) = delete;
    ~Replacement() {
        if (fd_ >= 0) ::close(fd_);
        if (made_) ::unlink(next_.c_str());
    }

    void write(const std::string& text) {
        ::unlink(next_.c_str());
        fd_ = ::open(next_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        made_ = fd_ >= 0;
        require(made_, "Make the file's directory writable.");
        struct stat made {};
        require(::fstat(fd_, &made) == 0, "Check the disk for errors.");
        if (made.st_uid != old_.st_uid || made.st_gid != old_.st_gid) {
            require(::fchown(fd_, old_.st_uid, old_.st_gid) == 0,
                    "Run the command as the file's owner or as root.");
        }
        require(::fchmod(fd_, old_.st_mode & 07777) == 0, "Run the command as the file's owner.");
        for (size_t done = 0; done < text.size();) {
            const ssize_t more = ::write(fd_, text.data() + done, text.size() - done);
            require(more > 0, "Check that the disk has free space.");
            done += static_cast<size_t>(more);
        }
        require(::fsync(fd_) == 0, "Check that the disk has free space.");
        require(::rename(next_.c_str(), target_.c_str()) == 0, "Make the file's directory writable.");
        made_ = false;
    }

  private:
    void require(bool done, const char* fix) const {
        if (done) return;
        const std::string why = std::strerror(errno);
        throw Failure{kFailed, fmt::format("cannot write {} ({}); the file is unchanged", path_, why),
                      fix};
    }

    const std::string path_;
    std::string target_, next_;
    struct stat old_ {};
    int fd_ = -1;
    bool made_ = false;
};

void write_rack(const std::string& path, const std::string& rack, const ReadConfig& read) {
    const std::string before = read_text(path);
    Replacement file(path);
    const std::string after = checked_with_rack(path, before, rack, read);
    if (after != before) file.write(after);
}

struct RackOptions {
    std::string rack;
    std::string config;
    std::string topology;
    std::string host;
    bool skip_unknown = false;
};

void set_rack(const Context& context, const RackOptions& options, const ReadConfig& read) {
    const bool bad = options.rack.find_first_of(" \t\r\n#:=") != std::string::npos;
    if (options.rack.empty() || bad) {
        throw Failure{kUsage, fmt::format("'{}' is not a valid rack", options.rack),
                      "Use FD0UD1, /row1/shelf2 or a plain name, without spaces, '#', ':' or '='."};
    }
    write_rack(options.config, options.rack, read);
    if (context.json()) {
        print_items("Rack", Json::array({{{"rack", options.rack}, {"file", options.config}}}));
        return;
    }
    std::cout << fmt::format("broker.rack={} in {}; restart the node to apply it\n",
                             options.rack, options.config);
}

std::string this_host() {
    char name[256] = {};
    return ::gethostname(name, sizeof name - 1) == 0 ? name : "";
}

/// Without -c only shows what the file says; with it, writes this machine's rack into its config.
void import_racks(const Context& context, RackOptions options, const ReadConfig& read) {
    const LoadedText loaded = load_text(options.topology);
    if (!loaded.problem.empty())
        throw Failure{kNotFound, loaded.problem, "Specify a readable local file."};
    const auto hosts = parse_topology(loaded.text, options.topology);
    if (!options.skip_unknown) require_racks(hosts, options.topology);
    if (options.host.empty()) options.host = this_host();
    std::string own;
    Json items = Json::array();
    Table table({"HOST", "RACK"});
    for (const TopologyHost& host : hosts) {
        const bool known = !host.rack.empty();
        table.add({host.host, known ? host.rack : "-"});
        items.push_back({{"host", host.host}, {"rack", known ? Json(host.rack) : Json(nullptr)}});
        if (!same_host(host.host, options.host)) continue;
        own = host.rack;
        if (!options.config.empty()) require_racks({host}, options.topology);
    }
    if (!options.config.empty()) {
        if (own.empty()) {
            throw Failure{kNotFound, fmt::format("{} does not list host {}", options.topology,
                                                 options.host),
                          "Specify this host's name as the file lists it, with --host NAME."};
        }
        options.rack = own;
        set_rack(context, options, read);
        return;
    }
    if (context.json()) {
        print_items("RackList", std::move(items));
        return;
    }
    std::cout << table.to_string();
    std::cerr << "run on each host: millrace rack import " << options.topology
              << " -c /etc/millrace/millrace.yaml" << (options.skip_unknown ? " --skip-unknown" : "") << '\n';
}

}  // namespace

void add_rack_commands(Command root, Context& context) {
    Command rack = root.add_subcommand("rack", "List and set broker racks (fault and update domains)");
    rack->require_subcommand(1);
    Command list = rack->add_subcommand("list", "List each broker's rack and the domains derived from it");
    add_connection_options(*list, context);
    list->callback([&context] { list_racks(context); });
}

void add_rack_file_commands(Command root, Context& context, const ReadConfig& read) {
    Command rack = root.subcommand("rack");
    auto options = std::make_shared<RackOptions>();
    Command set = rack->add_subcommand("set", "Set broker.rack in a node's config file");
    set->add_option("rack", options->rack, "Rack, such as FD0UD1, /row1/shelf2 or a plain name")->required();
    set->add_option("-c,--config", options->config, "Config file of the node")->required();
    add_output_option(*set, context);
    set->callback([&context, options, read] { set_rack(context, *options, read); });

    Command import = rack->add_subcommand("import", "Import racks from HDInsight's clusterTopology.json");
    import->add_option("file", options->topology, "Topology file")->required();
    import->add_option("-c,--config", options->config,
                       "Write this host's rack to this config file; without it, only list the racks");
    import->add_option("--host", options->host,
                       "Name of this host in the topology file (default: the system host name)");
    import->add_flag("--skip-unknown", options->skip_unknown,
                     "Skip workers whose fault or update domain is unknown (-1)");
    add_output_option(*import, context);
    import->callback([&context, options, read] { import_racks(context, *options, read); });
}

}  // namespace millrace::cli
