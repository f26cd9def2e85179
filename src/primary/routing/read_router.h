#pragma once

#include <memory>
#include <string>
#include <vector>

#include "primary/commit/commit_gate.h"
#include "primary/commit/inherited_versions.h"
#include "primary/role/takeover.h"
#include "primary/routing/hedged_read.h"
#include "primary/routing/local_reads.h"
#include "primary/routing/primary_locator.h"

namespace godwit::primary {

/// Chooses the store that serves each read or listing. A target serves a key only if it has the
/// primary's version of the key, so every read that names no store passes through `read_primary`,
/// unless the read may be local and LocalReads allows it.
/// The public calls are those of PrimaryReplica. Thread safety: engine executor only.
class ReadRouter {
 public:
  /// `preference` applies to reads that specify none. All references must outlive this object.
  ReadRouter(const LocalNode& node, const PrimaryLease& lease, PrimaryLocator& locator,
             Takeover& takeover, CommitGate& gate, InheritedVersions& inherited, Members& members,
             const LocalReads& local_reads, ReadPreference preference)
      : node_(node),
        lease_(lease),
        locator_(locator),
        takeover_(takeover),
        gate_(gate),
        inherited_(inherited),
        members_(members),
        local_reads_(local_reads),
        default_preference_(preference) {}

  [[nodiscard]] Task<group::ReadResult> get(const Context& context, const std::string& key,
                                            const ReadOptions& options);
  [[nodiscard]] Task<Head> head(const Context& context, const std::string& key,
                                const ReadOptions& options);
  [[nodiscard]] std::unique_ptr<Listing> list(const ListOptions& range, const ReadOptions& options);
  /// Returns the primary's versions of `key` from its catalog, without contacting a store.
  [[nodiscard]] Task<NewestRecord> newest(const Context& context, const std::string& key);
  /// `group` is the facade that this router belongs to.
  [[nodiscard]] Task<group::RecordChanges> record_changes(const Context& context,
                                                          group::GroupInterface& group,
                                                          const group::RecordQuery& query);
  /// Returns the state of the primary's feed, and asks for a read lease for the store `holder`.
  [[nodiscard]] Task<FeedProgress> progress(const Context& context, const std::string& holder);
  /// Returns true if this node's target may serve a request of `kind`, which then stays here.
  [[nodiscard]] bool may_serve_locally(group::RequestKind kind) const;
  /// See RequestChannel.
  [[nodiscard]] bool has_local_store(group::RequestKind kind) const {
    return local_store(kind) != nullptr;
  }
  [[nodiscard]] const HedgeCounts& hedges() const { return hedges_; }

 private:
  class RoutedListing;

  // `Local` and `Remote` return Task<T>. They take a Context, and a Member or an OtherNode.
  template <class T, class Local, class Remote>
  [[nodiscard]] Task<T> read(const Context& context, const std::string& key,
                             const ReadOptions& options, const Local& local, const Remote& remote);
  template <class T, class Local, class Remote>
  [[nodiscard]] Task<T> read_primary(const Context& context, const std::string& key,
                                     const Local& local, const Remote& remote);
  template <class T, class Local, class Remote>
  [[nodiscard]] Task<T> at_primary(const Context& context, const Local& local,
                                   const Remote& remote);
  template <class T, class Local>
  [[nodiscard]] Task<T> read_committed(const Context& context, Member& primary,
                                       const std::string& key, const Local& local);
  [[nodiscard]] Result<std::vector<Member*>> named_store(const std::string& store) const;
  [[nodiscard]] std::vector<Member*> preferred_stores(const ReadOptions& options);
  [[nodiscard]] Member* local_store(group::RequestKind kind) const;
  [[nodiscard]] Member* local_store(group::RequestKind kind, const std::string& key,
                                    const ReadOptions& options) const;
  [[nodiscard]] Task<FeedProgress> progress_of(const Context& context, const Member& primary,
                                               const std::string& holder);
  [[nodiscard]] bool is_readable(const Member& target, const replica::Peer& primary) const;

  const LocalNode& node_;
  const PrimaryLease& lease_;
  PrimaryLocator& locator_;
  Takeover& takeover_;
  CommitGate& gate_;
  InheritedVersions& inherited_;
  Members& members_;
  const LocalReads& local_reads_;
  const ReadPreference default_preference_;
  HedgeCounts hedges_;
  std::size_t round_robin_ = 0;
};

}  // namespace godwit::primary
