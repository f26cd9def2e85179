#pragma once

#include <memory>

#include "godwit/operations.h"
#include "replica/checkpointer.h"
#include "replica/importer.h"
#include "replica/stager.h"
#include "replica/tiering.h"

// One store with its log, its catalog and its installer.
//
// A write calls `stage` for its body, and then `write` with a decision. The entry is durable in the
// log before the catalog shows it, and nothing is destroyed before that. The installer then moves
// the body to the key's name. `get` finds the body wherever it is.
//
// A replica decides writes only between `lead` and `resign`. Otherwise it is a target, and its
// journal receives the primary's entries.
namespace godwit::log {

struct ReplicaOptions {
  std::string group;
  std::string store;
  std::string region = {};
  bool keeps_versions = false;
  InstallerOptions installer = {};
  Importer::DeletePolicy on_delete = [] { return ExternalChange::kept; };
  Bytes max_inline_size = 64 * kKiB;
  std::optional<std::size_t> segments_per_checkpoint = {};
  Bytes reserve_size = kMiB;  ///< see LogObjects::keep_reserve
  /// Writes wait while more keys than this are not installed.
  std::size_t max_backlog = 10'000;
  /// An opening fails if the store has not returned its marker in this time.
  Duration patience = std::chrono::minutes(1);
  // A store that keeps its own log, and merges the changes of other stores, has these two fields.
  OtherStores* merged_stores = nullptr;  ///< supply bodies; must outlive the replica
  Decision amend = {};                   ///< see Sequencer::Options
  /// If not empty, another program has given the group this name, and may have named the stores.
  std::string stored_group = {};
  Importer::BucketTest is_bucket = {};  ///< see Importer::Options
};

/// Selects the row to read. Must be pure: it may run twice, on any thread.
using RowFinder = std::function<Result<OptionalRow>(const Rows&)>;
/// Opens the body of a row, or a range of that body, at some store.
using BodyReader = std::function<Task<GetResult>(const format::Body&)>;

/// Errors of all calls: those of the store, the catalog and the context. Once another process has
/// opened the store, every write fails. Thread safety: engine executor only; calls may run
/// concurrently.
class Replica {
 public:
  /// Everything outlives the replica.
  struct Resources {
    Store& store;
    kv::Database& database;  ///< may be empty or outdated
    FailureLog& failures;
    OtherStores* others = nullptr;  ///< null in a group of one store
  };

  /// Displaces any other process, and brings the catalog to the end of the log. Costs no request
  /// per object. Errors: those of `read_marker` and `open_log`; precondition_failed for a store of
  /// another group.
  [[nodiscard]] static Task<std::unique_ptr<Replica>> open(const Context& context,
                                                           Resources resources,
                                                           const ReplicaOptions& options);

  /// Makes this store the primary, which also adopts the store's objects if no primary has done so.
  /// The caller commits the entries in the journal. REQUIRES: as for Sequencer::begin_epoch.
  [[nodiscard]] Task<void> lead(const Context& context, const Epoch& epoch,
                                Sequencer::Listener listener);
  /// Begins the next epoch of a store that has no targets.
  [[nodiscard]] Task<void> lead_alone(const Context& context);
  /// Ends the epoch, if any. The writes that await their commit fail.
  [[nodiscard]] asio::awaitable<void> resign();

  /// Returns the ID for a new body of `key`.
  [[nodiscard]] std::string new_id(const std::string& key) const {
    return new_body_id(world_, marker_.group, key);
  }
  /// Calls Stager::stage or Stager::copy, once the installer has caught up.
  [[nodiscard]] Task<StagedBody> stage(const Context& context, const Destination& to,
                                       transfer::PrefetchedBody& bytes);
  /// Calls Sequencer::write.
  [[nodiscard]] Task<void> write(const Context& context, Decision decision,
                                 std::vector<StagedBody> bodies = {});

  /// Fails with unavailable once another process is known to have the store.
  [[nodiscard]] Result<void> check_readable() const;
  /// Returns true if the last process that has opened the store has also closed it.
  [[nodiscard]] Task<bool> is_free(const Context& context);
  /// Returns true if the store was opened as the only one of its group.
  [[nodiscard]] bool is_alone() const { return resources_.others == nullptr; }

  struct Object {
    format::Row row;
    GetResult content;  ///< Its body fails with corrupted instead of returning a damaged block.
  };
  /// Opens a version or a record. The body comes from `preferred` if that succeeds, and from
  /// another store if this one fails. Errors: not_found if the row is absent or a delete marker;
  /// corrupted if the body is lost; invalid_argument for a range outside the body.
  [[nodiscard]] Task<Object> get(const Context& context, RowFinder find,
                                 std::optional<ByteRange> range = {}, BodyReader preferred = {});
  enum class OnDamage : std::uint8_t { repair, only_fail };
  /// Opens this store's copy of a body, even before the body's entry is applied.
  /// Errors: not_found if the store does not have the body; corrupted.
  [[nodiscard]] Task<GetResult> open_body(const Context& context, const format::Body& body,
                                          const std::optional<ByteRange>& range,
                                          OnDamage on_damage = OnDamage::repair);
  /// Like `get`, without the body. Makes a request only for another program's object.
  [[nodiscard]] Task<Head> head(const Context& context, const RowFinder& find);

  /// Checks that the store responds within `timeout`. Rewrites a log that has lost a part.
  [[nodiscard]] Task<void> check_store(const Context& context, Duration timeout);
  /// Returns true if a read has failed since `check_store`, or if an append or an upload waits.
  [[nodiscard]] bool needs_check() const;
  /// Returns true if the plain objects may differ from the catalog, after a new log or a crash.
  [[nodiscard]] bool is_scan_due() const;
  /// Records a failed scan.
  void postpone_scan();
  /// Records a complete scan that has begun at `begun`, and deletes the needless spares.
  [[nodiscard]] Task<void> finish_scan(const Context& context, MonoTime begun);
  /// Deletes the spares that the catalog does not know, from the name `first` on. A crash between a
  /// release and its delete leaves such a spare, and so does the restore of a snapshot.
  [[nodiscard]] Task<void> sweep_spares(const Context& context, const std::string& first = {});

  [[nodiscard]] Catalog& catalog() { return catalog_; }
  [[nodiscard]] Installer& installer() { return *installer_; }
  [[nodiscard]] Store& store() { return resources_.store; }
  [[nodiscard]] Run& run() { return *run_; }
  [[nodiscard]] Stager& stager() { return *stager_; }
  [[nodiscard]] Journal& journal() { return *journal_; }
  [[nodiscard]] Sequencer& sequencer() { return *sequencer_; }
  [[nodiscard]] Importer& importer() { return *importer_; }

  /// Finishes the installs, or gives up when `context` ends, and closes the log. Must end before
  /// the replica is destroyed. REQUIRES: no other call is running.
  [[nodiscard]] Task<void> close(const Context& context);

 private:
  /// Opens or describes the object that holds a row's body.
  using Access = std::function<Task<GetResult>(const format::Row&, const format::Location&)>;

  Replica(World& world, Resources resources, const ReplicaOptions& options, Marker marker);

  [[nodiscard]] Task<void> start(const Context& context, const OpenedLog& log, bool has_marker);
  [[nodiscard]] Task<void> assemble(const Context& context, const OpenedLog& log);
  [[nodiscard]] Task<void> rewrite_log(const Context& context);
  [[nodiscard]] Result<void> request_scan();
  [[nodiscard]] Task<ExternalChange> review(const Context& context, Finding finding);
  [[nodiscard]] Task<void> find_new_spares(const Context& context, const std::string& first);
  [[nodiscard]] asio::awaitable<void> discard_late_spares(std::string first);
  [[nodiscard]] asio::awaitable<void> finish_adoption(Context context);
  [[nodiscard]] Task<GetResult> resume(Context context, format::Body content, format::Location body,
                                       ByteRange rest, Error damage);
  [[nodiscard]] Task<GetResult> or_elsewhere(const Context& context, Result<GetResult> own,
                                             const format::Row& row, const format::Location& body,
                                             std::optional<ByteRange> range);
  [[nodiscard]] Task<Object> read(const Context& context, RowFinder find, Access access);

  World& world_;
  const Resources resources_;
  const ReplicaOptions options_;
  const Marker marker_;
  CancelSource stop_;
  const Context background_;
  LogObjects objects_;
  Catalog catalog_;
  std::unique_ptr<Run> run_;
  std::optional<Bodies> bodies_;
  std::optional<Installer> installer_;
  std::optional<Stager> stager_;
  std::optional<Journal> journal_;
  std::optional<Sequencer> sequencer_;
  std::optional<Importer> importer_;
  std::optional<Checkpointer> checkpointer_;
  std::optional<Tiering> tiering_;
  std::size_t uploads_ = 0;  ///< running calls of `stage`
  MonoTime next_probe_{};
  MonoTime next_import_check_{};
  bool has_lost_log_ = false;
  bool has_failed_read_ = false;  ///< Another store has had to serve the last read.
  bool is_suspect_ = false;       ///< That has happened since the last check.
  MonoTime strays_until_{};       ///< A scan that begins earlier can miss an object.
  MonoTime next_scan_{};
  Duration scan_pause_{};  ///< after the last failed scan
  CancelSource resignation_;
  TaskGroup adoption_;
  TaskGroup loops_;
};

}  // namespace godwit::log
