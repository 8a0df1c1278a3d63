// src/objects/store_variables.h: the environment, the URL's credentials file, and AWS profiles.
#pragma once

#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

#include "millrace/objects/store_environment.h"

namespace millrace::objects {

/// parse_variable_lines(), with the names in upper case. The keys of Aiven's plugin become the
/// variables of AWS, and a JSON key of Google becomes GOOGLE_SERVICE_ACCOUNT_KEY. An error quotes
/// no text.
Result<NamedValues> parse_credentials_file(std::string text);

/// The sections of the config and credentials files of AWS, such as "profile NAME" and "services
/// NAME". A nested setting has the name "s3.addressing_style". Other lines are skipped.
using AwsSections = std::map<std::string, NamedValues, std::less<>>;
void add_aws_sections(AwsSections& sections, std::string text, bool is_credentials_file);

/// The fields of an Azure connection string, by their names in lower case.
NamedValues connection_string_fields(std::string_view text);

/// Empty if there is no such name.
std::string value_in(const NamedValues& values, std::string_view name);

class StoreVariables {
  public:
    using Names = std::initializer_list<const char*>;

    /// `url` and `variables` outlive the result. Only an unusable credentials file is an error.
    static Result<StoreVariables> read(const StoreUrl& url, const Variables& variables,
                                       IdentityPort& port);

    /// From the credentials file, or else from the environment. Trimmed; empty if it is not set.
    std::string setting(const char* name) const;
    /// The same, but a credentials file hides the environment, so that two identities never mix.
    std::string credential(const char* name) const;
    /// The first of these names for which credential() is set, or null.
    const char* first_credential(Names names) const;
    /// Where a user sets a variable, for a `fix:` line.
    std::string place() const;

    /// The profile that the URL or a variable names; empty if none does.
    std::string named_profile() const;
    std::string profile_name() const;
    /// Null if no file has it.
    const NamedValues* profile(std::string_view name) const;
    /// The first of the variables that is set, or else the key of the profile in use.
    std::string aws_setting(Names names, std::string_view key) const;
    /// The endpoint that is configured for "s3" or "sts"; empty if there is none.
    std::string aws_endpoint(std::string_view service) const;

    /// The fields of AZURE_STORAGE_CONNECTION_STRING, unless it names another account.
    NamedValues azure_connection() const;

  private:
    StoreVariables(const StoreUrl& url, const Variables& variables)
        : url_(&url), variables_(&variables) {}

    const StoreUrl* url_;
    const Variables* variables_;
    NamedValues file_;
    AwsSections sections_;
};

}  // namespace millrace::objects
