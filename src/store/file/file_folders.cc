#include "store/file/file_folders.h"

namespace godwit::file {

std::vector<std::string> innermost_empty_directories(Disk& disk, const std::string& path) {
  constexpr std::size_t kMaxDirectories = 1000;
  std::vector<std::string> directories{path};
  std::vector<std::string> empty;
  for (std::size_t i = 0; i < directories.size(); ++i) {
    const std::string directory = directories[i];
    const Result<std::vector<DirectoryEntry>> entries = disk.list(directory);
    if (!entries || directories.size() + entries->size() > kMaxDirectories) return {};
    if (entries->empty()) empty.push_back(directory);
    for (const DirectoryEntry& entry : *entries) {
      if (entry.type != FileType::directory) return {};
      directories.push_back(directory + '/' + entry.name);
    }
  }
  return empty;
}

}  // namespace godwit::file
