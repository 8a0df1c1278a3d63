// src/coordinator/group_edit.h: the records of one command on one group.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "coordinator/group_state.h"

namespace millrace::coordinator {

/// Replays each record into a scratch state, so that a rule sees what earlier rules decided.
class GroupEdit {
  public:
    GroupEdit(GroupState state, std::string id) : id_(std::move(id)), scratch_(std::move(state)) {}

    /// Invalidates references into state().
    void add(CoordinatorRecord record) {
        const auto value = record.value ? std::optional(record.value->view()) : std::nullopt;
        // A record that fails here fails in the core too, which then refuses the whole command.
        static_cast<void>(scratch_.replay({Offset(0), {}, record.key.view(), value}).ok());
        records_.push_back(std::move(record));
    }
    const std::string& id() const { return id_; }
    const GroupState& state() const { return scratch_; }
    std::vector<CoordinatorRecord> take() { return std::move(records_); }

  private:
    std::string id_;
    GroupState scratch_;
    std::vector<CoordinatorRecord> records_;
};

}  // namespace millrace::coordinator
