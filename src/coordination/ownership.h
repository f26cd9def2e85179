#pragma once

#include <functional>
#include <map>
#include <memory>

#include "coordination/etcd.h"
#include "coordination/owner_directory.h"
#include "coordination/port_watch.h"
#include "coordination/tenure.h"
#include "godwit/log.h"

namespace godwit {

/// Divides the shards of a region among its live nodes, and keeps an OwnerDirectory current.
/// Decision 69 has the rules, and tests/model/ownership their model.
///
/// The keys PREFIX/REGION/nodes/LEASE and PREFIX/REGION/owners/SHARD have the value "NODE URL", and
/// end with the node's lease. A node that wants no shards *withdraws* by emptying its key in
/// nodes/. Its key PREFIX/REGION/ports/LEASE keeps the value, so that the other nodes still ping
/// it.
///
/// An owner that has lost its store, a catalog (Tenure::report_failure) or its port (PortWatch)
/// releases its shards only to a node that can serve them:
///
///   t=0.0  Node A has lost the store. A withdraws, but keeps its shards.
///   t=0.1  Node B sees a withdrawn owner, tests the store, and writes its own key again.
///   t=0.2  A sees a key that is newer than its own, and releases its shards. B claims them.
///
/// If B's test fails, B withdraws too, so an outage of the store itself moves no shard.
/// Thread safety: event loop thread only.
class Ownership {
 public:
  static constexpr std::chrono::seconds kLeasePeriod{3};

  /// Opens a shard, serves it until the token is cancelled, and closes it.
  using Serve =
      std::function<Task<void>(std::uint32_t shard, std::shared_ptr<Tenure>, CancelToken)>;
  struct Options {
    std::string prefix;
    std::string region;  ///< empty: claim nothing, and only follow the other regions
    std::string node;
    std::string url;
    std::uint32_t shards = 1;
    Serve serve;
    /// Checks that this node could open a shard. After a failure, no claim is made until it passes.
    std::function<Task<void>()> probe;
    /// Checks that this node could serve a shard, which also needs a store that accepts writes.
    std::function<Task<void>(const Context&)> self_test;
    PortWatch::Ping ping;
    std::function<std::uint64_t()> pings_received;
  };

  /// The references must outlive this object.
  Ownership(World& world, etcd::Client& etcd, OwnerDirectory& directory, LogSink& log,
            Options options)
      : world_(world),
        etcd_(etcd),
        directory_(directory),
        log_(log),
        options_(std::move(options)) {}

  /// Starts claiming shards. Await `stop` before destruction.
  void start();
  /// Closes this node's shards for good. The directory stays current until `stop`.
  [[nodiscard]] asio::awaitable<void> leave();
  /// Calls `leave`, and revokes the lease.
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  struct Held {
    std::shared_ptr<Tenure> tenure;
    MonoTime since{};
    CancelSource stop = {};
  };
  using Rows = std::map<std::string, etcd::KeyValue>;

  [[nodiscard]] asio::awaitable<void> keep_lease();
  [[nodiscard]] asio::awaitable<void> watch_tenures();
  [[nodiscard]] asio::awaitable<void> follow();
  [[nodiscard]] Task<void> step();
  void publish(const etcd::Snapshot& snapshot);
  [[nodiscard]] std::optional<etcd::KeyValue> next_correction(Rows& rows) const;
  [[nodiscard]] std::int64_t newest_candidacy(const Rows& rows) const;
  [[nodiscard]] std::int64_t newest_withdrawal(Rows& rows) const;
  void arrange_handover(Rows& rows);
  [[nodiscard]] std::optional<std::uint32_t> balance(Rows& rows);
  [[nodiscard]] Task<void> claim(const Context& context, std::uint32_t shard,
                                 std::int64_t revision);
  [[nodiscard]] asio::awaitable<void> hold(std::uint32_t shard);
  [[nodiscard]] asio::awaitable<void> probe_until_fit();
  [[nodiscard]] asio::awaitable<void> answer_withdrawal(std::int64_t revision);
  [[nodiscard]] asio::awaitable<void> withdraw_until_healthy();
  [[nodiscard]] asio::awaitable<bool> passes_self_test();
  void begin_probation();
  [[nodiscard]] bool is_failing() const;
  [[nodiscard]] bool is_candidate() const;
  [[nodiscard]] std::string key_of(std::string_view folder, std::int64_t name) const;
  [[nodiscard]] std::string own_value() const { return options_.node + " " + options_.url; }
  [[nodiscard]] bool has_lease() const { return lease_ != 0 && world_.mono_now() < lease_until_; }

  World& world_;
  etcd::Client& etcd_;
  OwnerDirectory& directory_;
  LogSink& log_;
  const Options options_;
  PortWatch port_{log_, options_.ping, options_.pings_received};
  std::int64_t lease_ = 0;
  MonoTime lease_until_{};
  bool is_probing_ = false;
  bool is_unhealthy_ = false;  ///< `withdraw_until_healthy` is running
  bool is_answering_ = false;  ///< `answer_withdrawal` is running
  std::int64_t answered_ = 0;  ///< the revision of the last withdrawal that a passed test followed
  /// During its probation, a node takes only the shards that no other node wants.
  MonoTime probation_until_ = MonoTime::min();
  Duration probation_{};
  std::map<std::uint32_t, Held> held_;
  std::map<std::uint32_t, MonoTime> free_since_;
  bool has_surplus_ = false;
  bool is_leaving_ = false;
  CancelSource changed_;  ///< ends the current wait of `step`
  CancelSource stopped_;
  const Context context_ = Context(world_).with_cancel(stopped_.token());
  TaskGroup shards_{world_.executor()};
  TaskGroup tasks_{world_.executor()};
};

}  // namespace godwit
