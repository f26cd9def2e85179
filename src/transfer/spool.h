#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "world/context.h"
#include "world/disk.h"

namespace godwit::transfer {

/// A list of keys in bounded memory. Excess keys spill to a temporary file and are read back in
/// batches. Use only on the event loop thread; calls to `spill` and `next` must not overlap.
class KeySpool {
 public:
  /// Number of keys kept in memory before spilling.
  static constexpr std::size_t kInMemory = 20'000;
  /// Maximum number of keys if there is no directory to spill to.
  static constexpr std::uint64_t kMaxKeysInMemory = 1'000'000;

  /// Spills to the file `name` in `directory`, replacing any leftover. An empty `directory`
  /// disables spilling.
  KeySpool(World& world, std::string directory, const std::string& name);

  void add(std::string key);
  [[nodiscard]] std::uint64_t size() const { return added_; }
  /// Writes the keys to the file if there are more than `kInMemory`.
  /// Errors: any from the disk; limit_exceeded.
  [[nodiscard]] Task<void> spill();
  /// Returns up to `limit` unread keys, or none at the end. Do not call `add` afterwards.
  [[nodiscard]] Task<std::vector<std::string>> next(std::size_t limit);
  [[nodiscard]] Task<void> remove();

 private:
  [[nodiscard]] Task<void> read_back();

  World& world_;
  std::string directory_;
  std::string path_;
  std::shared_ptr<File> file_;
  std::vector<std::string> keys_;
  std::size_t given_ = 0;  // number of `keys_` already returned
  std::uint64_t added_ = 0;
  Bytes written_ = 0;
  Bytes read_ = 0;
};

}  // namespace godwit::transfer
