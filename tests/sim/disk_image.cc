#include "sim/disk_image.h"

#include <ranges>

#include "store/file/file_key.h"
#include "store/file/file_metadata.h"

namespace godwit::sim {
namespace {

void read_below(SimDisk& disk, const std::string& folder, const std::string& prefix,
                DiskImage& image) {
  const auto entries = disk.list(folder + "/" + prefix).value();
  for (const DirectoryEntry& entry : entries) {
    const std::string name = prefix + entry.name;
    const std::string path = folder + "/" + name;
    const FileStat stat = disk.stat(path).value();
    FileImage& file = image[name] = {entry.type == FileType::directory, stat.permissions.mode};
    if (file.is_directory) {
      read_below(disk, folder, name + "/", image);
      continue;
    }
    file.bytes = read_file(disk, path, kGiB).value();
    file.modified = stat.modified;
    file.attribute = disk.open(path, OpenMode::read).value()->attribute(file::kAttribute).value();
  }
}

void create_file(SimDisk& disk, const std::string& path, const FileImage& image) {
  if (image.is_directory) {
    const Access access = is_open_to_others(image.mode) ? Access::shared : Access::owner_only;
    return disk.make_directory(path, access).value();
  }
  const std::unique_ptr<File> created = disk.open(path, OpenMode::write_new).value();
  created->write_at(0, as_bytes(image.bytes)).value();
  if (image.attribute) created->set_attribute(file::kAttribute, *image.attribute).value();
  created->set_modified(image.modified).value();
  created->set_permissions({.mode = image.mode}).value();
}

}  // namespace

DiskImage read_image(SimDisk& disk, const std::string& folder) {
  const SimDisk::Undisturbed outside(disk);
  DiskImage image;
  if (disk.stat(folder)) read_below(disk, folder, "", image);
  return image;
}

bool write_image(SimDisk& disk, const std::string& folder, const DiskImage& image) {
  const SimDisk::Undisturbed outside(disk);
  const DiskImage before = read_image(disk, folder);
  if (before == image) return false;
  const auto stays = [&](const std::string& name) {
    if (!before.contains(name) || !image.contains(name)) return false;
    const FileImage& wanted = image.at(name);
    return before.at(name) == wanted || (before.at(name).is_directory && wanted.is_directory);
  };
  // A directory sorts before its entries.
  for (const auto& [name, file] : std::views::reverse(before)) {
    const std::string path = folder + "/" + name;
    if (stays(name)) continue;
    (file.is_directory ? disk.remove_directory(path) : disk.remove_file(path)).value();
  }
  for (const auto& [name, file] : image) {
    if (!stays(name)) create_file(disk, folder + "/" + name, file);
  }
  disk.sync_all(folder).value();
  return true;
}

std::map<std::string, std::uint64_t> plain_files(SimDisk& disk, const std::string& folder) {
  const SimDisk::Undisturbed outside(disk);
  std::map<std::string, std::uint64_t> inodes;
  const auto entries = disk.list(folder).value();
  for (const DirectoryEntry& entry : entries) {
    if (entry.name == file::kOwnDirectory || entry.name.starts_with(file::kStagingPrefix)) continue;
    const std::string path = folder + "/" + entry.name;
    if (entry.type == FileType::directory) {
      inodes.merge(plain_files(disk, path));
    } else {
      inodes[path] = disk.stat(path).value().inode;
    }
  }
  return inodes;
}

}  // namespace godwit::sim
