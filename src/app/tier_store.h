// src/app/tier_store.h: the store and the encryption keys that a broker's config names.
#pragma once

#include <memory>

#include "millrace/config/config.h"
#include "millrace/env/segment_cipher.h"
#include "millrace/objects/store_settings.h"

namespace millrace::app {

struct TierStore {
    objects::StoreSettings settings;
    std::shared_ptr<const env::SegmentCipher> cipher;  // null without key pairs
};

/// Controllers without the broker role need no store.
inline bool needs_tier_store(const config::BrokerConfig& config) {
    return config.broker_role && config.remote_log_storage_system_enable;
}

/// It reads the key files, and does not contact the store.
Result<TierStore> load_tier_store(const config::BrokerConfig& config);

}  // namespace millrace::app
