// src/placement/violations.cc: each replica list in turn is the only partition of a model.
#include "millrace/placement/violations.h"

#include "placement/id_index.h"
#include "placement/separation.h"

namespace millrace::placement {

Verdicts find_violations(const Snapshot& cluster, const std::vector<std::string>& soft_axes,
                         std::span<const std::span<const int32_t>> lists) {
    Request request;
    request.soft_axes = soft_axes;
    Model model;
    Verdicts verdicts{load_model(cluster, request, model), {}};
    if (verdicts.refusal) return verdicts;
    const IdIndex index(model.ids);
    Separation separation(model);
    const auto is_gone = [&](Index b) { return b < 0 || model.role_of(b) == Role::Leave; };
    for (const std::span<const int32_t> replicas : lists) {
        model.current.clear();
        for (const int32_t id : replicas)
            model.current.push_back(index.of(id));
        Part part;
        part.copies = static_cast<int16_t>(replicas.size());
        verdicts.violates.push_back(
            std::ranges::any_of(model.current, is_gone) ||
            separation.violates(separation.rule(part, part.copies), model.current));
    }
    return verdicts;
}

}  // namespace millrace::placement
