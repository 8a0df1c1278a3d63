// include/millrace/transport/plugin_cipher.h: the encryption of Aiven's plugin, with OpenSSL.
#pragma once

#include <memory>

#include "millrace/env/segment_cipher.h"
#include "millrace/objects/store_settings.h"

namespace millrace::transport {

/// Reads the key files and tries each pair. Null if the settings have no key pair.
Result<std::shared_ptr<const env::SegmentCipher>> load_plugin_cipher(
    const objects::StoreSettings& settings);

}  // namespace millrace::transport
