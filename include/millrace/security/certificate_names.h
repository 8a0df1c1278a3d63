// include/millrace/security/certificate_names.h: the principal that a client certificate stands for.
//
// ssl.principal.mapping.rules (KIP-371, SslPrincipalMapper): the first rule whose pattern matches the
// whole subject gives the name.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"

namespace millrace::security {

/// Immutable; shared by all shards.
class CertificateNames {
  public:
    /// "DEFAULT", "RULE:pattern/replacement/[LU],..."; empty rules name nobody. InvalidInput for what is
    /// no rule. Patterns and replacements have Java's syntax.
    static Result<CertificateNames> parse(std::string_view rules);

    /// `subject` as Java prints it (RFC 2253). Nothing: no rule fits, and the peer must not come in.
    std::optional<std::string> name_of(const std::string& subject) const;

  private:
    struct Rule;
    std::vector<std::shared_ptr<const Rule>> rules_;
};

}  // namespace millrace::security
