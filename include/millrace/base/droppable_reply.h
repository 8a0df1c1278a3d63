// include/millrace/base/droppable_reply.h: a Reply inside a callback that a stopping node drops.
#pragma once

#include <utility>

#include "millrace/base/reply.h"

namespace millrace {

template <class T>
class DroppableReply {
  public:
    explicit DroppableReply(Reply<T> reply) : reply_(std::move(reply)) {}
    DroppableReply(DroppableReply&&) noexcept = default;
    ~DroppableReply() { reply_.abandon(); }

    void operator()(T value) { reply_.send(std::move(value)); }

  private:
    Reply<T> reply_;
};

}  // namespace millrace
