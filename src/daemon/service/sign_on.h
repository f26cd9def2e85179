#pragma once

#include <optional>

#include "config/config.h"
#include "daemon/common/api_service.h"
#include "identity/provider_client.h"

namespace godwit::daemon {

/// The prefix of the routes that `SignOn` serves.
inline constexpr std::string_view kLoginPath = "/api/v1/login";

/// Logs people in to the console with OpenID Connect. Keeps no state about a login, so each step
/// can run at another node. Use only on the main event loop.
class SignOn {
 public:
  /// `config` is the running config of `service`. Both must outlive this object.
  SignOn(ApiService& service, const config::Config& config)
      : service_(service), config_(config), client_(service.log()) {}

  /// Serves a route at or below `kLoginPath`.
  [[nodiscard]] Task<Reply> serve(ApiRequest& request);
  /// See `ApiService::user_of`.
  [[nodiscard]] std::optional<ApiUser> user_of(std::string_view token) const;

 private:
  [[nodiscard]] Result<identity::Provider> find_provider(const std::string& issuer) const;
  [[nodiscard]] Task<Reply> start(const Context& context, const ApiRequest& request);
  [[nodiscard]] Task<Reply> finish(const Context& context, const ApiRequest& request,
                                   gateway::AccessRecord& record);

  ApiService& service_;
  const config::Config& config_;
  identity::ProviderClient client_;
};

}  // namespace godwit::daemon
