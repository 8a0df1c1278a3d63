// tests/sim/zoo_doors.cc: planted faults in TLS, rights, passwords and quotas.
#include <memory>
#include <utility>

#include "millrace/base/error_code.h"
#include "millrace/wire/gen/alter_user_scram_credentials_request.h"
#include "millrace/wire/gen/create_acls_request.h"
#include "millrace/wire/gen/produce_response.h"
#include "sim/liar.h"
#include "sim/zoo.h"

namespace millrace::sim {

namespace {

std::unique_ptr<Meddler> acl_for_another() {
    return lie_in<wire::CreateAclsRequest>(Who::Clients, [](int, auto& r) {
        for (auto& acl : r.creations) acl.principal = "User:nobody";
    });
}
std::unique_ptr<Meddler> rights_forgotten() {
    return lie_back<wire::ProduceResponse>(Who::Clients, [](int, auto& answer) {
        for (auto& topic : answer.responses) {
            if (!topic.name.starts_with("guarded-")) continue;
            for (auto& part : topic.partition_responses) {
                part.error_code = static_cast<int16_t>(ErrorCode::TopicAuthorizationFailed);
            }
        }
    });
}
std::unique_ptr<Meddler> password_of_before() {
    auto before = std::make_shared<Buffer>();
    return lie_in<wire::AlterUserScramCredentialsRequest>(Who::Clients, [before](int, auto& r) {
        for (auto& user : r.upsertions) {
            if (before->size() == 0) *before = user.salted_password;
            user.salted_password = *before;
        }
    });
}
/// What a throttled producer is told, against what it has to wait.
std::unique_ptr<Meddler> throttle_told(int32_t numerator, int32_t denominator) {
    return lie_back<wire::ProduceResponse>(Who::Clients, [=](int, auto& answer) {
        answer.throttle_time_ms = answer.throttle_time_ms / denominator * numerator;
    });
}
std::unique_ptr<Meddler> throttle_too_long() { return throttle_told(1, 8); }
std::unique_ptr<Meddler> throttle_too_short() { return throttle_told(8, 1); }

}  // namespace

std::vector<PlantedFault> door_faults() {
    const auto secure = [](PlantedFault fault) {
        fault.secure = true;
        return fault;
    };
    const auto sockets = [](const char* name, const char* text, SocketLie lie) {
        PlantedFault fault{name, text};
        fault.secure = true;
        fault.socket_lie = lie;
        return fault;
    };
    const auto setting = [](const char* name, const char* text, const char* key, const char* value) {
        PlantedFault fault{name, text};
        fault.secure = true;
        fault.config = {{key, value}};
        return fault;
    };
    return {
        setting("rights-for-all", "who was given no rights has them all", "allow.everyone.if.no.acl.found", "true"),
        secure({"rights-forgotten", "a user is refused an allowed operation", rights_forgotten}),
        secure({"acl-for-another", "an ACL is stored for another user", acl_for_another}),
        secure({"password-of-before", "a new password is taken for the first one", password_of_before}),
        setting("quota-loose", "a client may send a minute's worth at once", "quota.window.size.seconds", "60"),
        secure({"throttle-too-long", "a client waits for longer than it is told", throttle_too_long}),
        secure({"throttle-too-short", "a client is served while it is to wait", throttle_too_short}),
        setting("mutations-loose", "a controller grants ten minutes' worth of partitions at once",
                "controller.quota.window.size.seconds", "60"),
        sockets("old-certificates", "links go on with certificates that were replaced", SocketLie::OldCertificates),
        sockets("one-name", "all clients are taken for the same one", SocketLie::OneName),
        sockets("record-cut-short", "the end of a TLS record is lost between two reads", SocketLie::RecordCutShort),
        sockets("record-twice", "a part of a TLS record is read twice", SocketLie::RecordTwice),
        sockets("unsealed", "some bytes leave without TLS", SocketLie::Unsealed),
        sockets("handshake-for-ever", "nobody ends a handshake that does not go on", SocketLie::LongTimersLost),
    };
}

}  // namespace millrace::sim
