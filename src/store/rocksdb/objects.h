#pragma once

#include <array>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "store/rocksdb/bodies.h"
#include "store/store.h"

namespace godwit::rocks {

/// What a new header is made of, besides its body.
struct Description {
  WallTime now{};
  std::string token;  ///< where the writer told no content token
};

/// A body that has come in, and the object that it is to become.
struct Put {
  std::string key;
  StagedUpload staged;
  PutOptions options;
  Description description;
};

/// Objects as rows: each change is one batch, conditions are checked under a lock of the key.
/// All calls block. Thread-safe.
class Objects {
 public:
  Objects(kv::Database& database, Bodies& bodies, kv::Durability durability)
      : database_(database), bodies_(bodies), durability_(durability) {}

  /// not_found.
  [[nodiscard]] Result<Header> find(const std::string& key) const;
  /// As `find`; the bytes stay until they are unpinned.
  [[nodiscard]] Result<Header> find_and_pin(const std::string& key);
  /// Makes staged uploads objects, in one batch as long as no key comes again. One answer for each,
  /// in order. Failure: precondition_failed; nothing is left of the staged upload.
  [[nodiscard]] std::vector<Result<PutResult>> commit(std::span<Put> puts);
  /// Adds what else must happen with it, and what the batch takes from other owners.
  struct Along {
    kv::Batch batch;
    std::vector<Run> retired;
  };
  /// Makes `header` the object, along with other changes. precondition_failed.
  [[nodiscard]] Result<PutResult> replace(const std::string& key, const Header& header,
                                          const PutOptions& options, Along along);
  /// All of them, in one batch. precondition_failed: one is there in another version.
  [[nodiscard]] Result<void> remove(std::span<const std::string> keys,
                                    const RemoveOptions& options);
  /// Rows of objects, from `range.first` on.
  [[nodiscard]] Result<std::vector<kv::Row>> scan(const kv::Range& range) const {
    return database_.scan(range);
  }
  [[nodiscard]] static Header header_of(const PutOptions& options, const Description& description);

 private:
  /// A removal of many keys may hold all of them, and the thread sanitizer follows no more than 64
  /// locks that one thread holds.
  static constexpr std::size_t kStripes = 32;
  /// Of the keys with one hash: `commits` is held while an object is changed, `reads` while its
  /// header is read and its body pinned.
  struct Stripe {
    std::mutex commits;
    std::mutex reads;
  };
  [[nodiscard]] Stripe& stripe_of(const std::string& key);
  [[nodiscard]] std::vector<std::unique_lock<std::mutex>> lock_commits(
      std::span<const std::string> keys);
  [[nodiscard]] Result<std::optional<Header>> look(const std::string& key) const;
  [[nodiscard]] std::vector<Result<PutResult>> commit_at_once(std::span<Put> puts);
  [[nodiscard]] Result<PutResult> add(Put& put, Along& along);
  [[nodiscard]] Result<PutResult> add(const std::string& key, const Header& header,
                                      const PutOptions& options, Along& along);
  [[nodiscard]] Result<void> write(std::span<const std::string> keys, const Along& along);
  void see_off_readers(const std::string& key);

  kv::Database& database_;
  Bodies& bodies_;
  kv::Durability durability_;
  std::array<Stripe, kStripes> stripes_;
};

}  // namespace godwit::rocks
