// include/millrace/schema/answerer.h: answers the questions of worker_link/schema_messages.h.
#pragma once

#include <array>
#include <memory>

#include "millrace/schema/schema.h"

namespace millrace::schema {

class Answerer {
  public:
    worker_link::SchemaAnswer answer(const worker_link::SchemaQuestion& question);

  private:
    std::array<std::unique_ptr<Schema>, worker_link::kSchemaSlots> slots_;
};

}  // namespace millrace::schema
