#pragma once

#include "primary/arrivals.h"
#include "primary/follower.h"
#include "primary/succession.h"

namespace godwit::log {

/// A store of this process. Opens the store's replica as soon as possible, and keeps checking the
/// store. Thread safety: engine executor only.
class Member final : public Peer {
 public:
  /// The member's group.
  class Group {
   public:
    virtual ~Group() = default;
    /// Returns the stores of this process.
    [[nodiscard]] virtual std::vector<Member*> members() = 0;
    /// Returns all stores, the primary first.
    [[nodiscard]] virtual std::vector<Peer*> peers() = 0;
    /// Learns that the journal of `store` has made progress, or that its health has changed.
    virtual void on_change(Peer& store) = 0;
  };

  /// `group` and the resources must outlive this object.
  Member(World& world, Group& group, Replica::Resources resources, MemberOptions options);

  /// Opens and checks the store until `context` is cancelled, or the store has left.
  [[nodiscard]] asio::awaitable<void> run(Context context);

  enum class Sequel : std::uint8_t {
    reopen,
    refill,  ///< Forget the catalog and the store's disk, and then reopen.
    leave
  };
  /// Has `run` close the replica, which stays usable as a closed one. REQUIRES: no leader has it.
  void close_soon(Sequel sequel);
  /// Closes the replica, if it is open. See Replica::close. REQUIRES: `run` has ended.
  [[nodiscard]] asio::awaitable<void> close(const Context& context);
  [[nodiscard]] bool is_open() const { return is_open_; }

  /// Takes the priority and the limits of `options`.
  void set_limits(const MemberOptions& options);
  /// Switches between frequent checks of the store and the configured interval.
  void set_check_interval(std::optional<Duration> interval);
  void set_paused(bool is_paused);
  void set_serves_reads(bool serves_reads) { serves_reads_ = serves_reads; }

  [[nodiscard]] Store& store() const { return resources_.store; }
  /// Returns null until the store has been opened. Each replica lives as long as the member.
  [[nodiscard]] Replica* replica() const { return replica_.get(); }
  /// REQUIRES: the store is open.
  [[nodiscard]] Follower& follower() const { return *follower_; }

  /// Passes each applied entry to `observer`, or to `arrivals` if that is null. REQUIRES: the store
  /// has been opened.
  void observe_entries(std::function<void(const format::Entry&)> observer);
  [[nodiscard]] const Arrivals& arrivals() const { return arrivals_; }

  const MemberOptions& options() const override { return options_; }
  bool is_remote() const override { return false; }
  bool is_opening() const override { return (sequel_ || !is_open_) && last_check_.has_value(); }
  bool is_paused() const override { return is_paused_; }
  const Error* fault() const override;
  bool is_readable() const override;
  bool serves_reads() const override { return serves_reads_; }
  Duration latency() const override { return latency_; }
  void check_soon() override;
  FollowerState state() const override { return follower_ ? follower_->state() : FollowerState(); }
  StoreReport report() const override;
  Target& target() override { return *follower_; }
  Task<LogState> describe(const Context& context) override;
  Task<GetResult> open_body(const Context& context, const format::Body& body,
                            const std::optional<ByteRange>& range) override;
  Task<void> keep_for_review(const Context& context, const format::Row& item) override;

  /// Returns true if the last three checks have failed, and the first was at least `time` ago.
  [[nodiscard]] bool is_down_for(Duration time) const;
  /// Returns true if another process has opened the store.
  [[nodiscard]] bool is_displaced() const {
    return is_open_ && !sequel_ && replica_->run().error();
  }
  [[nodiscard]] bool is_filling() const;

  // These calls use only the catalog's database. The last epoch survives a new catalog.

  /// Reads a row even if the store has not been opened.
  [[nodiscard]] Task<OptionalRow> find_cached(const Context& context, const RowKey& key);
  [[nodiscard]] Task<std::optional<LastEpoch>> read_last_epoch();
  [[nodiscard]] Task<void> save_last_epoch(const LastEpoch& last);

 private:
  class Others;

  [[nodiscard]] Task<void> open_replica(const Context& context);
  [[nodiscard]] Task<void> check(const Context& context);
  [[nodiscard]] asio::awaitable<void> wait_for_next_check(const Context& context);
  [[nodiscard]] Health health() const;
  void notify();

  World& world_;
  Group& group_;
  const std::unique_ptr<OtherStores> others_;
  Replica::Resources resources_;
  MemberOptions options_;
  Arrivals arrivals_{world_, options_};
  Health reported_health_ = Health::unknown;
  /// Calls in flight may still use these closed replicas.
  std::vector<std::pair<std::unique_ptr<Replica>, std::unique_ptr<Follower>>> earlier_;
  std::unique_ptr<Replica> replica_;
  std::unique_ptr<Follower> follower_;
  bool is_open_ = false;
  std::optional<Sequel> sequel_;  ///< set until the replica is closed
  CancelSource check_;
  Result<void> last_check_;
  int failed_checks_ = 0;
  MonoTime failing_since_{};
  Duration latency_{};
  std::optional<Duration> check_interval_;
  bool is_check_wanted_ = false;
  bool is_paused_ = false;
  bool serves_reads_ = true;
  ConditionVariable is_due_;
};

/// Returns the facts about `store` for a succession. `log` is absent if the store was not reached.
[[nodiscard]] Candidate candidate_of(const Peer& store, const std::optional<LogState>& log);

}  // namespace godwit::log
