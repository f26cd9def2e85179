#include "store/file/file_packs.h"

#include <algorithm>
#include <cctype>

#include "base/integer.h"
#include "base/text.h"
#include "store/file/file_tree.h"
#include "store/shard.h"

namespace godwit::file {
namespace {

/// Maximum number of packs in memory. The parts of further uploads are ordinary files.
constexpr std::size_t kMaxPacks = 1000;
/// Every file system with `has_links_and_holes` accepts a file of this size.
constexpr Bytes kMaxPackSize = 2000 * kGiB;
constexpr std::size_t kMaxPackedKey = 250;

/// Returns the number of the part `key`, or 0 for any other key.
std::uint16_t packed_number(std::string_view key) {
  const std::string_view name = internal_name(key);
  const auto is_plain = [](unsigned char c) {
    return std::isalnum(c) != 0 || std::string_view("./-_").contains(static_cast<char>(c));
  };
  if (!name.starts_with("parts/") || std::ranges::count(name, '/') != 1 ||
      key.size() > kMaxPackedKey || !std::ranges::all_of(key, is_plain))
    return 0;
  const auto fields = split(name, '.');
  return fields.size() == 3 ? parse_integer<std::uint16_t>(fields[1]).value_or(0) : 0;
}

/// Returns the common prefix of the keys in the pack `name`.
std::string prefix_of_pack(std::string name) {
  std::ranges::replace(name, '+', '/');
  return "." + name + ".";
}

bool is_pack_name(const std::string& name) {
  return !name.empty() && Packs::name_for(prefix_of_pack(name) + "1.0") == name;
}

/// Returns the keys of the parts that belong to the upload of the pack `name`.
Result<std::vector<std::string>> parts_of_pack(const Tree& tree, const std::string& name) {
  const std::string prefix = prefix_of_pack(name);
  const std::string folder = prefix.substr(0, prefix.rfind('/') + 1);
  std::vector<std::string> keys;
  const auto entries = tree.disk().list(tree.path_of(folder));
  if (!entries && entries.error().code() == Code::not_found) return keys;
  if (!entries) return std::unexpected(entries.error());
  for (const DirectoryEntry& entry : *entries) {
    std::string key = folder + entry.name;
    if (key.starts_with(prefix) && packed_number(key) != 0) keys.push_back(std::move(key));
  }
  return keys;
}

}  // namespace

std::string Packs::name_for(std::string_view key) {
  if (packed_number(key) == 0) return "";
  std::string name(key.substr(1, key.find('.', 1) - 1));
  std::ranges::replace(name, '/', '+');
  return name;
}

std::string Packs::path_of(const std::string& name) const {
  return tree_.own_path("packs/" + name);
}

bool Packs::Pack::has_writers() const {
  return std::ranges::any_of(slots, [](const auto& slot) { return !slot.second.writer.expired(); });
}

/// Creates a pack, unless the file system is unsuitable or another process has created that pack.
Result<void> Packs::create(const std::string& name, Bytes stride) {
  Disk& disk = tree_.disk();
  GODWIT_CHECK(disk.make_directory(tree_.own_path("packs"), Access::owner_only));
  GODWIT_TRY(const FileSystem system, disk.file_system(tree_.own_path("packs")));
  if (!system.has_links_and_holes) return {};
  // The parts of a lost pack must stay lost, rather than get the data of a new pack.
  GODWIT_TRY(const std::vector<std::string> parts, parts_of_pack(tree_, name));
  for (const std::string& key : parts) {
    const Result<OpenedFile> part = tree_.open(key);
    if (part && (!part->record || !part->record->packed_at)) continue;
    packs_[name] = {};
    return {};
  }
  const auto file = disk.open(path_of(name), OpenMode::write_new);
  if (!file && file.error().code() == Code::precondition_failed) return {};
  if (!file) return std::unexpected(file.error());
  GODWIT_TRY(const FileStat created, (*file)->stat());
  packs_[name] = {.created = created, .stride = stride};
  return {};
}

/// Opens a pack for writing. Returns null if another program has removed, replaced or linked it.
Result<std::unique_ptr<File>> Packs::reopen(const std::string& name) {
  auto file = tree_.disk().open(path_of(name), OpenMode::write_existing);
  if (!file && file.error().code() != Code::not_found) return file;
  Pack& pack = packs_.at(name);
  if (file) {
    GODWIT_TRY(const FileStat now, (*file)->stat());
    if (now.device == pack.created.device && now.inode == pack.created.inode && now.links == 1)
      return file;
  }
  pack.stride = 0;
  return nullptr;
}

Result<std::optional<Packs::Extent>> Packs::claim(const std::string& key, Bytes size) {
  const std::string name = name_for(key);
  if (name.empty() || size > kMaxPackSize) return std::nullopt;
  const Bytes index = packed_number(key) - 1U;
  const std::lock_guard lock(mutex_);
  if (!packs_.contains(name) && packs_.size() < kMaxPacks && (index == 0 || size >= kMinStride))
    GODWIT_CHECK(create(name, size));
  const auto pack = packs_.find(name);
  if (pack == packs_.end() || size > pack->second.stride) return std::nullopt;
  const Bytes offset = index * pack->second.stride;
  if (offset + size > kMaxPackSize) return std::nullopt;
  Slot& slot = pack->second.slots[offset];
  if (!slot.key.empty() || !slot.writer.expired()) return std::nullopt;
  GODWIT_TRY(const std::shared_ptr<File> file, reopen(name));
  if (!file) return std::nullopt;
  slot.writer = file;
  return Extent{file, offset};
}

Result<void> Packs::keep(const std::string& key, const Extent& place) {
  if (tree_.options().fsync != Fsync::never) {
    GODWIT_CHECK(place.file->sync());
    GODWIT_CHECK(tree_.sync_names(tree_.own_path("packs")));
  }
  const std::string name = name_for(key);
  GODWIT_TRY(const FileStat written, place.file->stat());
  const Result<FileStat> named = tree_.disk().stat(path_of(name));
  if (!named || named->device != written.device || named->inode != written.inode)
    return fail(Code::unavailable, path_of(name) + " was removed during the upload of a part");
  const std::lock_guard lock(mutex_);
  packs_.at(name).slots.at(place.offset).key = key;
  return {};
}

Result<Packs::Extent> Packs::data_of(const std::string& key, OpenedFile& opened) const {
  const std::string name = name_for(key);
  if (name.empty() || !opened.record || !opened.record->packed_at)
    return Extent{std::move(opened.file), 0};
  const Bytes offset = *opened.record->packed_at;
  GODWIT_TRY(std::unique_ptr<File> file, tree_.disk().open(path_of(name), OpenMode::read));
  GODWIT_TRY(const FileStat pack, file->stat());
  if (pack.size < offset || pack.size - offset < opened.stat.size)
    return fail(Code::not_found, path_of(name) + " has lost the data of the part");
  return Extent{std::move(file), offset};
}

Result<std::unique_ptr<File>> Packs::seal(std::span<const PartFile> parts) {
  std::map<Bytes, std::string> wanted;
  Bytes end = 0;
  for (const PartFile& part : parts) {
    if (!part.source.empty()) wanted[end] = part.source;
    end += part.size;
  }
  if (wanted.empty()) return nullptr;
  const std::string name = name_for(wanted.begin()->second);
  const std::lock_guard lock(mutex_);
  const auto pack = packs_.find(name);
  if (pack == packs_.end() || pack->second.stride == 0 || pack->second.has_writers())
    return nullptr;
  std::map<Bytes, std::string> kept;
  for (const auto& [offset, slot] : pack->second.slots) {
    if (!slot.key.empty()) kept[offset] = slot.key;
  }
  if (kept != wanted) return nullptr;
  pack->second.stride = 0;
  pack->second.slots.clear();
  return reopen(name);
}

bool Packs::contains(const FileStat& file) {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(packs_, [&file](const auto& pack) {
    return pack.second.created.device == file.device && pack.second.created.inode == file.inode;
  });
}

Result<bool> Packs::is_needed(const std::string& name) {
  Disk& disk = tree_.disk();
  if (const auto known = packs_.find(name); known != packs_.end()) {
    const Pack& pack = known->second;
    if ((!pack.last_part.empty() && disk.stat(pack.last_part)) || pack.has_writers()) return true;
  }
  GODWIT_TRY(const std::vector<std::string> parts, parts_of_pack(tree_, name));
  if (parts.empty()) return false;
  if (packs_.contains(name) || packs_.size() < kMaxPacks)
    packs_[name].last_part = tree_.path_of(std::ranges::max(parts));
  return true;
}

Result<void> Packs::release(const std::string& name) {
  if (!is_pack_name(name)) return {};
  // The file outlives the lock, so that other uploads do not wait while its blocks are freed.
  Result<std::unique_ptr<File>> file;
  const std::lock_guard lock(mutex_);
  file = tree_.disk().open(path_of(name), OpenMode::read);
  if (!file && file.error().code() != Code::not_found) return std::unexpected(file.error());
  if (!file && !packs_.contains(name)) return {};
  GODWIT_TRY(const bool needed, is_needed(name));
  if (needed) return {};
  packs_.erase(name);
  if (!file) return {};
  return tree_.disk().remove_file(path_of(name));
}

Result<std::vector<std::string>> Packs::unused() {
  std::vector<std::string> names;
  const auto entries = tree_.disk().list(tree_.own_path("packs"));
  if (!entries && entries.error().code() == Code::not_found) return names;
  if (!entries) return std::unexpected(entries.error());
  for (const DirectoryEntry& entry : *entries) {
    if (!is_pack_name(entry.name)) continue;
    const std::lock_guard lock(mutex_);
    const bool is_known = packs_.contains(entry.name);
    GODWIT_TRY(const bool needed, is_needed(entry.name));
    if (!needed) names.push_back(entry.name);
    if (!is_known) packs_.erase(entry.name);  // another shard may own the pack
  }
  return names;
}

}  // namespace godwit::file
