#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "replica/peer.h"
#include "replica/replica.h"
#include "world/signal.h"

/// Writes that several stores must have, and reads that several must answer.
///
/// Source: DeCandia et al.: "Dynamo: Amazon's Highly Available Key-value Store", SOSP 2007, 4.5.
namespace godwit::quorum {

/// Stores that have a write beside the one that took it.
class Acks {
 public:
  /// One store, and how it is made to take the write.
  struct Ask {
    std::string store;
    bool seems_away = false;
    std::function<Task<void>(const Context&)> replicate_now;
    Duration timeout{};  ///< of that; 0: none. What it lacks then, the feed brings
  };

  /// `wanted`: how many must have it.
  Acks(std::size_t wanted, std::vector<Ask> others);

  /// Has all take it that do not seem to be away; others beside those that are slow, and in place
  /// of those that fail, while too few have it. `tasks` goes on with what has begun also when
  /// enough have it, until `context` ends.
  static void ask(const std::shared_ptr<Acks>& acks, TaskGroup& tasks, const Context& context);
  /// Returns when enough have it, or all that were asked have answered. Failure: timed_out,
  /// cancelled.
  [[nodiscard]] Task<void> wait(const Context& context);
  [[nodiscard]] bool is_enough() const { return have_.size() >= wanted_; }
  [[nodiscard]] const std::vector<std::string>& have() const { return have_; }
  /// Why the last one that failed did; "": none has.
  [[nodiscard]] const std::string& trouble() const { return trouble_; }

 private:
  [[nodiscard]] static asio::awaitable<void> ask_next(std::shared_ptr<Acks> acks, Context context);
  [[nodiscard]] static asio::awaitable<void> hedge(std::shared_ptr<Acks> acks, TaskGroup& tasks,
                                                   Context context);
  [[nodiscard]] bool wants_another() const { return next_ < order_.size() && !is_enough(); }

  std::size_t wanted_;
  std::vector<Ask> order_;  ///< who seems to be away comes last
  std::size_t next_ = 0;    ///< in that
  std::size_t asking_ = 0;  ///< how many
  std::vector<std::string> have_;
  std::string trouble_;
  CancelSource heard_;
};

struct Question {
  std::string key;
  std::vector<replica::Peer*> order;  ///< the best first
  std::size_t quorum = 1;             ///< that must answer
  Duration patience{};                ///< with one of them
  ConflictPolicy policy{};
};

/// What several stores know of a key together.
struct Newest {
  std::optional<catalog::Version> version;  ///< absent: there is no object
  /// That can answer the read, in the order in which they were asked: they show that version. Where
  /// conflicts are merged they have all others too, and there may be none.
  std::vector<replica::Peer*> holders = {};
  std::vector<replica::Peer*> answered = {};  ///< in the same order
  catalog::Clock known = {};                  ///< also what was replaced
};

/// Asks the first `quorum` stores, and others beside those that are slow, or in place of those that
/// fail or take longer than `patience`. Newcomers count only where all of `order` answer. Failure:
/// unavailable when too few answer. Cost: a HEAD for
/// each.
[[nodiscard]] Task<Newest> find_newest(const Context& context, const Question& question);

}  // namespace godwit::quorum
