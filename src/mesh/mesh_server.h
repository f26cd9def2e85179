#pragma once

#include "http/envelope.h"
#include "mesh/mesh_set.h"

namespace godwit::mesh {

/// Serves the calls of RemoteStore. Thread safety: engine executor only.
class MeshServer {
 public:
  /// Executes an operator's request, and returns the response unsent.
  using AdminHandler = std::function<Task<std::string>(http::EnvelopeExchange& request)>;

  /// `stores` must outlive this object. The path of a call is `path`, a store's name, a slash, and
  /// the call's name.
  MeshServer(World& world, MeshSet& stores, std::string path, std::string token)
      : world_(world), stores_(stores), path_(std::move(path)), token_(std::move(token)) {}

  [[nodiscard]] asio::awaitable<void> answer(http::Exchange& exchange);
  /// Requires `token` from now on. See http::check_token.
  void set_token(std::string token) { token_ = std::move(token); }
  void set_admin_handler(AdminHandler handler) { admin_ = std::move(handler); }

 private:
  class Call;

  World& world_;
  MeshSet& stores_;
  const std::string path_;
  std::string token_;
  AdminHandler admin_;  ///< null in a library, and while a daemon starts
};

}  // namespace godwit::mesh
