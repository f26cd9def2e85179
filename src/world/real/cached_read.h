#pragma once

#include <string>

#include "world/disk.h"

namespace godwit {

/// Describes the file system with the magic number `type` of statfs(2).
[[nodiscard]] FileSystem file_system_of_type(std::uint32_t type);

/// Implements `Disk::read_cached`. Needs Linux 5.12, or 6.5 to read data. Thread-safe.
[[nodiscard]] bool read_from_caches(const std::string& path, Links links, const FileStat& known,
                                    Bytes offset, MutableByteSpan into);

}  // namespace godwit
