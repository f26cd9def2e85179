#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "replica/peer.h"
#include "replica/replica.h"
#include "world/signal.h"

/// Quorum writes and quorum reads.
///
/// Source: DeCandia et al.: "Dynamo: Amazon's Highly Available Key-value Store", SOSP 2007, 4.5.
namespace godwit::group {

/// Collects acknowledgements of a write from the stores other than the one that accepted it.
class Acks {
 public:
  /// One store, and the function that replicates the write to it.
  struct Ask {
    std::string store;
    bool seems_unreachable = false;
    std::function<Task<void>(const Context&)> replicate_now;
    Duration timeout{};  ///< 0: none. After a timeout, the feed delivers the write
  };

  /// `wanted` is the number of acknowledgements required from `others`.
  Acks(std::size_t wanted, std::vector<Ask> others);

  /// Sends the write to all stores that appear reachable. While acknowledgements are missing, also
  /// tries the remaining stores when a request is slow or fails. Requests continue in `tasks` after
  /// the quorum is reached, until `context` ends.
  static void ask(const std::shared_ptr<Acks>& acks, TaskGroup& tasks, const Context& context);
  /// Waits until enough stores have acknowledged or all requests have finished.
  /// Errors: timed_out, cancelled.
  [[nodiscard]] Task<void> wait(const Context& context);
  [[nodiscard]] bool is_enough() const { return have_.size() >= wanted_; }
  [[nodiscard]] const std::vector<std::string>& have() const { return have_; }
  /// Returns the error of the last failed request, or an empty string.
  [[nodiscard]] const std::string& trouble() const { return trouble_; }

 private:
  [[nodiscard]] static asio::awaitable<void> ask_next(std::shared_ptr<Acks> acks, Context context);
  [[nodiscard]] static asio::awaitable<void> hedge(std::shared_ptr<Acks> acks, TaskGroup& tasks,
                                                   Context context);
  [[nodiscard]] bool wants_another() const { return next_ < order_.size() && !is_enough(); }

  std::size_t wanted_;
  std::vector<Ask> order_;  ///< stores that appear unreachable come last
  std::size_t next_ = 0;    ///< index of the next store to try
  std::size_t asking_ = 0;  ///< requests in flight
  std::vector<std::string> have_;
  std::string trouble_;
  CancelSource heard_;
};

struct Question {
  std::string key;
  std::vector<replica::Peer*> order;  ///< the replicas, most preferred first
  std::size_t quorum = 1;             ///< number of responses required
  Duration patience{};                ///< timeout per replica
  ConflictPolicy policy{};
};

/// The combined result of a quorum read of one key.
struct Newest {
  std::optional<catalog::Version> version;  ///< the winning version; absent if there is no object
  /// The replicas that hold `version` and can serve the read, in query order. Under
  /// ConflictPolicy::merge a holder must have all concurrent versions, so the list can be empty.
  std::vector<replica::Peer*> holders = {};
  std::vector<replica::Peer*> answered = {};  ///< the replicas that responded, in query order
  catalog::Clock known = {};                  ///< covers all current and replaced versions
};

/// Finds the winning version of a key by querying the first `quorum` replicas, and further replicas
/// when a request is slow, fails or times out. New replicas (replica/newcomer.h) count only if all
/// replicas respond.
/// Errors: unavailable if too few replicas respond. Cost: one HEAD per queried replica.
[[nodiscard]] Task<Newest> find_newest(const Context& context, const Question& question);

}  // namespace godwit::group
