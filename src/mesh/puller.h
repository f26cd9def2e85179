#pragma once

#include "mesh/mesh_store.h"

namespace godwit::mesh {

/// Merges the changes of one store into a store of this process. Keys are merged concurrently, so a
/// large or failing object delays no other. Thread safety: engine executor only.
class Puller {
 public:
  /// Both stores must outlive this object. `on_change` learns of each change of `read_all_at`.
  Puller(World& world, MeshStore& store, Peer& source, FailureLog& failures,
         std::function<void()> on_change)
      : world_(world),
        store_(store),
        source_(source),
        failures_(failures),
        on_change_(std::move(on_change)) {}

  /// Pulls until `until_closed` is cancelled, or `stop` is called.
  [[nodiscard]] asio::awaitable<void> run(Context until_closed);
  void stop() { stop_.cancel(); }
  /// Takes notice of a change of either store's health.
  void wake() { is_due_.notify_all(); }

  [[nodiscard]] const MeshStore& store() const { return store_; }
  [[nodiscard]] const Peer& source() const { return source_; }
  /// Returns the last time at which the source had no change that the store has not merged by now.
  [[nodiscard]] MonoTime read_all_at() const { return read_all_at_; }
  /// Returns true if the source had a vote at that time.
  [[nodiscard]] bool has_read_voter() const { return has_read_voter_; }

 private:
  /// One or more consecutive pages, of which only the first has unfinished merges.
  struct Page {
    std::size_t unmerged = 0;
    Cursor end = {};
    std::optional<MonoTime> read_all_at = {};
    bool may_vote = false;
  };
  using Pages = std::list<Page>;

  [[nodiscard]] Task<void> pull(const Context& context, TaskGroup& merges);
  [[nodiscard]] asio::awaitable<void> merge(Context context, KeyVersions offer,
                                            Pages::iterator page);
  void finish_one(Pages::iterator page);

  World& world_;
  MeshStore& store_;
  Peer& source_;
  FailureLog& failures_;
  const std::function<void()> on_change_;
  CancelSource stop_;
  Cursor read_;
  Pages pages_;
  std::size_t running_ = 0;
  MonoTime read_all_at_ = MonoTime::min();
  bool has_read_voter_ = false;
  ConditionVariable has_room_;
  ConditionVariable is_due_;
};

}  // namespace godwit::mesh
