#pragma once

#include <string>

#include "store/file/file_tree.h"

namespace godwit::file {

/// Copies the staging file `source` to a hidden file in the directory of `key`. A rename within one
/// directory works even on a file system that is mounted below the root, or in a pool of disks.
/// Blocks. Errors: not_found if the directory is missing; no_space; those of `File`.
[[nodiscard]] Result<StagingFile> stage_beside(const Tree& tree, File& source,
                                               const std::string& key, const PutOptions& options);

}  // namespace godwit::file
