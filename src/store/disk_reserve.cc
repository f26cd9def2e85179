#include "store/disk_reserve.h"

#include <fmt/format.h>

#include <algorithm>

#include "store/shard.h"

namespace godwit {
namespace {

/// The space and the inodes that a write may need for metadata, directories and partial blocks.
constexpr Bytes kBytesPerWrite = 16 * kKiB;
constexpr std::uint64_t kInodesPerWrite = 4;
/// A measurement covers this fraction of the room. Up to 64 shards write to one disk.
constexpr Bytes kCreditDivisor = 128;
/// Deletes may always try to write this much, because root can use space that is not reported.
constexpr Bytes kMinDeleteAllowance = kMiB;

/// Returns how much of `free` a `use` may take, on a disk of the size `total`.
Bytes room_for(SpaceUse use, Bytes free, Bytes total) {
  Bytes kept = DiskReserve::size_for(total);
  if (use == SpaceUse::parts) kept += kept / 2;
  if (use == SpaceUse::deletes) kept /= 2;
  return free - std::min(free, kept);
}

/// Converts inodes to the bytes that the smallest writes are charged for as many inodes.
Bytes inodes_as_bytes(std::uint64_t inodes) {
  constexpr std::uint64_t kUnlimited = std::uint64_t{1} << 40U;
  return std::min(inodes, kUnlimited) * (kBytesPerWrite / kInodesPerWrite);
}

}  // namespace

SpaceUse space_use_of(std::string_view key) {
  const std::string_view name = internal_name(key);
  if (name.empty()) return SpaceUse::objects;
  if (name.starts_with("bodies/") && name.contains(kSpareOfPart)) return SpaceUse::parts;
  if (!name.contains('/') || name.starts_with("log/") || name.starts_with("checkpoints/"))
    return SpaceUse::control;
  // Probes count as objects too, so that they show whether the store is full.
  return SpaceUse::objects;
}

DiskReserve::DiskReserve(World& world, std::string directory)
    : DiskReserve(world, [&disk = world.disk(), directory = std::move(directory)] {
        return disk.space(directory);
      }) {}

Bytes DiskReserve::size_for(Bytes total) {
  return std::min(std::clamp<Bytes>(total / 50, 64 * kMiB, kMaxSize), total / 4);
}

Result<void> DiskReserve::admit(SpaceUse use, Bytes needed, Bytes taken) {
  if (!measure_ || use == SpaceUse::control) return {};
  needed += kBytesPerWrite;
  taken += kBytesPerWrite;
  const MonoTime now = world_->mono_now();
  if (const std::lock_guard lock(mutex_); now < credit_expires_ && needed <= credit_) {
    credit_ -= taken;
    return {};
  }

  const Result<DiskSpace> space = measure_();
  const std::lock_guard lock(mutex_);
  credit_expires_ = now + kMaxAge;
  if (!space || space->total == 0) {
    credit_ = kMiB;
    return {};
  }
  const bool has_inodes = space->total_inodes != 0;
  const Bytes inodes = inodes_as_bytes(has_inodes ? space->free_inodes : UINT64_MAX);
  const auto inode_room = [&](SpaceUse of) {
    return room_for(of, inodes, inodes_as_bytes(space->total_inodes));
  };
  const auto byte_room = [&](SpaceUse of) { return room_for(of, space->free, space->total); };
  const auto fits = [&](SpaceUse of) { return needed <= byte_room(of) && inode_room(of) > 0; };
  credit_ = std::min(byte_room(SpaceUse::parts), inode_room(SpaceUse::parts)) / kCreditDivisor;

  // If another program has taken the reserve, deletes get half of what that program has left.
  const Bytes allowance = std::max(std::min(space->free, inodes), kMinDeleteAllowance);
  const bool is_allowed = use == SpaceUse::deletes && taken_while_full_ + 2 * needed <= allowance;
  if (!fits(use) && !is_allowed) {
    const std::string reserve =
        inode_room(use) > 0 ? format_bytes(size_for(space->total)) : "inodes";
    return fail(
        Error(Code::no_space, fmt::format("the disk is full, except for a reserve of {}", reserve))
            .with_hint("delete objects or versions, or enlarge the disk"));
  }
  taken_while_full_ = fits(SpaceUse::objects) ? 0 : taken_while_full_ + taken;
  return {};
}

}  // namespace godwit
