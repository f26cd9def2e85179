#include "store/file/file_beside.h"

#include <fmt/format.h>

#include "store/file/file_key.h"

namespace godwit::file {

Result<StagingFile> stage_beside(const Tree& tree, File& source, const std::string& key,
                                 const PutOptions& options) {
  GODWIT_TRY(const FileStat stat, source.stat());
  GODWIT_CHECK(tree.options().reserve->take(space_use_of_file(key), stat.size));
  // The inode tells concurrent writes apart, and the ctime avoids the leftovers of a crash.
  const std::string path =
      tree.path_of(fmt::format("{}{}{:x}-{:x}", key.substr(0, key.rfind('/') + 1), kStagingPrefix,
                               stat.inode, stat.changed.time_since_epoch().count()));
  // Other users can open this directory. Hide the data until the commit sets its permissions.
  const bool gets_permissions = options.permissions || tree.stat(key);
  StagingFile copy;
  GODWIT_TRY(copy.file, tree.disk().open(path, gets_permissions ? OpenMode::write_private
                                                                : OpenMode::write_new));
  copy.disk = &tree.disk();
  copy.path = path;
  copy.is_beside = true;
  GODWIT_CHECK(copy.file->copy_from(source, 0, stat.size));
  return copy;
}

}  // namespace godwit::file
