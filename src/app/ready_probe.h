// src/app/ready_probe.h: asks /health/ready of the node in this container, for the image's health
// check.
#pragma once

#include <optional>

namespace millrace::app {

/// Whether the node is ready. It needs no credentials and no name of another host. Nothing when the
/// node has no admin listener, or that does not answer where the container's config puts it.
std::optional<bool> ask_own_node(int timeout_ms);

}  // namespace millrace::app
