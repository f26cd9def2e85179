#pragma once

#include <functional>

#include "gateway/protocol/access_record.h"
#include "gateway/protocol/auth.h"
#include "http/server.h"
#include "identity/provider_client.h"
#include "identity/session.h"
#include "objects/registry.h"

namespace godwit::gateway {

/// Returns true for a POST that names no bucket, which is a request to the `TokenService`.
[[nodiscard]] bool is_sts_request(const http::RequestHead& head, std::string_view domain);

/// The parameters of AssumeRole or AssumeRoleWithWebIdentity.
struct RoleRequest {
  std::string action;
  std::string role;  ///< the access key ID in RoleArn; empty if there is none
  std::string session_name;
  std::string policy;
  std::string identity_token;  ///< empty exactly for AssumeRole
  Duration duration{};

  /// Parses a URL-encoded form. Errors: InvalidAction; ValidationError; those of `parse_query`.
  [[nodiscard]] static S3Result<RoleRequest> parse(std::string_view form);
};

/// Issues temporary credentials. Use only on the gateway's executor.
/// Source: docs.aws.amazon.com, AWS Security Token Service (STS) API Reference.
class TokenService {
 public:
  /// `authenticator` returns the authenticator with the current keys.
  TokenService(World& world, Registry& registry, LogSink& log,
               std::function<Authenticator&()> authenticator)
      : world_(world),
        registry_(registry),
        client_(log),
        authenticator_(std::move(authenticator)) {}

  /// Replaces the providers, which ends the sessions of removed grants.
  void set_providers(identity::Providers providers) {
    providers_ = std::move(providers);
    registry_.keys().invalidate();
  }
  [[nodiscard]] const identity::Providers& providers() const { return providers_; }
  /// Returns the response to a request, which may be an error in the format of STS.
  [[nodiscard]] asio::awaitable<http::ServerResponse> serve(http::Exchange& exchange,
                                                            AccessRecord& record);

 private:
  struct Applicant;

  [[nodiscard]] S3Task<Applicant> identify(http::Exchange& exchange, AccessRecord& record);
  [[nodiscard]] bool is_placeholder(const std::string& role);
  [[nodiscard]] S3Result<void> check_signature(const http::RequestHead& head, std::string_view body,
                                               Applicant& applicant);
  [[nodiscard]] S3Task<void> check_identity(const Context& context, Applicant& applicant,
                                            AccessRecord& record);
  [[nodiscard]] S3Task<std::string> assume_role(http::Exchange& exchange, AccessRecord& record);

  World& world_;
  Registry& registry_;
  identity::Providers providers_;
  identity::ProviderClient client_;
  std::function<Authenticator&()> authenticator_;
};

}  // namespace godwit::gateway
