// src/app/tier_store.cc: the store and the encryption keys that a broker's config names.
#include "app/tier_store.h"

#include "millrace/transport/plugin_cipher.h"

namespace millrace::app {

Result<TierStore> load_tier_store(const config::BrokerConfig& config) {
    TierStore store;
    MILLRACE_TRY_ASSIGN(store.settings, objects::store_settings(config.raw));
    MILLRACE_TRY_ASSIGN(store.cipher, transport::load_plugin_cipher(store.settings));
    return store;
}

}  // namespace millrace::app
