#pragma once

#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "godwit/version.h"
#include "kv/database.h"
#include "replica/format/key_kind.h"
#include "replica/log/history.h"
#include "replica/log/place.h"
#include "replica/log/rows.h"
#include "world/key_locks.h"
#include "world/signal.h"

// The catalog: a cache of the log, in a key-value database that may be lost at any time.
//
//   r TABLE KEY \0 SUBKEY   a row
//   l ID                    the location of a body
//   p KEY \0 ID             a copy of the location, while the body is pending
//   u PREFIX                the number and size of some rows; see `Catalog::usage`
//   e EPOCH                 the last entry of an epoch in the applied prefix of the log
//   n                       the sequence of that prefix's last entry; a bucket can be further
//   c                       the checkpoint that the catalog continues
//   s                       the catalog's store, and the last run with this catalog
//   U                       see Journal::unconfirmed; outlasts a load
//
// Applying an entry is idempotent, also on the rows of a checkpoint that already has later changes.
namespace godwit::log {

/// The key of the database row that names the catalog's store and run. Every catalog has this row.
inline const std::string kCatalogStoreKey = "s";

/// The prefix under which `Catalog::usage` counts a destination's events.
inline constexpr std::string_view kEventUsage = ".godwit/events/";
/// The prefix under which `Catalog::usage` counts the bodies that a row needs and that are missing.
inline constexpr std::string_view kMissingUsage = ".godwit/missing";

/// The catalog's rows, read on the calling thread.
class CatalogRows final : public Rows {
 public:
  enum class Source : std::uint8_t {
    database,  ///< Calls block.
    cache      ///< A call that would block fails, and sets `has_missed`.
  };
  CatalogRows(kv::Database& database, Source source) : database_(database), source_(source) {}

  [[nodiscard]] Result<OptionalRow> find(const RowKey& key) const override;
  [[nodiscard]] Result<OptionalRow> first(format::Table table, std::string_view prefix,
                                          std::string_view after) const override;
  /// A visitor's `skip_to` is a name. The visitor may take the row, and must not read other rows.
  using Visitor = std::function<kv::WalkStep(format::Row& row)>;
  /// Visits the rows of `table` whose names start with `prefix` and sort after `after`, in order.
  [[nodiscard]] Result<void> walk(format::Table table, std::string_view prefix,
                                  std::string_view after, const Visitor& visit) const;
  [[nodiscard]] Result<std::optional<format::Location>> locate(const std::string& id) const;
  [[nodiscard]] Result<replica::Usage> usage(const std::string& prefix) const;

  [[nodiscard]] bool has_missed() const { return has_missed_; }

 private:
  [[nodiscard]] Result<std::optional<std::string>> get(const std::string& key) const;
  [[nodiscard]] std::unexpected<Error> miss() const;

  kv::Database& database_;
  const Source source_;
  mutable bool has_missed_ = false;
};

/// An entry, and the places where this store has its new bodies.
struct Committed {
  format::Entry entry;
  std::vector<format::Location> staged = {};
};

/// Returns true if the store has a copy of `body`, as far as the catalog knows.
[[nodiscard]] inline bool has_place(const format::Location& body) {
  return body.has_name() || body.spare_case() != format::Location::SPARE_NOT_SET;
}

/// The installer's view of one key.
struct KeyState {
  OptionalRow row;  ///< if it has a body
  /// The current body, and the key's other pending bodies.
  std::vector<format::Location> bodies;
};

/// The database keys of the pending bodies, which save a scan per install. May have further keys.
struct PendingKeys {
  std::set<std::string> keys;
  bool is_loaded = false;
};

/// The database keys of changed rows and locations.
using ChangedKeys = std::set<std::string>;

/// Errors of all calls: the database's; those of the context; corrupted for an unreadable value.
/// Reference arguments must outlive the task.
/// Thread safety: engine executor only; calls may run concurrently.
class Catalog {
 public:
  /// Both arguments must outlive this object.
  Catalog(World& world, kv::Database& database)
      : database_(database), writers_(world), shared_ended_(world.executor()) {}

  /// Returns the result of `query(const CatalogRows&)`. Tries the cache first, and otherwise calls
  /// `query` again on the blocking pool. Entries can be applied between two reads of the query.
  template <class Query, class R = std::invoke_result_t<Query&, const CatalogRows&>>
  [[nodiscard]] asio::awaitable<R> read(const Context& context, Query query) {
    const CatalogRows cached(database_, CatalogRows::Source::cache);
    if (R result = query(cached); !cached.has_missed()) co_return result;
    co_return co_await run_blocking(context.world(), [&] {
      return query(CatalogRows(database_, CatalogRows::Source::database));
    });
  }
  /// Like `read`, but all changes of the catalog wait until the caller has resumed.
  template <class Query, class R = std::invoke_result_t<Query&, const CatalogRows&>>
  [[nodiscard]] asio::awaitable<R> read_atomically(const Context& context, Query query) {
    GODWIT_CO_TRY(const KeyLocks::Held turn, co_await writers_.acquire(context, {}));
    co_return co_await read(context, std::move(query));
  }

  /// Returns true if each read costs a round trip, and no crash undoes a change.
  [[nodiscard]] bool is_remote() const { return database_.is_remote(); }
  /// Brings `rows` and the locations of `bodies` into a remote catalog's cache, in one round trip.
  [[nodiscard]] Task<void> prefetch(const Context& context, std::span<const RowKey> rows,
                                    std::span<const std::string> bodies = {});

  [[nodiscard]] Task<OptionalRow> find(const Context& context, const RowKey& key);
  /// Returns up to `max_rows` rows of a table whose names have `prefix` and follow `start_after`.
  [[nodiscard]] Task<std::vector<format::Row>> scan(const Context& context,
                                                    const std::string& prefix,
                                                    const RowKey& start_after,
                                                    std::size_t max_rows);
  /// Returns the next rows of all tables, in the order of their RowId. `cursor` is empty at first.
  [[nodiscard]] Task<std::vector<format::Row>> scan_all(const Context& context,
                                                        std::string& cursor);
  /// Returns a sum that is kept up to date: for "" or a first segment, of the objects and their
  /// versions; for one of the replica::overhead_prefixes; for kMissingUsage; or below kEventUsage.
  [[nodiscard]] Task<replica::Usage> usage(const Context& context, const std::string& prefix);

  /// Applies `entries` atomically and in order, without a sync. Returns the keys that have new work
  /// for the installer. `passed` has the entries by which the applied prefix of the log grows.
  /// REQUIRES: `entries` ends with a last piece; a body is in at most one row after each entry, and
  /// stays with its key.
  [[nodiscard]] Task<std::vector<std::string>> apply(const Context& context,
                                                     std::span<const Committed* const> entries,
                                                     std::span<const Committed* const> passed);

  // For the installer and for reads.

  [[nodiscard]] Task<std::optional<format::Location>> locate(const Context& context,
                                                             const std::string& id);
  [[nodiscard]] Task<KeyState> state_of(const Context& context, const std::string& key);
  /// Returns the size and the checksums of a body, if a version or a review item has that body.
  [[nodiscard]] Task<std::optional<format::Body>> content_of(const Context& context,
                                                             const format::Location& body);
  /// Returns the bodies for which the installer has work.
  [[nodiscard]] Task<std::vector<format::Location>> pending(const Context& context);
  /// Records where `bodies` are, and erases the locations of the obsolete bodies `forgotten`. A
  /// known body keeps its role, and any other body is obsolete. A body stays pending unless its
  /// place fits that role.
  [[nodiscard]] Task<void> relocate(const Context& context,
                                    std::span<const format::Location> bodies,
                                    std::span<const format::Location> forgotten = {});
  /// Records that `body` may get its key's name before an entry mentions the body, or withdraws
  /// that record. Does nothing once a row has the body.
  [[nodiscard]] Task<void> announce(const Context& context, const format::Location& body,
                                    bool may_get_name);

  // For opening a store, and for checkpoints.

  struct Progress {
    std::optional<Place> checkpoint;  ///< absent until a checkpoint is completely loaded
    EpochEnds history;                ///< of the applied entries
    std::uint64_t sequence = 0;       ///< of the last applied entry
    std::string store;                ///< see `set_user`
    RunId run;
    std::set<std::string> unconfirmed;
  };
  [[nodiscard]] Task<Progress> progress(const Context& context);
  /// Records durably that the catalog has everything of the checkpoint `manifest`.
  [[nodiscard]] Task<void> set_checkpoint(const Context& context, const format::Manifest& manifest);
  /// Records the store's location, and the run that uses the catalog from now on.
  [[nodiscard]] Task<void> set_user(const Context& context, const std::string& store, RunId run);
  /// Records `keys`, which must precede the `apply` of entries that may lack their commit.
  [[nodiscard]] Task<void> set_unconfirmed(const Context& context,
                                           const std::set<std::string>& keys);
  /// Deletes all rows, and takes the progress of the checkpoint `manifest`.
  [[nodiscard]] Task<void> begin_load(const Context& context, const format::Manifest& manifest);
  [[nodiscard]] Task<void> load(const Context& context, const format::Block& block);

  /// Returns what has changed since the last call. Loading a block is no change.
  [[nodiscard]] Task<ChangedKeys> take_changes(const Context& context);
  /// Returns the next block of a full checkpoint. `cursor` is empty at first.
  [[nodiscard]] Task<format::Block> dump(const Context& context, std::string& cursor);
  /// Returns the next block of a delta with the present values of `keys`, and removes those keys.
  [[nodiscard]] Task<format::Block> dump(const Context& context, std::vector<std::string>& keys);

 private:
  class Transaction;
  /// Runs `work` on the blocking pool, after all earlier transactions, and writes its changes.
  [[nodiscard]] Task<void> transact(const Context& context,
                                    std::function<Result<void>(Transaction&)> work,
                                    kv::Durability durability = kv::Durability::later);
  /// Like `transact`, but concurrent calls share one transaction, and thereby its errors.
  /// REQUIRES: the result of `work` does not depend on the changes of those calls.
  [[nodiscard]] Task<void> transact_together(const Context& context,
                                             std::function<Result<void>(Transaction&)> work);
  [[nodiscard]] asio::awaitable<void> run_shared(World& world);

  struct SharedWork {
    std::function<Result<void>(Transaction&)> work;
    std::optional<Result<void>> result = {};
  };

  kv::Database& database_;
  KeyLocks writers_;
  std::vector<SharedWork*> shared_;
  bool is_sharing_ = false;
  Signal shared_ended_;
  ChangedKeys changed_;  ///< guarded by `writers_`
  PendingKeys pending_;  ///< likewise
};

}  // namespace godwit::log
