#pragma once

#include <map>
#include <optional>
#include <string>

#include "support/sim/sim_disk.h"

/// Reads and replaces a whole folder of a simulated disk at one instant, as a file system's
/// snapshots do. These functions meet no fault, and also work while the disk's machine is down.
namespace godwit::sim {

struct FileImage {
  bool is_directory = false;
  std::uint32_t mode = 0;
  // The remaining fields are empty for a directory.
  std::string bytes = {};
  WallTime modified{};
  std::optional<std::string> attribute = {};  ///< the only one that godwit writes

  bool operator==(const FileImage&) const = default;
};
/// The files and directories below a folder, by relative path.
using DiskImage = std::map<std::string, FileImage>;

/// Returns what processes see below `folder`, whether or not it is durable. A missing folder is
/// empty.
[[nodiscard]] DiskImage read_image(SimDisk& disk, const std::string& folder);
/// Durably makes `folder` equal to `image`. Files that are equal already keep their inodes; the
/// others become new files without further links. Returns true if anything has changed.
bool write_image(SimDisk& disk, const std::string& folder, const DiskImage& image);

/// Returns the inode numbers of the plain files of a directory store, which hold objects under
/// their own names. The keys are the whole paths.
[[nodiscard]] std::map<std::string, std::uint64_t> plain_files(SimDisk& disk,
                                                               const std::string& folder);

}  // namespace godwit::sim
