// src/net/host_addresses.h: which of a host name's addresses a link tries next.
//
// One attempt to connect tries each address once. The address that answered is tried first the
// next time; one that did not answer, or not in time, is tried last.
#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "net/outbound_socket.h"

namespace millrace::net {

class HostAddresses {
  public:
    /// Begins an attempt with what the name resolves to now. REQUIRES: `resolved` is not empty.
    void begin(std::vector<HostNumber> resolved) {
        // Name servers rotate their answers, so the order of the last attempt is kept.
        const auto rank = [this](const HostNumber& number) {
            return std::find_if(order_.begin(), order_.end(),
                                [&](const HostNumber& known) { return known.host == number.host; });
        };
        std::stable_sort(resolved.begin(), resolved.end(),
                         [&](const auto& a, const auto& b) { return rank(a) < rank(b); });
        order_ = std::move(resolved);
        untried_ = order_.size();
        all_refused_ = true;
    }

    const HostNumber& current() const { return order_.front(); }

    /// The current address did not answer. Returns whether this attempt has another to try.
    bool on_failed(bool refused) {
        std::rotate(order_.begin(), order_.begin() + 1, order_.end());
        all_refused_ = all_refused_ && refused;
        return --untried_ > 0;
    }

    /// Only then is it known that no process listens under the name.
    bool all_refused() const { return all_refused_; }

  private:
    std::vector<HostNumber> order_;
    size_t untried_ = 0;
    bool all_refused_ = true;
};

}  // namespace millrace::net
