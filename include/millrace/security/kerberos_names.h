// include/millrace/security/kerberos_names.h: short names for Kerberos principals.
//
// sasl.kerberos.principal.to.local.rules: DEFAULT, or RULE:[n:format](regex)s/from/to/g/L. The first
// that applies counts. Expressions have Java's syntax.
// Source: KerberosShortNamer, KerberosRule, KerberosName (KIP-110).
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"

namespace millrace::security {

class KerberosNames {
  public:
    struct Rule;
    /// InvalidInput names the rule that does not parse.
    static Result<KerberosNames> parse(const std::vector<std::string>& rules);

    /// "kafka/host@REALM" as a name of ours. NotFound: no rule applies; InvalidInput: it is malformed, or
    /// what a rule makes of it is.
    Result<std::string> local_name(std::string_view principal, std::string_view default_realm) const;

  private:
    std::vector<std::shared_ptr<const Rule>> rules_;
};

}  // namespace millrace::security
