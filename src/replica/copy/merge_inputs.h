#pragma once

#include <string>

#include "replica/copy/fetcher.h"
#include "replica/state/archive.h"

namespace godwit::replica {

/// Keeps the *inputs* of merged values: the concurrent versions of a key other than the latest,
/// which VersionMerger reads from the conflict archive. An input is data, and not a review item:
///
/// 1. Every store archives an input before its catalog lists the input (`archive_merge_inputs`).
/// 2. The entry stays for as long as the catalog lists the input (`key_of_input`).
/// 3. A lost catalog learns the inputs from the archive, and an emptied store from its peers.
/// 4. The entry of a replaced input is deleted, because a lost catalog cannot always tell that the
///    input was replaced: the stamp of the current object has room for only a few write IDs. If the
///    key's value does not include the input, a renamed copy stays for review.
///
/// All functions do nothing in a group without a merger.
/// Errors: store and catalog errors. Thread safety: engine executor only.
class MergeInputs {
 public:
  MergeInputs(ReplicaCore& core, StoreTrust& trust, Fetcher& fetcher)
      : core_(core), trust_(trust), fetcher_(fetcher) {}

  /// Returns the key of which the archive entry `name` is an input, or nullopt.
  /// Errors: also unavailable while the catalog is being rebuilt.
  [[nodiscard]] Task<std::optional<std::string>> key_of_input(const Context& context,
                                                              const std::string& name);
  /// Adds the archived inputs to a catalog that is being rebuilt, and deletes replaced inputs.
  /// REQUIRES: the store's objects have just been scanned. Cost: a listing of the archive.
  [[nodiscard]] Task<void> scan(const Context& context);
  /// Copies the inputs that an emptied or restored store lacks. Does nothing for other stores.
  [[nodiscard]] Task<void> refill(const Context& context);
  /// Deletes the inputs that a write has replaced. Cost: a listing of the archive.
  [[nodiscard]] Task<void> drop_replaced(const Context& context);

 private:
  enum class Pass : std::uint8_t { routine, rebuild, last };

  [[nodiscard]] Task<void> sweep(const Context& context, Pass pass);
  [[nodiscard]] Task<bool> is_obsolete(const Context& context, const ArchivedLoser& loser,
                                       Pass pass);
  [[nodiscard]] Task<bool> import_loser(const Context& context, const ArchivedLoser& loser);

  ReplicaCore& core_;
  StoreTrust& trust_;
  Fetcher& fetcher_;
};

/// Returns true if the peer's row `offer` may add inputs to the row `own`.
[[nodiscard]] bool may_add_merge_inputs(const ReplicaCore& core, const catalog::FeedEntry& offer,
                                        const catalog::Record& own);
/// Archives the inputs that the peer's row `offer` is about to add to the catalog.
[[nodiscard]] Task<void> archive_merge_inputs(const Context& context, const ReplicaCore& core,
                                              Fetcher& fetcher, const catalog::FeedEntry& offer);

}  // namespace godwit::replica
