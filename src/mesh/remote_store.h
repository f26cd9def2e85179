#pragma once

#include "mesh/peer.h"
#include "primary/nodes/remote_node.h"

// The calls of peer.h between nodes. A request has the name of a store of the calling node, and
// then the arguments. The reply to "body" is a download (primary/nodes/download.h).
namespace godwit::mesh {

/// The reply to a heartbeat.
struct News {
  Report report = {};
  log::SharedSettings settings = {};
  std::string release = {};
  std::vector<std::string> secret_ids = {};  ///< see objects::secret_ids
  std::string clock = {};                    ///< see http::clock_report
  std::uint64_t process = 0;                 ///< identifies the sender's process
  std::uint64_t caller = 0;  ///< the process that the sender reaches at the caller's address, or 0
};

/// An operator's request for the admin API of the receiver. Travels in a header, beside its body.
struct AdminCall {
  std::string envelope;
  http::PermitTerms permit;
};

/// This node, from the view of its links.
struct NodeFacts {
  std::string store;  ///< a store of the node
  std::uint64_t process = 0;
  log::SharedSettings settings = {};
  std::vector<std::string> secret_ids = {};
};

/// For this long after its start, a node waits for the others to recognize it.
inline constexpr Duration kIntroductionTime = std::chrono::seconds(1);

/// A store of another node. Errors and thread safety: as for Peer.
class RemoteStore final : public Peer {
 public:
  /// `self` and the transports must outlive this object. `on_change` learns of each heartbeat.
  RemoteStore(World& world, const NodeFacts& self, const log::Transports& transports,
              log::NodeAddress address, std::function<void()> on_change);

  /// Sends heartbeats until `until_closed` is cancelled, or `disconnect` is called.
  [[nodiscard]] asio::awaitable<void> run(Context until_closed);
  /// Makes the store permanently unreachable, because the config omits the store.
  void disconnect();
  /// Takes notice of a call from the store's node. Errors: invalid_argument if the settings differ.
  [[nodiscard]] Result<void> hear();
  void set_token(const std::string& token);
  /// Is empty until the node has responded.
  [[nodiscard]] const News& news() const { return news_; }
  /// Returns true unless the node is unreachable, or has reached this process.
  [[nodiscard]] bool awaits_recognition() const {
    return !silence_ && news_.caller != self_.process;
  }
  /// Returns true if the node reaches another process at this node's address. That may be this
  /// process's predecessor.
  [[nodiscard]] bool reaches_other_process() const;
  /// Returns true if that has lasted too long for a predecessor.
  [[nodiscard]] bool reaches_clone() const;
  /// Returns how the settings of the node's last response differ from this node's.
  [[nodiscard]] const std::optional<Error>& mismatch() const { return mismatch_; }
  [[nodiscard]] Duration round_trip() const { return round_trip_; }

  /// See node::OtherNodes::send.
  [[nodiscard]] Task<std::string> administer(const Context& context, std::string envelope,
                                             std::string body);
  /// Returns the permit for a call from this store's node. The result must not outlive this object.
  [[nodiscard]] std::shared_ptr<http::HeldPermit> hold(const http::PermitTerms& terms);
  /// Extends the permit of a call to this store's node. Errors: unavailable if that call has ended.
  [[nodiscard]] Result<void> extend(const http::PermitExtension& extension);

  const log::MemberOptions& options() const override { return options_; }
  bool is_opening() const override { return !silence_ && news_.release.empty(); }
  bool is_paused() const override { return news_.report.is_paused && !silence_; }
  const Error* fault() const override;
  Report report() const override;
  Task<ChangePage> changes(const Context& context, const ChangeQuery& query) override;
  Task<Vote> vote(const Context& context, const std::string& key, bool pins) override;
  Task<void> take(const Context& context, const Push& push) override;
  Task<GetResult> open_body(const Context& context, const format::Body& body,
                            const std::optional<ByteRange>& range) override;

 private:
  template <class T>
  [[nodiscard]] Task<T> ask(const Context& context, const http::RpcClient& client, std::string name,
                            std::string request);
  [[nodiscard]] std::string request_with(const auto&... arguments) const {
    return codec::encode(self_.store, arguments...);
  }
  [[nodiscard]] Result<void> check_reachable() const;
  [[nodiscard]] Error explain(const Context& context, Error error) const;
  [[nodiscard]] asio::awaitable<void> exchange(const Context& context);

  World& world_;
  const NodeFacts& self_;
  const log::MemberOptions options_;
  const std::function<void()> on_change_;
  // Each kind of call has its own connections, so that none can wait for another.
  http::RpcClient heartbeats_;
  http::RpcClient rows_;
  http::RpcClient bodies_;
  News news_;
  MonoTime responded_{};
  MonoTime recognized_ = world_.mono_now();  ///< when the node last named no other process
  Duration round_trip_{};
  std::optional<Error> silence_;   ///< why the node counts as unreachable
  std::optional<Error> mismatch_;  ///< of the settings
  CancelSource presence_;          ///< cancelled with `silence_`
  CancelSource connection_;
  ConditionVariable is_due_;
  http::PermitIssuer permits_;
};

}  // namespace godwit::mesh
