#pragma once

#include <fmt/format.h>

#include <memory>
#include <set>
#include <string>

#include "group/metrics.h"
#include "peers/admin_calls.h"
#include "peers/push_batcher.h"
#include "peers/remote_store.h"
#include "replica/state/peer.h"
#include "world/signal.h"

namespace godwit::peers {

/// The address of a replica on another node.
struct RemoteOptions {
  http::Node node;
  std::string path;  ///< URL path prefix, for a node behind a proxy; may be empty
  std::string group;
  std::string name;  ///< the store's name in the group
  std::string region;
  Tracer* tracer = nullptr;  ///< optional; learns the traces of the node's writes

  /// Returns the URL path to which a call's name is appended.
  [[nodiscard]] std::string calls() const { return fmt::format("{}/{}/{}/", path, group, name); }
};

/// The HTTP client for a replica on another node. `run` long-polls the node for changes.
class RemotePeer final : public replica::RemoteReplica {
 public:
  /// `own` describes this node. `own` and `transport` must outlive this object, and `transport`
  /// must time out on a silent node.
  RemotePeer(World& world, http::Transport& transport, const NodeInfo& own, RemoteOptions options);

  /// Polls the node until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);

  void set_token(const std::string& token) { client_.set_token(token); }
  /// See primary::OtherNode::set_paused_by_group.
  void set_paused_by_group(bool is_paused) {
    is_paused_by_group_ = is_paused;
    self_.is_paused = is_paused || last_report_.is_paused;
  }

  [[nodiscard]] const std::string& name() const override { return options_.name; }
  [[nodiscard]] const std::string& region() const override { return options_.region; }
  [[nodiscard]] const std::string& node_url() const override { return node_url_; }
  [[nodiscard]] const catalog::ReplicaState& self() const override { return self_; }
  [[nodiscard]] std::size_t uncommitted_writes() const override {
    return last_report_.uncommitted_writes;
  }
  [[nodiscard]] const std::string& last_error() const override { return last_error_; }
  [[nodiscard]] const replica::SelfReport& report() const override { return last_report_.report; }
  [[nodiscard]] Duration round_trip() const override { return round_trip_.value; }
  [[nodiscard]] asio::awaitable<void> changed() override { return changed_.wait(); }
  void wake() override { changed_.notify_all(); }
  [[nodiscard]] Task<catalog::FeedPage> read_feed(const Context& context,
                                                  catalog::FeedPosition after,
                                                  std::size_t max_rows) override;
  [[nodiscard]] Task<catalog::FeedPage> read_cut(const Context& context,
                                                 const replica::CutRequest& request) override;
  [[nodiscard]] Task<replica::LastCut> last_cut(const Context& context,
                                                std::uint32_t epoch) override;
  [[nodiscard]] Task<catalog::FeedPage> read_history(const Context& context, const std::string& key,
                                                     catalog::FeedPosition after) override;
  [[nodiscard]] Task<catalog::FeedEntry> read_key(const Context& context,
                                                  const std::string& key) override;
  [[nodiscard]] Task<catalog::FeedEntry> renounce(const Context& context,
                                                  const catalog::FeedEntry& put) override;
  [[nodiscard]] Task<replica::Vote> state_of(const Context& context,
                                             const std::string& key) override;
  [[nodiscard]] Task<replica::Holding> take(const Context& context,
                                            const replica::Push& push) override {
    return pushes_.send(context, push);
  }
  [[nodiscard]] Task<Bytes> copied_bytes(const Context& context) override;
  [[nodiscard]] Task<std::uint64_t> last_of(const Context& context,
                                            catalog::ReplicaId replica) override;
  [[nodiscard]] Task<void> acknowledge_feed(const Context& context, catalog::ReplicaId reader,
                                            catalog::FeedPosition position) override;
  [[nodiscard]] Store& store() override { return *store_; }
  [[nodiscard]] std::unique_ptr<Store> view_for(catalog::Dot write) override {
    return store_->view_for(write);
  }
  void report_failure() override {}  // `run` polls continuously anyway
  void recheck(const std::string& key) override;
  void suspect(const std::string& key) override;
  [[nodiscard]] const std::optional<Error>& refusal() const override { return refusal_; }
  [[nodiscard]] bool has_duplicate() const override;
  [[nodiscard]] bool has_met_duplicate() const override;

  /// Returns the node's last description of itself, whose `store` is empty until the node responds.
  [[nodiscard]] const NodeInfo& node() const { return last_report_.node; }

  [[nodiscard]] AdminClient& admin() { return admin_; }

  /// Checks that `process` is the process that responds at the node's URL.
  /// Errors: precondition_failed if another process responds there; the errors of the request.
  [[nodiscard]] Task<void> verify_process(const Context& context, const std::string& process);

  /// Records `error` if it means that the remote node rejects this process.
  void record_refusal(const Error& error) {
    const Code code = error.code();
    if (code == Code::precondition_failed || code == Code::invalid_argument) refusal_ = error;
  }

 private:
  [[nodiscard]] Result<ReplicaReport> validate(Result<ReplicaReport> response);
  template <class T>
  [[nodiscard]] Task<T> call(const Context& context, std::string name, std::string arguments) const;
  void record_report(ReplicaReport report);

  const NodeInfo& own_;
  const RemoteOptions options_;
  const std::string node_url_ = options_.node.endpoint.to_string() + options_.path;
  http::RpcClient client_;
  bool is_unresponsive_ = false;  ///< the last poll timed out, and the node has not called since
  std::unique_ptr<RemoteStore> store_;
  PushBatcher pushes_;
  World& world_;
  AdminClient admin_{world_, client_, is_unresponsive_};
  ReplicaReport last_report_;
  MovingAverage round_trip_;
  catalog::ReplicaState self_;
  bool is_paused_by_group_ = false;
  std::string last_error_ = "the node has not responded yet";
  std::optional<Error> refusal_;
  std::string process_;  ///< the ID of the process at the node's URL
  std::optional<MonoTime> duplicate_seen_;
  Signal changed_;
  std::set<std::string> rechecking_;  ///< keys with a `recheck` request in flight
  std::set<std::string> suspecting_;  ///< the same for `suspect`
  CancelSource stopped_;              ///< cancelled when `run` ends
  TaskGroup tasks_;
};

}  // namespace godwit::peers
