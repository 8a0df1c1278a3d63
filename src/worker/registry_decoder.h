// src/worker/registry_decoder.h: decodes the values of table.format=registry.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "millrace/base/result.h"
#include "millrace/columns/rows.h"

namespace millrace::worker {

struct RegistryAnswer {
    int status = 0;  // of HTTP
    std::string body;
};

/// A blocking GET through the service call registry.request. A failure means no answer.
using RegistryGet = std::function<Result<RegistryAnswer>(const std::string& path)>;

/// `subject` is table.schema: empty, or SUBJECT[:Message]. The decoder asks for each schema once,
/// so make one for each turn. It belongs to one thread.
std::unique_ptr<columns::RecordDecoder> make_registry_decoder(RegistryGet get,
                                                              const std::string& subject);

}  // namespace millrace::worker
