#pragma once

#include <map>
#include <memory>
#include <unordered_map>

#include "store/file/file_tree.h"
#include "world/bulkhead.h"

namespace godwit::file {

/// Files up to this size are read or written in a single blocking job.
inline constexpr Bytes kMaxSingleJobSize = 256 * kKiB;

/// Implements `head` and `get`, without changing threads where that cannot block.
///
/// Linux cannot read an extended attribute without the risk of blocking, so the reader remembers
/// the metadata of the files that its threads have read. Each use checks the file's inode and
/// ctime, and so sees every change, also by another program. Data is never remembered.
/// Thread safety: event loop thread only.
class FileReader {
 public:
  /// Memory for remembered metadata. A full reader admits nothing, so a scan displaces nothing.
  static constexpr Bytes kCapacity = 8 * kMiB;
  /// The interval at which the reader starts afresh.
  static constexpr Duration kMaxAge = std::chrono::minutes(1);
  /// The ctime of a younger file may miss a change within the same tick of the kernel's clock.
  static constexpr Duration kMinFileAge = std::chrono::milliseconds(20);

  FileReader(const Store& store, World& world, Bulkhead threads, std::shared_ptr<const Tree> tree)
      : store_(store), world_(world), threads_(std::move(threads)), tree_(std::move(tree)) {}

  /// See `Store`. The caller checks the key, and adds the location to errors.
  [[nodiscard]] Task<ObjectInfo> head(const Context& context, const std::string& key);
  [[nodiscard]] Task<GetResult> get(const Context& context, const std::string& key,
                                    const GetOptions& options);

  /// Starts afresh for a new root. Until the first call, every read uses a thread, which suits a
  /// tool that reads each file once.
  void use_caches();
  /// Frees the memory of a key that is about to change.
  void forget(const std::string& key);

  struct OpenObject;

 private:
  enum class Wanted : std::uint8_t { metadata, data };
  struct Known {
    FileStat stat;
    std::string record;  ///< encoded
  };

  [[nodiscard]] Task<std::unique_ptr<OpenObject>> open(const Context& context,
                                                       const std::string& key, Wanted wanted);
  [[nodiscard]] std::unique_ptr<OpenObject> open_cached(const std::string& key, Wanted wanted);
  void remember(const OpenObject& object, WallTime read_at);

  const Store& store_;
  World& world_;
  Bulkhead threads_;
  std::shared_ptr<const Tree> tree_;
  bool uses_caches_ = false;
  std::map<std::uint64_t, bool> has_cached_reads_;  ///< by device
  std::unordered_map<std::string, Known> known_;
  Bytes used_ = 0;
  MonoTime expires_{};
  std::uint64_t cached_reads_ = 0;
};

}  // namespace godwit::file
