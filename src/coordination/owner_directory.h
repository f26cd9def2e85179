#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "http/transport.h"
#include "world/signal.h"

namespace godwit {

/// This node's latest knowledge of the regions that have several nodes. The knowledge may be
/// outdated, which costs time but not safety. Thread-safe.
class OwnerDirectory {
 public:
  struct Owner {
    std::string node;
    http::Endpoint endpoint;
    std::int64_t claim = 0;  ///< differs for each tenure
  };
  struct View {
    std::map<std::string, Owner> owners = {};  ///< by `host_of`
    /// By region: the live nodes that would take a shard over.
    std::map<std::string, std::set<std::string>> candidates = {};
  };

  /// Returns the host name that an OwnerTransport resolves to a shard's owner.
  [[nodiscard]] static std::string host_of(const std::string& region, std::uint32_t shard);

  void publish(View view);
  [[nodiscard]] std::optional<Owner> find(const std::string& host) const;
  [[nodiscard]] std::set<std::string> candidates_in(const std::string& region) const;
  /// Returns true if no other node of this region can call this node, and one of them can take its
  /// place. An owner then cannot extend the permits of this node's clients, so long writes fail.
  [[nodiscard]] bool is_cut_off() const { return is_cut_off_; }
  void set_cut_off(bool is_cut_off) { is_cut_off_ = is_cut_off; }

 private:
  mutable std::mutex mutex_;
  View view_;
  std::atomic<bool> is_cut_off_ = false;
};

/// Sends a request for a host from `OwnerDirectory::host_of` to the current owner, and passes other
/// requests on. Aborts the requests to a former owner, which may be frozen.
/// Errors: also unavailable if the shard has no owner. Thread safety: event loop thread only.
class OwnerTransport final : public http::Transport {
 public:
  /// The arguments must outlive this object. `close` does not close `inner`.
  OwnerTransport(World& world, http::Transport& inner, const OwnerDirectory& directory)
      : world_(world), inner_(inner), directory_(directory), tasks_(world.executor()) {}

  [[nodiscard]] Task<http::Response> send(const Context& context, http::Request& request) override;
  [[nodiscard]] Task<void> close() override;

 private:
  using Claim = std::pair<std::string, std::int64_t>;
  [[nodiscard]] asio::awaitable<void> abort_when_replaced(Claim claim);

  World& world_;
  http::Transport& inner_;
  const OwnerDirectory& directory_;
  std::map<Claim, CancelSource> replaced_;
  CancelSource closed_;
  TaskGroup tasks_;
};

}  // namespace godwit
