#pragma once

#include "group/stall_watch.h"
#include "group/status_watch.h"
#include "primary/replica_set.h"

namespace godwit::log {

/// Returns the message of the event `primary_moved`.
[[nodiscard]] std::string describe_move(const MoveReport& move);

/// Turns the changes in the status of a group with a primary into events, and reports the clients'
/// calls that hang. Thread safety: engine executor only.
class Monitor {
 public:
  /// `failures` and `events` must outlive this object.
  Monitor(World& world, FailureLog& failures, Events& events, const group::StatusLimits& limits)
      : world_(world), failures_(failures), events_(events), limits_(limits) {}

  /// Makes a store report its arrivals and its health to this object, which must outlive the store.
  void attach(MemberOptions& store);
  /// Watches `status` until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context, ReplicaSet& stores,
                                          std::function<GroupStatus()> status);
  void set_limits(const group::StatusLimits& limits) { limits_ = limits; }

  [[nodiscard]] group::StallWatch& reads() { return reads_; }
  /// Is not for streamed writes, whose speed depends on the client.
  [[nodiscard]] group::StallWatch& writes() { return writes_; }
  /// Takes notice of the result of a client's put at `primary`.
  void record_put(const Member& primary, const Result<Receipt>& result);
  /// Adds the refusal of the last put, if the primary's store has caused it.
  void add_refusal(GroupStatus& status) const;

 private:
  void check_primary(const GroupStatus& status);
  void check_displaced(const Member& store);
  [[nodiscard]] Result<void> check_speed(const GroupStatus& status) const;

  World& world_;
  FailureLog& failures_;
  Events& events_;
  group::StatusLimits limits_;
  group::StatusWatch targets_{events_};
  group::StallWatch reads_{world_};
  group::StallWatch writes_{world_};
  MonoTime overloaded_until_{};
  std::optional<Refusal> refusal_;
  std::string lost_primary_;  ///< empty while the primary works
  bool is_coordinator_failing_ = false;
  std::set<std::string> displaced_;
  ConditionVariable is_due_;
};

}  // namespace godwit::log
