#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "topology/primary_lease.h"

namespace godwit::topology {

/// A store that begins as primary may lack writes that other stores have acknowledged. It does not
/// wait for those: until it has read the feed of another store, it asks that one about each key
/// that it reads or writes.
///
///   t=0  S acknowledges `plan`, which F has and N has not. S is lost, and N becomes primary.
///   t=1  A client reads `plan`. N asks F, copies it from there, and answers.
///   t=2  N has read F's feed as far as it went at t=1. It asks F no more.
///
/// The same holds after a restart, for the machine may have been restored from a snapshot. Of a
/// node that is silent only what its feed has told counts; of a lost primary (GroupState::fenced)
/// nothing. Failure of all calls: that of the others. Concurrency: engine executor.
class Takeover {
 public:
  /// `lease`: null where one node serves all stores. All of them outlive this.
  Takeover(World& world, MultiPrimary& stores, PrimaryRole& role, const PrimaryLease* lease)
      : world_(world), stores_(stores), role_(role), lease_(lease) {}

  /// Notes whose feeds the primary has read, until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Whether no other store may have what the primary lacks.
  [[nodiscard]] bool is_done();
  /// Whether the primary has yet to read a store of this node whose catalog was lost: then it may
  /// lack any number of objects.
  [[nodiscard]] bool is_rebuilding();
  /// Before a read: brings the primary what the others have of the key.
  [[nodiscard]] Task<void> fetch(const Context& context, const Member& primary,
                                 const std::string& key);
  /// Before a write: all that they know of the key, which the write replaces.
  [[nodiscard]] Task<catalog::Clock> known_of(const Context& context, const Member& primary,
                                              const std::string& key);

 private:
  struct Source {
    replica::Peer* peer = nullptr;
    const Member* member = nullptr;  ///< null for a store of another node
    catalog::ReplicaId feed = 0;     ///< 0: it has not told where its feed ends
    catalog::FeedPosition end = 0;
    bool is_read = false;
  };
  [[nodiscard]] std::deque<Source>& sources();
  [[nodiscard]] Task<void> until_compared(const Context& context, const Member& primary,
                                          const Source& source, const std::string& key) const;
  [[nodiscard]] bool counts(const Source& source) const;
  [[nodiscard]] bool is_asked(const Source& source) const;
  [[nodiscard]] Task<std::optional<catalog::Offer>> ask(const Context& context,
                                                        const Member& primary, const Source& source,
                                                        const std::string& key) const;
  [[nodiscard]] Task<void> advance(const Context& context, Source& source);

  World& world_;
  MultiPrimary& stores_;
  PrimaryRole& role_;
  const PrimaryLease* lease_;
  std::optional<std::uint32_t> epoch_;  ///< of `sources_`
  std::deque<Source>
      sources_;  ///< one for each store that there ever was; they stay where they are
};

}  // namespace godwit::topology
