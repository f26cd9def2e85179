#pragma once

#include <string>
#include <vector>

#include "world/disk.h"

namespace godwit::file {

/// Returns the paths of the empty directories at or below `path`. Returns none if the tree holds
/// anything but directories, is unreadable, or has over 1,000 directories. Follows no symbolic link
/// below `path`. Blocks.
[[nodiscard]] std::vector<std::string> innermost_empty_directories(Disk& disk,
                                                                   const std::string& path);

}  // namespace godwit::file
