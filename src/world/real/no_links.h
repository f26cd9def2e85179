#pragma once

#include <sys/types.h>

#include <string>

namespace godwit {

/// Like openat(2), but follows no symbolic link in any path component, even if the tree changes
/// concurrently. A link fails with ELOOP or ENOTDIR. Returns -1 and sets errno on failure. `mode`
/// applies only with O_CREAT.
[[nodiscard]] int open_without_links(int at, const std::string& path, int flags, mode_t mode = 0);

/// Fallback for kernels before 5.6, which have no openat2(2): opens one component at a time.
[[nodiscard]] int open_by_steps(int at, const std::string& path, int flags, mode_t mode = 0);

}  // namespace godwit
