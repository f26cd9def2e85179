#pragma once

#include <functional>
#include <map>
#include <optional>

#include "group/member.h"
#include "group/replication_queue.h"

namespace godwit::group {

/// Maximum number of keys per page of a peer's change feed.
inline constexpr std::size_t kFeedPageSize = 1000;

/// The part of a Follower that moves a target from cut to cut (replica/cut/README.md).
///
/// A key that changes moves to the end of the change feed. The newest rows that a reader has seen
/// when it reaches that end are therefore one state of the primary, which *closes* the cut. While
/// the queue copies those rows, the follower reads *ahead* for new keys. A body that the primary
/// has replaced meanwhile *voids* the cut, which then extends to a later end.
/// Thread safety: engine executor only.
class CutFollower {
 public:
  struct Callbacks {
    std::function<void()> wake;      ///< the follower must check its state again
    replica::OnApplied on_applied;   ///< a held change was applied, or has failed
    std::function<bool()> is_valid;  ///< the queue reflects what the replica holds of the feed
  };

  /// All references must outlive this object.
  CutFollower(Member& member, replica::Peer& peer, const ReplicationQueue& queue,
              Callbacks callbacks)
      : member_(member), peer_(peer), queue_(queue), callbacks_(std::move(callbacks)) {}

  /// Returns true if the member follows the peer's cuts, and does not apply changes as they come.
  [[nodiscard]] bool is_active() const { return way_ == Way::cuts; }
  /// Returns true if nothing may be read or applied before `prepare` has succeeded.
  [[nodiscard]] bool must_prepare() const;
  /// Adapts to the current roles. The follower must then restart from its saved position.
  [[nodiscard]] Task<void> prepare(const Context& context);
  /// Discards the open cut, because the follower has cleared its queue.
  void reset() { is_prepared_ = false; }

  /// Returns the page after `after`, with complete contexts and only the changes to queue. Returns
  /// nullopt if the page must be read again.
  [[nodiscard]] Task<std::optional<catalog::FeedPage>> read(const Context& context,
                                                            catalog::FeedPosition after);
  /// Tells a torn store's follower that it has applied the feed up to its end.
  void record_caught_up() { is_making_room_ = false; }

  /// Returns true if the peer's `change` must not be applied on its own.
  [[nodiscard]] bool defers(const catalog::FeedEntry& change) const;
  /// Asks the peer whether the member must follow cuts.
  [[nodiscard]] Task<void> ask_standing(const Context& context);
  /// Copies `change` now if it adds a key, and otherwise waits for its cut. Returns false if the
  /// change is not deferred after all. Errors: those of the stores and of `context`.
  [[nodiscard]] Task<bool> expedite(const Context& context, const catalog::FeedEntry& change);
  /// Like `expedite`, but waits until the store has recorded a cut with `push` and its history.
  [[nodiscard]] Task<bool> commit_push(const Context& context, const replica::Push& push);

  // The remaining calls require `is_active`.

  /// Voids or completes the cut if that is due. May move `read_position` back.
  void advance(const Context& context, TaskGroup& tasks, catalog::FeedPosition& read_position);
  /// Returns true if a page should be read although the peer has reported no unread change.
  [[nodiscard]] bool wants_page(catalog::FeedPosition read_position) const;
  /// Applies or holds a queued change. For `failure`, see HeldChanges::admit.
  [[nodiscard]] Task<replica::Applied> admit(const Context& context,
                                             const catalog::FeedEntry& offer,
                                             const Error* failure = nullptr);
  /// Returns the position of the oldest change that was read after the last complete cut.
  [[nodiscard]] std::optional<catalog::FeedPosition> oldest() const { return cut_.oldest; }
  /// Returns why a cut that has arrived cannot be completed.
  [[nodiscard]] const std::optional<Error>& error() const { return cut_.error; }

 private:
  /// How the member treats the peer's changes.
  enum class Way : std::uint8_t {
    stream,  ///< applies each change as it comes
    cuts,
    watch  ///< waits until each change has arrived through the primary
  };
  enum class Phase : std::uint8_t { reading, closed, completing, complete };
  struct OpenCut {
    Phase phase = Phase::reading;
    catalog::Timeline timeline = {};
    catalog::VersionVector clock = {};
    catalog::FeedPosition ahead_after = 0;  ///< see CutState
    catalog::FeedPosition min_end = 0;      ///< an earlier end would need a body that is gone
    catalog::FeedPosition skipped = catalog::kEndOfFeed;  ///< the first change to read again
    std::optional<catalog::FeedPosition> oldest = {};
    std::optional<catalog::FeedPosition> oldest_ahead = {};
    /// The changes that `expedite` began while a page, which may have earlier versions, was read.
    std::multimap<std::string, catalog::FeedPosition> copied_during_read = {};
    std::optional<MonoTime> full_since = {};
    std::optional<Error> error = {};
  };

  [[nodiscard]] Way wanted_way() const;
  [[nodiscard]] catalog::FeedPosition saved_position() const;
  [[nodiscard]] bool is_listed_in(const std::vector<std::string>& stores) const;
  [[nodiscard]] Task<catalog::FeedPage> read_feed(const Context& context,
                                                  catalog::FeedPosition after);
  [[nodiscard]] Task<catalog::FeedPage> read_for_cut(const Context& context,
                                                     catalog::FeedPosition after);
  [[nodiscard]] Task<void> until_arrived(const Context& context, const catalog::FeedPage& page);
  [[nodiscard]] asio::awaitable<void> complete(Context context);
  [[nodiscard]] Task<void> commit(const Context& context, const std::function<bool()>& is_current);
  void watch_space();
  [[nodiscard]] Task<bool> until_cut(const Context& context, const std::string& key,
                                     catalog::FeedPosition position);

  Member& member_;
  replica::Peer& peer_;
  const ReplicationQueue& queue_;
  Callbacks callbacks_;
  replica::Cuts& cuts_ = member_.replica->cuts();
  const replica::ReplicaCore& core_ = cuts_.core();

  Way way_ = Way::stream;
  bool is_prepared_ = false;
  std::uint32_t epoch_ = 0;            ///< of the last `prepare`
  catalog::ReplicaId reader_ = 0;      ///< the member's ID at that time
  catalog::FeedPosition own_end_ = 0;  ///< the end of the member's own feed at that time
  std::uint64_t generation_ = 0;       ///< counts the calls of `prepare`
  std::uint32_t listed_epoch_ = 0;     ///< in which `is_listed_` was set
  bool is_listed_ = false;             ///< in the peer's latest FeedPage::cut_followers
  bool is_making_room_ = cuts_.state().is_torn && !cuts_.state().timeline;
  bool is_reading_ = false;
  OpenCut cut_;
  catalog::FeedPosition awaited_ = 0;  ///< the latest change that a caller has waited for
  MonoTime next_read_{};
  MonoTime next_cut_{};
  MonoTime keeps_until_ = MonoTime::min();
  ConditionVariable changed_;
};

}  // namespace godwit::group
