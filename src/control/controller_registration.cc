// src/control/controller_registration.cc: compares what images say of this controller with itself.
#include "millrace/control/controller_registration.h"

#include <utility>

#include "millrace/base/log.h"
#include "millrace/metadata/features.h"
#include "millrace/metadata/mirror_state.h"
#include "millrace/metadata/pipeline_features.h"

namespace millrace::control {

namespace {
constexpr LogChannel kLog{"node"};
constexpr int16_t kFirstVersionWithControllers = 15;
}  // namespace

std::optional<wire::ControllerRegistrationRequest> ControllerRegistration::on_image(
    const metadata::Image& image, const metadata::Changes& changes) {
    if (image.features.metadata_version() < kFirstVersionWithControllers) return std::nullopt;
    const metadata::ControllerImage* known = image.cluster.controller(config_.node_id);
    if (known != nullptr && known->incarnation == incarnation_) {
        seen_ = was_seen_ = true;
        on_its_way_ = overwritten_ = false;
        return std::nullopt;
    }
    if (known != nullptr && !was_seen_) former_ = known->incarnation;
    if (changes.controllers.contains(config_.node_id)) {
        // One image may have shown ours and the other's: then ours was only on its way.
        if ((seen_ || on_its_way_) && known != nullptr) note_overwrite(known->incarnation);
        seen_ = on_its_way_ = false;
        overwritten_ = in_flight_;
    }
    if (in_flight_ || on_its_way_ || gives_way()) return std::nullopt;
    in_flight_ = true;
    return make_request();
}

void ControllerRegistration::on_answer(ErrorCode error) {
    in_flight_ = false;
    // The other one's record may stand behind ours, and one image has shown both.
    const bool overwritten = std::exchange(overwritten_, false);
    on_its_way_ = error == ErrorCode::None && !seen_ && !overwritten;
}

bool ControllerRegistration::gives_way() const {
    return overwrites_ >= (twin_ == former_ ? kOverwritesOfANewcomer : kOverwritesOfTheFirst);
}

void ControllerRegistration::note_overwrite(Uuid by) {
    overwrites_ = by == twin_ ? overwrites_ + 1 : 1;
    twin_ = by;
    // The first may be the last request of this node's former process.
    if (overwrites_ != 2) return;
    log_warn(kLog,
             "another process is also registering as controller {}. Give one of them a unique node.id and newly "
             "formatted directories",
             config_.node_id.value);
}

wire::ControllerRegistrationRequest ControllerRegistration::make_request() const {
    wire::ControllerRegistrationRequest request;
    request.controller_id = config_.node_id.value;
    request.incarnation_id = incarnation_;
    for (const config::Listener& listener : config_.advertised_controller_listeners) {
        auto& entry = request.listeners.emplace_back();
        entry.name = listener.name;
        entry.host = listener.host;
        entry.port = static_cast<uint16_t>(listener.port);
        entry.security_protocol = static_cast<int16_t>(listener.protocol);
    }
    for (const auto& [name, range] :
         metadata::supported_features(config_.unstable_feature_versions_enable)) {
        auto& feature = request.features.emplace_back();
        feature.name = name;
        feature.min_supported_version = range.min;
        feature.max_supported_version = range.max;
    }
    metadata::announce_feature(request, metadata::kTopicKeysFeature);
    metadata::announce_feature(request, metadata::kSchemaKeysFeature);
    metadata::announce_feature(request, metadata::kKeyedTablesFeature);
    metadata::announce_feature(request, metadata::kMirrorsFeature);
    metadata::announce_feature(request, metadata::kMirrorNotesFeature);
    return request;
}

}  // namespace millrace::control
