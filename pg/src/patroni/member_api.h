#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "patroni/state.h"

namespace godwit::patroni {

/// Credentials for Patroni's REST API, from `restapi.authentication` in its config.
struct Login {
  std::string user;
  std::string password;  ///< never printed
  http::TlsOptions tls;
};

/// A Patroni's report about its server.
struct MemberReport {
  std::string role;   ///< see `Member::role`
  std::string state;  ///< "running", "stopped", "crashed"
  bool has_leader_key = false;
  nlohmann::json body;  ///< the complete response
};

/// Client for Patroni's REST API: https://patroni.readthedocs.io/en/latest/rest_api.html
/// Errors: those of the transport; precondition_failed or permission_denied with Patroni's message.
/// Use only on the event loop thread.
class MemberApi {
 public:
  /// `transport` must outlive this object.
  MemberApi(http::Transport& transport, Login login)
      : transport_(transport), login_(std::move(login)) {}

  /// Asks a member's Patroni for the role and state of its server.
  [[nodiscard]] Task<MemberReport> fetch_report(const Context& context, const Member& member) const;
  /// Performs a switchover and waits until it completes. An empty `to` lets Patroni choose.
  [[nodiscard]] Task<void> switch_over(const Context& context, const State& state,
                                       const std::string& to) const;
  /// Patches the dynamic configuration, for example with {"pause": true}.
  [[nodiscard]] Task<void> configure(const Context& context, const State& state,
                                     const nlohmann::json& changes) const;

 private:
  struct Call {
    std::string method;
    std::string path;
    nlohmann::json body;  ///< null for no body
  };
  struct Reply {
    unsigned status = 0;
    std::string body;
  };
  [[nodiscard]] Task<Reply> send(const Context& context, const Member& member,
                                 const Call& call) const;

  http::Transport& transport_;
  Login login_;
};

}  // namespace godwit::patroni
