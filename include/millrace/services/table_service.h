// include/millrace/services/table_service.h: has millrace-table write the tables of led partitions.
//
// The worker runs while this broker leads a partition of a topic with table.enable=true. The
// service restarts it, passes its captured offsets to the partitions, and answers `table.status`.
#pragma once

#include <memory>

#include "millrace/services/service.h"

namespace millrace::services {

std::unique_ptr<Service> make_table_service(const ServiceContext& context);

}  // namespace millrace::services
