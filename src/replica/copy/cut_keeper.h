#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "replica/copy/fetcher.h"

namespace godwit::replica {

/// The kept bodies that are in memory, by their `body_key`.
using KeptInMemory = std::map<std::string, PushedObject>;

/// Returns a view of `store` that also serves reads of the objects in `kept`, so that a target
/// need not know where a body is kept.
[[nodiscard]] std::unique_ptr<Store> with_kept_bodies(std::unique_ptr<Store> store,
                                                      std::shared_ptr<const KeptInMemory> kept);

/// The primary's side of a cut: reads the change feed for a target, and keeps the bodies that the
/// target's open cut needs before clients replace them. For holes, it calls hole_bodies.h.
///
/// Most cuts finish before any of their keys is replaced, so bodies are kept only for a target that
/// asks for it. A cut's body that cannot be kept voids the cut, and never fails a write.
/// Thread safety: engine executor only.
class CutKeeper {
 public:
  static constexpr Bytes kMemoryBudget = 32 * kMiB;

  /// The references must outlive this object.
  CutKeeper(ReplicaCore& core, Fetcher& fetcher, std::shared_ptr<KeptInMemory> memory)
      : core_(core), fetcher_(fetcher), memory_(std::move(memory)) {}

  /// Reads a page of the change feed. The last page opens a cut. Errors: those of the catalog.
  [[nodiscard]] Task<catalog::FeedPage> read(const Context& context, const CutRequest& request);

  /// Returns true if a target's cut or hole may need the body of the row `old`.
  [[nodiscard]] bool may_need(const std::string& key, const catalog::Entry& old) const;
  /// Keeps the body of `old` for a cut or a hole, and then runs `write`, which replaces that body.
  /// REQUIRES: `may_need`. Errors: those of `keep_for_hole` and of `write`.
  [[nodiscard]] Task<catalog::StoredObject> replace(
      const Context& context, const Held& held, const catalog::Entry& old,
      std::function<Task<catalog::StoredObject>()> write);

  /// Deletes the bodies that no cut or hole needs. Call this periodically. Errors: those of I/O.
  [[nodiscard]] Task<void> release(const Context& context);

 private:
  struct OpenCut {
    catalog::FeedPosition from = 0;
    catalog::FeedPosition end = catalog::kEndOfFeed;  ///< until the last page has been read
    Keeping keeping = Keeping::nothing;
  };
  struct KeptBody {
    catalog::FeedPosition written = 0;
    catalog::FeedPosition replaced = catalog::kEndOfFeed;  ///< while the write is in flight
    Bytes memory = 0;
    bool is_in_store = false;
  };

  [[nodiscard]] Keeping keeping_for(catalog::FeedPosition written) const;
  [[nodiscard]] Task<void> keep(const Context& context, const Held& held, const catalog::Entry& old,
                                KeptBody& body);
  void forget_unneeded();

  ReplicaCore& core_;
  Fetcher& fetcher_;
  std::shared_ptr<KeptInMemory> memory_;
  Bytes memory_used_ = 0;
  std::map<catalog::ReplicaId, OpenCut> cuts_;
  std::map<std::string, KeptBody> bodies_;  ///< by `body_key`
  std::multiset<MonoTime> unkept_;          ///< when the writes in flight that kept nothing began
  ConditionVariable write_ended_;
  /// When to delete unneeded bodies from the store. A crash may have left some.
  MonoTime next_sweep_ = core_.world.mono_now() + std::chrono::hours(1);
};

/// Deletes the objects below `folder`, except those for which `is_needed` returns true.
[[nodiscard]] Task<void> sweep_folder(const Context& context, Store& store,
                                      const std::string& folder,
                                      std::function<bool(const std::string&)> is_needed = {});

}  // namespace godwit::replica
