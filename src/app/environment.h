// src/app/environment.h: a node's config from environment variables, named as images of Kafka name
// them, so that a compose file that was written for one of those runs this program.
//
// Sources: apache/kafka (its KafkaDockerWrapper) and Confluent's image: KAFKA_LOG_DIRS is log.dirs,
// one underscore a dot, two an underscore, three a hyphen. Bitnami's: KAFKA_CFG_LOG_DIRS, every
// underscore a dot. MILLRACE_LOG_DIRS is read like KAFKA_LOG_DIRS and counts more.
// Those images write values into a properties file, so KAFKA_* values have its escapes; MILLRACE_*
// values are taken as they are. image_script.h has what their start scripts do beyond that.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "app/config_file.h"

namespace millrace::app {

/// One variable that sets a key of the config.
struct ConfigVariable {
    std::string name;
    std::string key;
    std::string value;
};

/// The `path` of a config that variables alone describe; `storage format -c environment` reads it, too.
inline constexpr const char* kEnvironmentPath = "environment";

/// The config that the image falls back to: a single node.
inline constexpr const char* kImageConfig = "/etc/millrace/millrace.yaml";
/// Where apache/kafka looks for a mounted config.
inline constexpr const char* kApacheMountedConfig = "/mnt/shared/config/server.properties";

/// -Dname=value in KAFKA_OPTS or another variable with options of the JVM.
struct JvmProperty {
    std::string variable;
    std::string value;
};

struct Environment {
    std::vector<ConfigVariable> config;    // by key; of two for one key the one that counts
    std::string cluster_id;                // CLUSTER_ID, or the names that Bitnami gives it
    std::string initial_controllers;       // --initial-controllers of STORAGE_FORMAT_ARGS
    std::vector<std::string> for_the_jvm;  // KAFKA_HEAP_OPTS and its kin: nothing here to apply to
    std::vector<std::string> scram_users;  // for new directories, as --add-scram takes them
    std::map<std::string, JvmProperty> jvm_properties;
    std::map<std::string, std::string> variables;  // all of them, as they are
    std::vector<std::string> faults;               // variables that cannot be read
};

/// `entries` are NAME=value, as the process has them. What container platforms set by themselves
/// (KAFKA_SERVICE_HOST, KAFKA_PORT_9092_TCP of Kubernetes) is passed over.
Environment read_environment(const std::vector<std::string>& entries);
Environment own_environment();

/// Whether this process runs in the project's image (it sets MILLRACE_CONTAINER).
bool in_container();

/// What a container sees of its file system; tests give their own.
struct ContainerFiles {
    std::function<bool(const std::string& path)> exists;
    std::function<bool(const std::string& path)> is_mounted;
    /// Nothing for a file that cannot be read, or is larger than a config file may be.
    std::function<std::optional<std::string>(const std::string& path)> read;
};
ContainerFiles own_files();

/// The config of a node in a container: a file, and the variables over it. The file is `path`; or
/// the one that is mounted where images of Kafka look for it; or, when the variables do not
/// describe a whole node (process.roles), the image's own. Without listeners those that are
/// advertised are listened on; without log.dirs the data goes where a volume is mounted.
ConfigFile container_config(const std::string& path, const Environment& environment,
                            const ContainerFiles& files);

/// Where the commands that are typed into a container find its node: the listener of the brokers, or
/// a controller's. "" where the config names none.
std::string container_server(const ConfigFile& file);

/// The variables over the file.
void apply_environment(const Environment& environment, ConfigFile& file);

/// "log.dirs=/data (KAFKA_LOG_DIRS)", a line for each; passwords are not shown.
std::string describe_environment(const Environment& environment);

/// Says which variable a note is about, where it is about one.
void name_variables(const Environment& environment, std::vector<ConfigNote>& notes);

/// The id that apache/kafka formats with where CLUSTER_ID is not set, the same everywhere, so that
/// the nodes of one compose file find each other.
inline constexpr const char* kImageClusterId = "5L6g3nShT-eMCtK--X86sw";

}  // namespace millrace::app
