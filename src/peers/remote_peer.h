#pragma once

#include <memory>
#include <set>
#include <string>

#include "peers/remote_store.h"
#include "replica/peer.h"
#include "world/signal.h"

namespace godwit::peers {

/// Which replica of which node.
struct RemoteOptions {
  http::Node node;
  std::string path;  ///< before those of its calls, where a proxy stands before it; "": none
  std::string group;
  std::string name;  ///< of the store there, in the group
  std::string region;

  /// To which the name of a call is added.
  [[nodiscard]] std::string calls() const { return path + "/" + group + "/" + name + "/"; }
};

/// A replica on another node. `run` asks it all the time what is new there.
class RemotePeer final : public replica::RemoteReplica {
 public:
  /// `transport` and `own`, what this node says of itself, outlive this. `transport` gives up on a
  /// node that is silent.
  RemotePeer(World& world, http::Transport& transport, const NodeInfo& own, RemoteOptions options);

  /// Until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);

  void set_token(const std::string& token) { caller_.set_token(token); }

  [[nodiscard]] const std::string& name() const override { return options_.name; }
  [[nodiscard]] const std::string& region() const override { return options_.region; }
  [[nodiscard]] const catalog::ReplicaState& self() const override { return self_; }
  [[nodiscard]] std::size_t unrecorded() const override { return known_.unrecorded; }
  [[nodiscard]] const std::string& trouble() const override { return trouble_; }
  [[nodiscard]] const replica::SelfReport& report() const override { return known_.report; }
  [[nodiscard]] asio::awaitable<void> changed() override { return changed_.wait(); }
  void wake() override { changed_.notify_all(); }
  [[nodiscard]] Task<catalog::Page> read_feed(const Context& context, catalog::FeedPosition after,
                                              std::size_t most) override;
  [[nodiscard]] Task<catalog::Offer> read_key(const Context& context,
                                              const std::string& key) override;
  [[nodiscard]] Task<replica::Vote> state_of(const Context& context,
                                             const std::string& key) override;
  [[nodiscard]] Task<void> take(const Context& context, const std::string& from,
                                const catalog::Offer& known) override;
  [[nodiscard]] Task<std::uint64_t> last_of(const Context& context,
                                            catalog::ReplicaId replica) override;
  [[nodiscard]] Task<void> note_read(const Context& context, catalog::ReplicaId reader,
                                     catalog::FeedPosition position) override;
  [[nodiscard]] Store& store() override { return *store_; }
  void note_failure() override {}  // it is asked all the time
  void recheck(const std::string& key) override;
  [[nodiscard]] const std::optional<Error>& refusal() const override { return refusal_; }
  [[nodiscard]] bool has_duplicate() const override;
  [[nodiscard]] bool has_met_duplicate() const override;

  /// Whether this is the process that answers at the node's URL. Failure: precondition_failed for
  /// another one; what the node says.
  [[nodiscard]] Task<void> recognize(const Context& context, const std::string& process);

  /// Keeps a failure by which that node refuses this process.
  void note_refusal(const Error& error) {
    const Code code = error.code();
    if (code == Code::precondition_failed || code == Code::invalid_argument) refusal_ = error;
  }

 private:
  [[nodiscard]] Result<Known> check(Result<Known> heard);
  template <class T>
  [[nodiscard]] Task<T> call(const Context& context, std::string name, std::string arguments) const;
  void hear(Known known);
  [[nodiscard]] asio::awaitable<void> ask_to_recheck(std::string key);

  const NodeInfo& own_;
  const RemoteOptions options_;
  http::Caller caller_;
  bool is_silent_ = false;  ///< its last answer has timed out, and it has not called since
  std::unique_ptr<Store> store_;
  World& world_;
  Known known_;
  catalog::ReplicaState self_;
  std::string trouble_ = "it has not answered yet";
  std::optional<Error> refusal_;
  std::string process_;  ///< that answers there
  std::optional<MonoTime> duplicate_seen_;
  Signal changed_;
  std::set<std::string> rechecked_;  ///< keys of which it is told now
  CancelSource stopped_;             ///< with `run`
  TaskGroup tasks_;
};

}  // namespace godwit::peers
