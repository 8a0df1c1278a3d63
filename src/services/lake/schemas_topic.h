// src/services/lake/schemas_topic.h: creates the topic _schemas, finds its end and appends to it.
#pragma once

#include <cstdint>

#include "millrace/base/lifetime.h"
#include "millrace/registry/registry.h"
#include "millrace/services/service.h"

namespace millrace::services {

/// Each `done` is called once, in a later event, unless this is destroyed first.
class SchemasTopic {
  public:
    explicit SchemasTopic(const ServiceContext& context) : context_(context) {}

    /// Fails while the topic is missing, and then asks for its creation.
    void find_end(MoveFunction<void(Result<int64_t>)> done);
    /// The status is that of Registry::on_appended().
    void append(const registry::Output::Append& append, MoveFunction<void(Status)> done);

  private:
    void create(MoveFunction<void(Result<int64_t>)> done);
    /// Why records must not be written to the topic as it is.
    Status check_topic() const;
    void later(MoveFunction<void()> task);

    ServiceContext context_;
    Lifetime alive_;
};

}  // namespace millrace::services
