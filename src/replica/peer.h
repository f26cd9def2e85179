#pragma once

#include <string>

#include "catalog/catalog.h"
#include "godwit/types.h"
#include "store/store.h"

namespace godwit::replica {

/// What a replica answers where several must.
struct Vote {
  catalog::Record record;  ///< `context`: all that is known there
  /// Why it does not count as long as another replica is silent (newcomer.h); "": it does.
  std::string missing = {};
};

/// How a replica is doing, as its own node sees it.
struct SelfReport {
  Health health = Health::unknown;
  std::string last_error;      ///< why it is not healthy, or lacks what it does
  bool caught_up = false;      ///< it lacks nothing that it has heard of
  std::uint64_t tasks = 0;     ///< writes of others that it lacks
  WallTime lacks_since{};      ///< when the oldest of them was made; 1970: there is none
  std::uint64_t in_doubt = 0;  ///< keys at which an older write may still land
  std::uint64_t replicated = 0;
  Bytes bytes = 0;  ///< of those
  WallTime counted_since{};
  bool operator==(const SelfReport&) const = default;
};

/// Another replica of the group, as those that follow it see it: it is in this process, or on
/// another node (src/peers).
///
/// Failure of all calls: the catalog's; unavailable, timed_out where the node does not answer.
/// Concurrency: engine executor.
class Peer {
 public:
  virtual ~Peer() = default;

  [[nodiscard]] virtual const std::string& name() const = 0;  ///< of its store in the group
  [[nodiscard]] virtual const std::string& region() const = 0;
  /// What it has told of itself last. Of id 0: nothing yet.
  [[nodiscard]] virtual const catalog::ReplicaState& self() const = 0;
  /// Writes that it has answered, and that are not in its feed yet.
  [[nodiscard]] virtual std::size_t unrecorded() const = 0;
  /// Why it does not answer; "": it does.
  [[nodiscard]] virtual const std::string& trouble() const = 0;
  /// Returns when any of that may have changed.
  [[nodiscard]] virtual asio::awaitable<void> changed() = 0;
  /// Lets go of all who wait for that.
  virtual void wake() = 0;

  /// Its feed after a position: at most `most` rows.
  [[nodiscard]] virtual Task<catalog::Page> read_feed(const Context& context,
                                                      catalog::FeedPosition after,
                                                      std::size_t most) = 0;
  /// All that it knows of one key.
  [[nodiscard]] virtual Task<catalog::Offer> read_key(const Context& context,
                                                      const std::string& key) = 0;
  /// What its store shows of a key and its catalog knows.
  [[nodiscard]] virtual Task<Vote> state_of(const Context& context, const std::string& key) = 0;
  /// `reader` has its feed up to there for good: so it may forget removed keys.
  [[nodiscard]] virtual Task<void> note_read(const Context& context, catalog::ReplicaId reader,
                                             catalog::FeedPosition position) = 0;
  /// Its objects, to be read.
  [[nodiscard]] virtual Store& store() = 0;
  /// It has not answered a call. Soon it is asked how it is.
  virtual void note_failure() = 0;
  /// Soon: something else was found at its store than it has offered.
  virtual void recheck(const std::string& key) = 0;
};

/// A replica on another node, which follows those of this one by itself.
class RemoteReplica : public Peer {
 public:
  /// As its node told last: see `trouble` for whether that still answers.
  [[nodiscard]] virtual const SelfReport& report() const = 0;
  /// Has it take at once what `from`, a replica of this node, knows of a key.
  [[nodiscard]] virtual Task<void> take(const Context& context, const std::string& from,
                                        const catalog::Offer& known) = 0;
  /// The last write of a replica that is known there; 0: none.
  [[nodiscard]] virtual Task<std::uint64_t> last_of(const Context& context,
                                                    catalog::ReplicaId replica) = 0;
  /// Why nothing is exchanged, as it was heard last. precondition_failed: that node takes another
  /// process for this one; else both have other settings, or that node does not know this one.
  [[nodiscard]] virtual const std::optional<Error>& refusal() const = 0;
  /// Two processes call themselves like that node: the one that is not followed was refused.
  [[nodiscard]] virtual bool has_duplicate() const = 0;
  /// The same of this node: that one has refused the other process.
  [[nodiscard]] virtual bool has_met_duplicate() const = 0;
};

}  // namespace godwit::replica
