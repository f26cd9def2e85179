#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "group/replica_set.h"
#include "world/condition.h"

/// Quorum writes and quorum reads.
///
/// Source: DeCandia et al.: "Dynamo: Amazon's Highly Available Key-value Store", SOSP 2007, 4.5.
namespace godwit::group {

/// Returns the number of stores that must hold a write in `mode`.
[[nodiscard]] std::size_t write_quorum_for(const ReplicaSet& replicas, Mode mode);
/// Returns true if the quorums overlap, so that a read sees all previously acknowledged writes.
[[nodiscard]] bool quorums_overlap(const ReplicaSet& replicas);

/// Collects acknowledgements of a write from the stores other than the one that accepted it.
class AckCollector {
 public:
  /// One store, and the function that replicates the write to it.
  struct Request {
    std::string store;
    bool seems_unreachable = false;
    std::function<Task<void>(const Context&)> send;
    Duration timeout{};  ///< 0: none. On timeout, background replication takes over
    /// The write can take long, so `timeout` limits only the time without progress, for as long as
    /// the write needs acknowledgements.
    bool may_copy = false;
    /// Returns ProgressMeter::moved of the store.
    std::function<Task<Bytes>(const Context&)> progress = {};
    MonoTime* moved_at = nullptr;  ///< if set, receives the time of each observed progress
  };

  /// `needed` is the number of acknowledgements required from `requests`.
  AckCollector(std::size_t needed, std::vector<Request> requests);

  /// Sends the write to all stores that appear reachable. While acknowledgements are missing, also
  /// tries the remaining stores when a request is slow or fails. Requests continue in `tasks` after
  /// the quorum is reached, until `context` ends.
  static void start(const std::shared_ptr<AckCollector>& acks, TaskGroup& tasks,
                    const Context& context);
  /// Waits until enough stores have acknowledged or all requests have finished.
  /// Errors: timed_out, cancelled.
  [[nodiscard]] Task<void> wait(const Context& context);
  [[nodiscard]] bool has_quorum() const { return acknowledged_.size() >= needed_; }
  /// Returns the names of the stores that have acknowledged the write.
  [[nodiscard]] const std::vector<std::string>& acknowledged() const { return acknowledged_; }
  /// Returns the names of the stores that have recorded the write as a hole (Reason::hole).
  [[nodiscard]] const std::vector<std::string>& holes() const { return holes_; }
  /// Returns the error of the last failed request, as unavailable with the name of its store.
  [[nodiscard]] const std::optional<Error>& last_error() const { return last_error_; }

 private:
  [[nodiscard]] static asio::awaitable<void> send_next(std::shared_ptr<AckCollector> acks,
                                                       Context context);
  [[nodiscard]] static asio::awaitable<void> hedge(std::shared_ptr<AckCollector> acks,
                                                   TaskGroup& tasks, Context context);
  [[nodiscard]] Task<void> send(const Context& context, const Request& request) const;
  [[nodiscard]] Task<void> send_paced(const Context& context, const Request& request) const;
  [[nodiscard]] asio::awaitable<void> cancel_if_stalled(const Context& context,
                                                        const Request& request,
                                                        CancelSource& ended) const;
  [[nodiscard]] bool should_send_another() const {
    return next_ < requests_.size() && !has_quorum();
  }

  std::size_t needed_;
  std::vector<Request> requests_;  ///< stores that appear unreachable come last
  std::size_t next_ = 0;           ///< index of the next store to try
  std::size_t in_flight_ = 0;      ///< requests in flight
  std::vector<std::string> acknowledged_;
  std::vector<std::string> holes_;
  std::optional<Error> last_error_;
  ConditionVariable finished_;  ///< notified when `wait` may return
};

/// The parameters of `find_newest`.
struct QuorumRead {
  std::string key;
  std::vector<replica::Peer*> order;  ///< the replicas, most preferred first
  std::size_t quorum = 1;             ///< number of responses required
  Duration timeout{};                 ///< timeout per replica
  ConflictPolicy policy{};
};

/// The combined result of a quorum read of one key.
struct NewestVersion {
  std::optional<catalog::Version> version;  ///< the winning version; absent if there is no object
  /// The replicas that hold `version` and can serve the read, in query order. Under
  /// ConflictPolicy::merge a holder must have all concurrent versions, so the list can be empty.
  std::vector<replica::Peer*> holders = {};
  std::vector<replica::Peer*> responders = {};  ///< the replicas that responded, in query order
  catalog::VersionVector context = {};          ///< version vector of all versions that were seen
};

/// Finds the winning version of a key by querying the first `quorum` replicas, and further replicas
/// when a request is slow, fails or times out. New replicas (replica/trust/newcomer.h) count only
/// if all replicas respond. Errors: unavailable if too few replicas respond. Cost: one HEAD per
/// queried replica.
[[nodiscard]] Task<NewestVersion> find_newest(const Context& context, const QuorumRead& read);

}  // namespace godwit::group
