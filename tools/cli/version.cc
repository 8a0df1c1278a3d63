// tools/cli/version.cc: `version`.
#include <CLI/CLI.hpp>

#include <iostream>

#include "cli/text/output.h"
#include "millrace/base/version.h"

namespace millrace::cli {

namespace {

std::string version_line() {
    return std::string("millrace ") + product_version + " (compatible with Apache Kafka 4.4), commit " + build_commit();
}

}  // namespace

void add_version(Command root, Context& context) {
    root.app().set_version_flag("--version", version_line());
    Command command = root.add_subcommand("version", "Print the version");
    add_output_option(*command, context);
    command->callback([&context] {
        if (context.json()) {
            print_items("Version",
                        Json::array({{{"version", product_version}, {"commit", build_commit()}, {"kafka", "4.4.0"}}}));
        } else {
            std::cout << version_line() << "\n";
        }
    });
}

}  // namespace millrace::cli
