// tests/fuzz/key_store_fuzz.cc: any bytes as Java's own key store.
//
// Input: a byte that says which passwords there are, then the file. PKCS#12 and PEM are read by OpenSSL.
#include <cstdint>

#include "millrace/base/assert.h"
#include "transport/key_store.h"

using namespace millrace;             // NOLINT(google-build-using-namespace)
using namespace millrace::transport;  // NOLINT(google-build-using-namespace)

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size == 0) return 0;
    StorePasswords passwords;
    // Without the first one nothing checks that the file is whole.
    if ((data[0] & 1) != 0) passwords.store = "store-secret";
    if ((data[0] & 2) == 0) passwords.key = "store-secret";
    const StoreUse use = (data[0] & 0x80) != 0 ? StoreUse::Trust : StoreUse::Keys;
    const auto store = parse_jks({data + 1, size - 1}, passwords, use);
    if (!store.ok()) return 0;
    for (const StoredKey& entry : store->keys) MILLRACE_ASSERT(entry.key != nullptr, "a key was read");
    for (const auto& certificate : store->trusted) MILLRACE_ASSERT(certificate != nullptr, "a certificate was read");
    return 0;
}
