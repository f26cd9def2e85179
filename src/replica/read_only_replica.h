#pragma once

#include "kv/memory_database.h"
#include "replica/replica.h"

// Reads a store that another process may be writing, without a lock, a disk or a write.
//
// The catalog is in memory, and follows the store's log. A read first asks for the plain object. If
// that object has the row's body, the read costs one request. Otherwise the row may be outdated, so
// the read continues with the end of the log, and finds the body wherever it is.
namespace godwit::log {

/// Errors of all calls: those of LogReader::read, of the store and of the context.
/// Thread safety: engine executor only; calls may run concurrently.
class ReadOnlyReplica final : private RowLoader {
 public:
  /// `store` must outlive this object, and this object the bodies that it returns.
  ReadOnlyReplica(World& world, Store& store, const Marker& marker);

  /// Applies every complete entry that the log had when this call began.
  [[nodiscard]] Task<void> catch_up(const Context& context);
  /// Returns false until the first `catch_up` has ended, and while a checkpoint is being loaded.
  [[nodiscard]] bool has_rows() const { return has_rows_; }
  /// Returns the rows, whose calls do not block. Use them only until the caller suspends.
  [[nodiscard]] CatalogRows rows() { return {database_, CatalogRows::Source::database}; }
  [[nodiscard]] const format::Notes& notes() const { return notes_; }
  /// Returns the history of the applied entries.
  [[nodiscard]] const EpochEnds& history() const { return history_; }

  /// Opens the current version of `key`, or only describes that version if `get` is absent. Another
  /// program's object has an empty row until a writer has imported the object.
  /// Errors: also not_found; unavailable if the store lacks the body; invalid_argument for a range
  /// outside the body.
  [[nodiscard]] Task<Replica::Object> read(const Context& context, const std::string& key,
                                           std::optional<GetOptions> get);

  /// Opens the body of `row`. Errors: also not_found if the store does not have that body.
  [[nodiscard]] Task<Replica::Object> open(const Context& context, format::Row row,
                                           std::optional<GetOptions> get);

 private:
  Task<bool> begin(const format::Manifest& checkpoint) override;
  Task<void> add(format::Block block) override;

  [[nodiscard]] Task<void> read_log(const Context& context);
  [[nodiscard]] Task<Replica::Object> open_named(const Context& context, const format::Row& row,
                                                 const std::optional<GetOptions>& get);
  [[nodiscard]] Task<Replica::Object> open_at(const Context& context, const format::Row& row,
                                              const format::Location& body,
                                              const std::optional<GetOptions>& get);
  [[nodiscard]] Task<Replica::Object> open_foreign(const Context& context, const std::string& key,
                                                   const std::optional<GetOptions>& get);

  const std::string group_;
  LogObjects objects_;
  kv::MemoryDatabase database_;
  Catalog catalog_;
  Bodies bodies_;
  std::optional<LogReader> reader_;
  KeyLocks turn_;                     ///< held while the log is read
  const Context* reading_ = nullptr;  ///< of the call that has the turn
  std::uint64_t reads_begun_ = 0;
  std::uint64_t last_success_ = 0;  ///< among `reads_begun_`

  bool has_rows_ = false;
  std::uint64_t sequence_ = 0;  ///< of the last entry in the applied prefix of the log
  Place applied_;               ///< No earlier segment has an unapplied entry.
  EpochEnds history_;
  format::Notes notes_;
  std::string first_unlisted_spare_;
};

}  // namespace godwit::log
