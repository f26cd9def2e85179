#pragma once

#include <array>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "store/rocksdb/bodies.h"
#include "store/store.h"

namespace godwit::rocks {

/// The timestamp and default ETag for a new object.
struct HeaderDefaults {
  WallTime now{};
  std::string token;  ///< the ETag to use if the writer supplied no content ETag
};

/// A received body and the object to create from it.
struct Put {
  std::string key;
  PendingBody pending;
  PutOptions options;
  HeaderDefaults defaults;
  /// If set, the object shares the data of this object of the same database, and `pending` is
  /// empty.
  std::optional<CopySource> source = {};
};

/// Stores objects as rows. Each change is one batch, and conditions are checked under a key lock.
/// All calls block. Thread-safe.
class Objects {
 public:
  Objects(kv::Database& database, Bodies& bodies, kv::Durability durability)
      : database_(database), bodies_(bodies), durability_(durability) {}

  /// Returns an object's attributes and the location of its data. Errors: not_found.
  [[nodiscard]] Result<Header> find(const std::string& key) const;
  /// Like `find`, and keeps the object's data from being freed until `Bodies::unpin`.
  [[nodiscard]] Result<Header> find_and_pin(const std::string& key);
  /// Creates the objects for `puts`, starting a new batch whenever a key repeats. Returns one
  /// result per put, in order. The data of a failed put (for example precondition_failed) is freed.
  [[nodiscard]] std::vector<Result<PutResult>> commit(std::span<Put> puts);
  /// A change in the number of objects that consist of `extents`.
  struct OwnerChange {
    std::vector<Extent> extents;
    std::uint64_t added = 0;
    std::uint64_t removed = 0;
  };
  /// Further changes to write in the same batch, and the bodies to free afterwards.
  struct PendingChanges {
    kv::Batch batch;
    std::vector<Extent> retired;
    std::map<std::uint64_t, OwnerChange> owners;  ///< by the number of the first extent
  };
  /// Atomically stores `header` under `key` and applies `changes`. Errors: precondition_failed.
  [[nodiscard]] Result<PutResult> replace(const std::string& key, const Header& header,
                                          const PutOptions& options, PendingChanges changes);
  /// Deletes all `keys` in one batch. Errors: precondition_failed if an ETag does not match.
  [[nodiscard]] Result<void> remove(std::span<const std::string> keys,
                                    const RemoveOptions& options);
  /// Returns the raw object rows in `range`.
  [[nodiscard]] Result<std::vector<kv::Row>> scan(const kv::Range& range) const {
    return database_.scan(range);
  }
  [[nodiscard]] static Header header_of(const PutOptions& options, const HeaderDefaults& defaults);

 private:
  /// Number of lock stripes. A bulk delete may hold them all, and ThreadSanitizer tracks at most 64
  /// locks per thread.
  static constexpr std::size_t kStripes = 32;
  static constexpr std::size_t kOwnerStripes = 16;
  /// The locks for keys with the same hash. `commits` is held while an object changes, and `reads`
  /// while a reader looks up an object and takes a reference to the object's data.
  struct Stripe {
    std::mutex commits;
    std::mutex reads;
  };
  [[nodiscard]] Stripe& stripe_of(const std::string& key);
  [[nodiscard]] std::vector<std::unique_lock<std::mutex>> lock_commits(
      std::span<const std::string> keys);
  [[nodiscard]] Result<std::optional<Header>> find_if_exists(const std::string& key) const;
  [[nodiscard]] std::vector<Result<PutResult>> commit_batch(std::span<Put> puts);
  [[nodiscard]] Result<PutResult> add(Put& put, PendingChanges& changes);
  [[nodiscard]] Result<PutResult> add(const std::string& key, const Header& header,
                                      const PutOptions& options, PendingChanges& changes);
  [[nodiscard]] Result<PutResult> add_copy(const Put& put, PendingChanges& changes);
  [[nodiscard]] Result<void> count_owners(PendingChanges& changes) const;
  [[nodiscard]] Result<void> write(std::span<const std::string> keys, PendingChanges& changes);
  void wait_for_header_readers(const std::string& key);

  kv::Database& database_;
  Bodies& bodies_;
  kv::Durability durability_;
  std::array<Stripe, kStripes> stripes_;
  std::array<std::mutex, kOwnerStripes> owner_stripes_;  ///< taken after `commits`, before `reads`
};

}  // namespace godwit::rocks
