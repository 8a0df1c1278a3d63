// include/millrace/broker/reader_rights.h: tells whether a reader's permissions may have changed.
#pragma once

#include <memory>

namespace millrace::broker {

/// Both objects are immutable, and are only compared.
struct ReaderRights {
    std::weak_ptr<const void> acls;
    std::weak_ptr<const void> connection;

    bool is_same_as(const ReaderRights& other) const {
        const auto same = [](const auto& a, const auto& b) {
            return !a.owner_before(b) && !b.owner_before(a);
        };
        return same(acls, other.acls) && same(connection, other.connection);
    }
};

}  // namespace millrace::broker
