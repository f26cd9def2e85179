#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "patroni/state.h"

namespace godwit::patroni {

/// Who may change something at Patroni: `restapi.authentication` of its config.
struct Login {
  std::string user;
  std::string password;  ///< never printed
  http::TlsOptions tls;
};

/// What a Patroni says of its server.
struct MemberReport {
  std::string role;   ///< as in `Member`
  std::string state;  ///< "running", "stopped", "crashed"
  bool has_leader_key = false;
  nlohmann::json told;  ///< the whole of it
};

/// Patroni's REST API: https://patroni.readthedocs.io/en/latest/rest_api.html
/// Failure of all calls: unavailable, `refused` where its port refuses connections; what Patroni
/// says, in its words: precondition_failed, permission_denied.
/// Concurrency: the World's executor.
class MemberApi {
 public:
  /// `transport` outlives it.
  MemberApi(http::Transport& transport, Login login)
      : transport_(transport), login_(std::move(login)) {}

  [[nodiscard]] Task<MemberReport> look(const Context& context, const Member& member) const;
  /// Returns when the switchover is over. `to`: "" lets Patroni choose.
  [[nodiscard]] Task<void> switch_over(const Context& context, const State& state,
                                       const std::string& to) const;
  /// Of the dynamic configuration: {"pause": true}.
  [[nodiscard]] Task<void> configure(const Context& context, const State& state,
                                     const nlohmann::json& changes) const;

 private:
  struct Question {
    std::string method;
    std::string path;
    nlohmann::json body;  ///< null: none
  };
  struct Answer {
    unsigned status = 0;
    std::string told;
  };
  [[nodiscard]] Task<Answer> ask(const Context& context, const Member& member,
                                 const Question& question) const;

  http::Transport& transport_;
  Login login_;
};

}  // namespace godwit::patroni
