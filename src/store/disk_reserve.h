#pragma once

#include <functional>
#include <mutex>
#include <string>
#include <string_view>

#include "world/disk.h"
#include "world/world.h"

namespace godwit {

/// What a write needs space for. As a disk fills, the uses are refused in this order.
enum class SpaceUse : std::uint8_t {
  parts,    ///< leaves room for objects, because an upload may never be completed
  objects,  ///< leaves the whole reserve
  deletes,  ///< the links that keep deleted versions: leaves half the reserve
  control,  ///< the store's marker, its log and its checkpoints: never refused
};

/// Occurs in the name of a body below .godwit/bodies that is a part of an upload.
inline constexpr std::string_view kSpareOfPart = "-part-";

/// Returns the use of a put of `key`.
[[nodiscard]] SpaceUse space_use_of(std::string_view key);

/// Keeps a store from filling its disk, so that catalogs and deletes still work (decision 0075).
///
/// Most calls make no system call. The disk is measured again after `kMaxAge`, or once the store
/// has written a small share of the remaining room, which other stores may be using too.
/// Thread-safe. Calls may block.
class DiskReserve {
 public:
  static constexpr Bytes kMaxSize = kGiB;
  static constexpr Duration kMaxAge = std::chrono::milliseconds(100);

  /// Returns the reserve of a disk of `total` bytes: 2 %, within 64 MiB and `kMaxSize`, but at most
  /// a quarter of the disk.
  [[nodiscard]] static Bytes size_for(Bytes total);

  /// Creates a reserve that refuses nothing.
  DiskReserve() = default;
  /// Nothing is refused while `measure` fails, because the write itself reports a broken disk.
  using Measure = std::function<Result<DiskSpace>()>;
  DiskReserve(World& world, Measure measure) : world_(&world), measure_(std::move(measure)) {}
  /// Creates the reserve of the disk that holds `directory`.
  DiskReserve(World& world, std::string directory);

  /// Accounts for `size` bytes that the caller is about to write. Errors: no_space.
  [[nodiscard]] Result<void> take(SpaceUse use, Bytes size) { return admit(use, size, size); }
  /// Checks that a body of `size` bytes would fit now. The caller then takes each piece as it
  /// arrives, so that a slow client holds no space. Errors: no_space.
  [[nodiscard]] Result<void> check(SpaceUse use, Bytes size) { return admit(use, size, 0); }

 private:
  [[nodiscard]] Result<void> admit(SpaceUse use, Bytes needed, Bytes taken);

  World* world_ = nullptr;
  Measure measure_;
  std::mutex mutex_;
  Bytes credit_ = 0;  ///< may be written until `credit_expires_` without a measurement
  MonoTime credit_expires_{};
  Bytes taken_while_full_ = 0;  ///< by deletes, since objects last had room
};

}  // namespace godwit
