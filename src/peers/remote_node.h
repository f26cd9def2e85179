#pragma once

#include <memory>
#include <string>
#include <vector>

#include "peers/remote_peer.h"
#include "primary/role/other_node.h"

namespace godwit::peers {

/// The HTTP transports to other nodes. Both must outlive their users.
struct Transports {
  http::Transport& nodes;  ///< for replication; times out after a few idle seconds
  /// For forwarded client calls. These can take long, and must not use up the connections for the
  /// acknowledgements that they wait for.
  http::Transport& forwarded;
};

/// The HTTP client for another node of a primary-replica group; see wire.h.
class RemoteNode final : public primary::OtherNode {
 public:
  /// `peer`, the replica on that node, must outlive this object.
  RemoteNode(const Transports& transports, const RemoteOptions& options, RemotePeer& peer);
  RemoteNode(RemoteNode&&) = delete;

  void set_token(const std::string& token);

  [[nodiscard]] replica::RemoteReplica& replica() override { return peer_; }
  [[nodiscard]] bool refuses_connections() const override { return refuses_; }
  void set_paused_by_group(bool is_paused) override { peer_.set_paused_by_group(is_paused); }
  [[nodiscard]] Task<primary::Heartbeat> exchange(const Context& context,
                                                  const primary::Heartbeat& own) override;
  [[nodiscard]] Task<void> probe_candidate(const Context& context) override;
  [[nodiscard]] Task<primary::WriteAttempt> write(const Context& context, const GroupState& state,
                                                  ClockReading deadline,
                                                  replica::ClientWrite& write) override;
  [[nodiscard]] Task<group::ReadResult> get(const Context& context, const GroupState& state,
                                            const std::string& key,
                                            const ReadOptions& options) override;
  [[nodiscard]] Task<Head> head(const Context& context, const GroupState& state,
                                const std::string& key, const ReadOptions& options) override;
  [[nodiscard]] Task<primary::NewestRecord> newest(const Context& context, const GroupState& state,
                                                   const std::string& key) override;
  [[nodiscard]] Task<group::RecordChanges> record_changes(const Context& context,
                                                          const GroupState& state,
                                                          const group::RecordQuery& query) override;
  [[nodiscard]] Task<primary::FeedProgress> progress(const Context& context,
                                                     const GroupState& state,
                                                     const std::string& holder) override;
  [[nodiscard]] Task<std::vector<ListEntry>> list(const Context& context, const GroupState& state,
                                                  const ListOptions& range) override;
  [[nodiscard]] Task<MoveReport> move_primary(const Context& context, const GroupState& state,
                                              const MoveOptions& options) override;
  [[nodiscard]] Task<std::unique_ptr<Body>> request(const Context& context,
                                                    primary::RequestEnvelope envelope,
                                                    const group::WholeRequest& request) override;
  [[nodiscard]] Task<void> renew(const Context& context,
                                 primary::RequestEnvelope envelope) override;

 private:
  RemotePeer& peer_;
  http::RpcClient heartbeats_;
  http::RpcClient calls_;
  http::RpcClient urgent_calls_;  ///< renewals and revocations never queue behind clients
  bool refuses_ = false;
};

}  // namespace godwit::peers
