#pragma once

#include "primary/nodes/roles.h"
#include "primary/nodes/wire.h"

namespace godwit::log {

inline constexpr Duration kHeartbeatInterval = std::chrono::milliseconds(250);
/// How long a primary that refuses connections must also be silent to count as dead.
inline constexpr Duration kSilenceUntilDead = 3 * kHeartbeatInterval;

/// Returns the timeout with which another node responds before the deadline of `context`.
[[nodiscard]] Duration forwarded_timeout(const Context& context);

/// The settings that must be equal on all nodes, by their keys in the config.
using SharedSettings = std::map<std::string, std::string>;

/// Returns the first setting that differs. A node omits a setting that no longer matters.
[[nodiscard]] std::optional<Error> find_mismatch(const SharedSettings& own,
                                                 const SharedSettings& other);

class RemoteNode;

/// This node, from the view of its links. Thread safety: engine executor only.
class ThisNode {
 public:
  virtual ~ThisNode() = default;

  [[nodiscard]] virtual Roles& roles() = 0;
  // Both calls describe `store`, or for "" the store for which this node speaks.
  /// Returns a Sender without the state.
  [[nodiscard]] virtual Sender introduce(const std::string& store) = 0;
  [[nodiscard]] virtual Heartbeat heartbeat(const std::string& store) = 0;
  /// Learns that a message of `node` has arrived, or that a heartbeat has failed.
  virtual void on_message(RemoteNode& node, bool is_heartbeat) = 0;
  /// Learns of the reply to the heartbeat that was sent at `asked`.
  virtual void on_grant(MonoTime asked, const ReadGrant& grant) = 0;
};

/// How to reach another node. Without a path, the node stands in for one that the config omits.
struct NodeAddress {
  MemberOptions store;  ///< that the node serves
  http::Node node;
  std::string path;  ///< precedes the name of each call
};

struct Transports {
  http::Transport& prompt;  ///< gives up on a silent node within seconds
  http::Transport& patient;
};

/// One store of another node. Thread safety: engine executor only; calls may run concurrently.
class RemoteNode final : public Peer {
 public:
  /// The facts from which a Lease decides.
  struct Contact {
    Heartbeat heartbeat = {};           ///< the latest, whether a request or a reply
    std::optional<Error> failure = {};  ///< of the last heartbeat to the node
    MonoTime responded{};               ///< to a heartbeat
    MonoTime called{};                  ///< with a heartbeat
    MonoTime vouches_until{};           ///< The node cannot find this one dead.
    MonoTime follows_until{};           ///< The node has promised not to start a failover.
    int refusals = 0;                   ///< consecutive refused connections
    std::uint64_t restarts = 0;
    std::uint32_t state_digest = 0;
    bool is_omitted = false;  ///< see `disconnect`
  };
  /// The outer error is that of the network, and the inner one is the node's answer.
  template <class T>
  using Answer = Task<Result<T>>;

  /// `self` and the transports must outlive this object.
  RemoteNode(World& world, ThisNode& self, const Transports& transports, NodeAddress address,
             Duration heartbeat_timeout, Duration lease_period);

  /// Sends heartbeats until `until_closed` is cancelled, or `disconnect` is called.
  [[nodiscard]] asio::awaitable<void> run(Context until_closed);
  /// Makes the node permanently unreachable, because the config omits the node.
  void disconnect();
  [[nodiscard]] asio::awaitable<void> exchange(Context context);
  /// Sends the next heartbeat early. `report_progress` does so only if the node lacks news.
  void hurry();
  void report_progress();
  void set_token(const std::string& token);

  [[nodiscard]] const Contact& contact() const { return contact_; }
  /// Returns true if the last heartbeat has succeeded.
  [[nodiscard]] bool is_responsive() const {
    return !contact_.failure && !is_opening() && !mismatch_;
  }
  /// Returns the Sender of the next message to this node. See ThisNode::introduce.
  [[nodiscard]] Sender introduce(const std::string& store = {});
  /// Takes notice of a message from this node. Errors: those of PermitIssuer::record_clock.
  [[nodiscard]] Result<void> hear(const Sender& sender);
  /// Like `hear`, for a heartbeat. Errors: also invalid_argument if the nodes' settings differ.
  [[nodiscard]] Result<void> hear(const Sender& sender, Heartbeat heartbeat, bool is_request);

  const MemberOptions& options() const override { return options_; }
  bool is_remote() const override { return true; }
  bool is_opening() const override { return !silence_ && contact_.responded == MonoTime(); }
  bool is_paused() const override { return self_.roles().state().member(name()).is_paused; }
  const Error* fault() const override;
  bool is_readable() const override;
  bool is_silent() const override { return world_.mono_now() - heard_ >= kSilenceUntilDead; }
  bool serves_reads() const override { return true; }
  Duration latency() const override { return round_trip_; }
  void check_soon() override { wants_check_ = true; }
  FollowerState state() const override { return follower_; }
  StoreReport report() const override;
  Target& target() override { return target_; }
  Task<LogState> describe(const Context& context) override;
  Task<GetResult> open_body(const Context& context, const format::Body& body,
                            const std::optional<ByteRange>& range) override;
  Task<void> keep_for_review(const Context& context, const format::Row& item) override;

  // The calls of clients, for the primary. The node runs them only in this node's epoch.

  /// Sends the call `name`, which has no effect or may be repeated.
  template <class T, class Arguments>
  [[nodiscard]] Answer<T> query(const Context& context, std::string name, Arguments arguments) {
    GODWIT_CO_TRY(Reply<T> reply, co_await call<T>(context, forwarding_, name,
                                                   forwarded(context, std::move(arguments))));
    co_return reply.error ? fail(*std::move(reply.error)) : Result<T>(std::move(reply.value));
  }
  [[nodiscard]] Answer<group::ReadResult> get(const Context& context, ReadCall read);

  // A failure of the next three calls is reported only when no write of the call can start.

  [[nodiscard]] Answer<Receipt> write(const Context& context, WriteCall write,
                                      transfer::PrefetchedBody* bytes);
  /// See group::RequestChannel::forward.
  [[nodiscard]] Task<void> forward(const Context& context, const group::WholeRequest& request);
  /// See node::OtherNodes::send.
  [[nodiscard]] Task<std::string> administer(const Context& context, std::string envelope,
                                             const std::string& body);

  /// Returns the permit for a call from this node to `store`. The result must not outlive this
  /// object.
  [[nodiscard]] std::shared_ptr<http::HeldPermit> hold(const http::PermitTerms& terms,
                                                       const std::string& store);
  /// Extends the permit of a call to this node. Errors: unavailable if that call has ended.
  [[nodiscard]] Task<void> extend(const http::PermitExtension& extension);

 private:
  class Permitted;
  /// Sends the calls of a primary to the node's follower.
  class RemoteFollower final : public Target {
   public:
    explicit RemoteFollower(RemoteNode& node) : node_(node) {}

    Task<LogState> promise(const Context& context, const Epoch& epoch) override;
    Task<LogState> join(const Context& context, const Join& join) override;
    Task<PageDifferences> compare(const Context& context, const RowPage& page) override;
    Task<void> append(const Context& context, Append message) override;
    Task<void> stage(const Context& context, const Staging& body,
                     transfer::PrefetchedBody& bytes) override;
    Task<void> await_install(const Context& context, const std::string& key,
                             const Position& entry) override;

   private:
    RemoteNode& node_;
  };

  template <class T>
  [[nodiscard]] Forwarded<T> forwarded(const Context& context, T arguments) const {
    return {std::move(arguments), self_.roles().state().epoch, forwarded_timeout(context)};
  }
  template <class T, class Arguments>
  [[nodiscard]] Task<Reply<T>> call(const Context& context, const http::RpcClient& client,
                                    std::string name, Arguments arguments,
                                    transfer::PrefetchedBody* bytes = nullptr) {
    std::string request = codec::encode(introduce(), arguments);
    GODWIT_CO_TRY(const std::string text, co_await send(context, client, name, request, bytes));
    Result<Reply<T>> reply = codec::decode<Reply<T>>(text);
    if (!reply) co_return fail(std::move(reply).error().with(Outcome::unknown));
    std::ignore = hear(reply->sender);  // The next message brings another clock reading.
    co_return reply;
  }
  /// Like `call`, with one kind of error.
  template <class T, class Arguments>
  [[nodiscard]] Task<T> ask(const Context& context, const http::RpcClient& client, std::string name,
                            Arguments arguments, transfer::PrefetchedBody* bytes = nullptr);
  template <class T, class Arguments>
  [[nodiscard]] Answer<std::pair<T, std::unique_ptr<Body>>> download(const Context& context,
                                                                     const http::RpcClient& client,
                                                                     std::string name,
                                                                     Arguments arguments);
  [[nodiscard]] Task<std::string> send(const Context& context, const http::RpcClient& client,
                                       const std::string& name, const std::string& request,
                                       transfer::PrefetchedBody* bytes);

  World& world_;
  ThisNode& self_;
  const MemberOptions options_;
  const Duration heartbeat_timeout_;
  const Duration lease_period_;
  // Each kind of call has its own connections, so that none can wait for another.
  http::RpcClient heartbeats_;
  http::RpcClient entries_;
  http::RpcClient urgent_;
  http::RpcClient bodies_;
  http::RpcClient forwarding_;

  RemoteFollower target_{*this};
  Contact contact_;
  std::uint64_t process_ = 0;
  std::uint64_t last_count_ = 0;
  std::uint64_t last_heartbeat_count_ = 0;
  MonoTime heard_{};  ///< when the last reply arrived
  Duration round_trip_{};
  FollowerState follower_;
  std::map<std::string, FollowerState> told_;  ///< about this node's stores
  std::optional<Error> silence_;               ///< why the node counts as unreachable
  std::optional<Error> mismatch_;              ///< of the settings
  CancelSource presence_;                      ///< cancelled with `silence_`
  CancelSource connection_;
  bool wants_check_ = false;
  bool is_hurried_ = false;
  bool has_progress_ = false;
  ConditionVariable is_due_;
  http::PermitIssuer permits_;
  std::map<std::uint64_t, Context> permitted_;  ///< the calls in flight, by their permits
};

}  // namespace godwit::log
