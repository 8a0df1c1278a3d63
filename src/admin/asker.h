// src/admin/asker.h: a reply that may be dropped when the node ends first.
#pragma once

#include <utility>

#include "millrace/admin/http_message.h"

namespace millrace::admin {

class Asker {
  public:
    explicit Asker(Reply<HttpResponse> reply) : reply_(std::move(reply)) {}
    Asker(Asker&&) noexcept = default;
    Asker& operator=(Asker&&) = delete;
    ~Asker() { reply_.abandon(); }
    void send(HttpResponse response) { reply_.send(std::move(response)); }
    Reply<HttpResponse> take() { return std::move(reply_); }

  private:
    Reply<HttpResponse> reply_;
};

}  // namespace millrace::admin
