#include "store/file/file_uploads.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "store/errors.h"
#include "store/file/file_key.h"

namespace godwit::file {
namespace {

constexpr Bytes kLargestList = 4 * kMiB;
constexpr std::string_view kStagedId = "staged-";

/// Validates an upload ID before it is used in a path. IDs also come from checkpoint files.
bool is_id(std::string_view id) {
  return id.size() == 16 && std::ranges::all_of(id, [](unsigned char c) {
           return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
         });
}

Result<void> write_text(Disk& disk, const std::string& path, const std::string& text) {
  GODWIT_TRY(const std::unique_ptr<File> file, disk.open(path, OpenMode::write_new));
  return file->write_at(0, as_bytes(text));
}

/// Lists a directory, treating a missing directory as empty.
Result<std::vector<DirectoryEntry>> list_if_there(Disk& disk, const std::string& path) {
  auto entries = disk.list(path);
  if (!entries && entries.error().code() == Code::not_found) return std::vector<DirectoryEntry>();
  return entries;
}

Result<void> remove_if_there(const Result<void>& removed) {
  if (!removed && removed.error().code() != Code::not_found) return removed;
  return {};
}

/// Looks up the `wanted` parts in `list`, checking their ETags and offsets.
Result<std::vector<PartFile>> find_parts(const PartList& list, std::span<const PartInfo> wanted) {
  GODWIT_CHECK(check_parts(wanted));
  std::vector<PartFile> parts;
  Bytes end = 0;
  for (const PartInfo& part : wanted) {
    const auto found = list.arrived.find(part.number);
    const bool matches = found != list.arrived.end() && found->second.info().etag == part.etag;
    const bool is_guessed = matches && (list.stride || !found->second.is_in_data());
    if (!matches || (!is_guessed && found->second.offset != end)) return part_mismatch(part.number);
    parts.push_back(found->second);
    end += parts.back().size;
  }
  return parts;
}

/// Returns true if every part in the shared data file is already at its final offset.
bool are_in_place(const std::vector<PartFile>& parts) {
  Bytes end = 0;
  for (const PartFile& part : parts) {
    if (part.is_in_data() && part.offset != end) return false;
    end += part.size;
  }
  return true;
}

}  // namespace

std::string Uploads::path_of(const std::string& id, std::string_view file) const {
  return tree_->own_path("uploads/").append(id).append(file);
}

std::string Uploads::path_of(const std::string& id, const PartFile& part) const {
  return path_of(id, part.own_file == 0 ? "/data" : fmt::format("/part-{}", part.own_file));
}

Result<UploadId> Uploads::create(const std::string& key, const PutOptions& options,
                                 std::uint64_t random) const {
  const std::string id = fmt::format("{:016x}", random);
  Disk& disk = tree_->disk();
  const bool is_durable = tree_->options().fsync != Fsync::never;
  GODWIT_CHECK(reserve()->take(space_use_of_file(key), 0));
  GODWIT_CHECK(disk.make_directory(path_of(id, ""), Access::owner_only));
  if (options.s3_etag) {
    GODWIT_TRY(const auto file, disk.open(path_of(id, "/metadata"), OpenMode::write_new));
    GODWIT_CHECK(file->write_at(0, as_bytes(encode({.metadata = options.metadata}))));
    if (is_durable) GODWIT_CHECK(file->sync());
  }
  GODWIT_CHECK(write_text(disk, path_of(id, "/data"), ""));
  GODWIT_CHECK(write_text(disk, path_of(id, "/parts"), ""));
  GODWIT_TRY(const auto key_file, disk.open(path_of(id, "/key"), OpenMode::write_new));
  GODWIT_CHECK(key_file->write_at(0, as_bytes(key)));
  if (is_durable) GODWIT_CHECK(key_file->sync());
  // Make the entries durable, so that a power loss cannot leave listed parts without their data.
  if (is_durable) GODWIT_CHECK(tree_->sync_names(path_of(id, "")));
  return UploadId{key, id, {}};
}

/// Returns the metadata of an upload created with PutOptions::s3_etag.
Result<std::optional<Metadata>> Uploads::read_metadata(const UploadId& upload) const {
  GODWIT_TRY(const auto text,
             read_file_if_there(tree_->disk(), path_of(upload.id, "/metadata"), kLargestList));
  if (!text) return std::nullopt;
  std::optional<Record> record = decode(*text);
  if (!record) return no_such_upload();
  return std::move(record->metadata);
}

Result<Bytes> Uploads::add_line(const UploadId& upload, const std::string& line, Sync sync) const {
  GODWIT_TRY(const std::unique_ptr<File> file,
             tree_->disk().open(path_of(upload.id, "/parts"), OpenMode::write_existing));
  GODWIT_TRY(const FileStat stat, file->stat());
  std::array<std::byte, 1> last = {std::byte{'\n'}};
  if (stat.size > 0) GODWIT_CHECK(file->read_at(stat.size - 1, last));
  // Terminate a line torn by a crash, so that it does not merge with the new line.
  const bool torn = last[0] != std::byte{'\n'};
  GODWIT_CHECK(file->write_at(stat.size, as_bytes((torn ? "\n" : "") + line + "\n")));
  if (sync == Sync::now) GODWIT_CHECK(file->sync());
  return stat.size + (torn ? 1 : 0);
}

/// Chooses a part's offset in the shared data file, or a separate file. Hold the mutex `lines_`.
/// A retried part gets a separate file, because the first attempt may still be writing.
Result<PartFile> Uploads::choose_location(const UploadId& upload, const PartList& list,
                                          PartFile part) const {
  std::optional<Bytes> stride = list.stride;
  if (!stride && (part.number == 1 || part.size >= kMinStride)) {
    stride = part.size;
    GODWIT_CHECK(add_line(upload, PartList::line_of_stride(part.size), Sync::later));
  }
  const bool is_free = !list.begun.contains(part.number) && !completing_.contains(upload.id);
  if (is_free && stride && part.size <= *stride) {
    GODWIT_CHECK(add_line(upload, PartList::line_of_begun(part.number), Sync::later));
    part.offset = (part.number - 1) * *stride;
    return part;
  }
  // The part's file needs a unique number: the offset of a blank line appended to the part list.
  GODWIT_TRY(const Bytes line, add_line(upload, "", Sync::later));
  part.offset = 0;
  part.own_file = line + 1;
  (void)tree_->disk().remove_file(path_of(upload.id, part));  // any stale leftover
  return part;
}

Result<Uploads::OpenPart> Uploads::begin_part(const UploadId& upload, PartPosition position,
                                              Bytes size) {
  const std::lock_guard lock(lines_);
  GODWIT_TRY(const PartList list, read_list(upload));
  GODWIT_TRY(const auto metadata, read_metadata(upload));
  OpenPart open{.where = {.number = position.number, .offset = position.offset, .size = size},
                .wants_md5 = metadata.has_value()};
  const bool is_guessed = position.offset == PartPosition::kAnyOffset;
  open.use = is_guessed ? SpaceUse::parts : space_use_of_file(upload.key);
  GODWIT_CHECK(reserve()->check(open.use, size));
  if (is_guessed) {
    GODWIT_TRY(open.where, choose_location(upload, list, open.where));
  } else if (list.arrived.contains(position.number)) {
    const Sync sync = tree_->options().fsync == Fsync::never ? Sync::later : Sync::now;
    GODWIT_CHECK(add_line(upload, PartList::line_of_begun(position.number), sync));
  }
  const bool is_in_data = open.where.own_file == 0;
  GODWIT_TRY(open.file,
             tree_->disk().open(path_of(upload.id, open.where),
                                is_in_data ? OpenMode::write_existing : OpenMode::write_new));
  std::erase_if(writers_, [](const auto& each) { return each.second.expired(); });
  if (is_guessed && is_in_data) writers_.emplace(upload.id, open.file);
  return open;
}

Result<PartInfo> Uploads::end_part(const UploadId& upload, const OpenPart& part) {
  // Sync the part's data before appending the line that lists the part as complete.
  if (tree_->options().fsync != Fsync::never) {
    GODWIT_CHECK(part.file->sync());
    if (part.where.own_file != 0) GODWIT_CHECK(tree_->sync_names(path_of(upload.id, "")));
  }
  const std::lock_guard lock(lines_);
  PartFile arrived = part.where;
  GODWIT_TRY(arrived.line, add_line(upload, PartList::line_of(arrived), Sync::later));
  return arrived.info();
}

/// Reads the part list. Also checks the key, because a client can combine an ID with any key.
Result<PartList> Uploads::read_list(const UploadId& upload) const {
  if (!is_id(upload.id)) return no_such_upload();
  GODWIT_TRY(const std::string key,
             read_file(tree_->disk(), path_of(upload.id, "/key"), kLargestList));
  if (key != upload.key) return no_such_upload();
  GODWIT_TRY(const std::string text,
             read_file(tree_->disk(), path_of(upload.id, "/parts"), kLargestList));
  return PartList::parse(text);
}

Result<std::vector<PartInfo>> Uploads::parts(const UploadId& upload) const {
  GODWIT_TRY(const PartList list, read_list(upload));
  std::vector<PartInfo> parts;
  for (const auto& [number, part] : list.arrived) parts.push_back(part.info());
  return parts;
}

/// Writes and fsyncs the object's metadata and mtime, even with Fsync::batch. The parts are already
/// durable, so this cheap fsync avoids having to copy a large object again after a power loss.
Result<void> Uploads::describe(StagingFile& staged, const PutOptions& options, Bytes size) const {
  GODWIT_CHECK(staged.file->truncate(size));
  staged.synced = tree_->options().fsync == Fsync::batch;
  GODWIT_CHECK(tree_->describe(staged, options, size));
  if (staged.synced) return staged.file->sync();
  return {};
}

bool Uploads::has_open_writer(const std::string& id) {
  const std::lock_guard lock(lines_);
  const auto [first, end] = writers_.equal_range(id);
  return std::any_of(first, end, [](const auto& each) { return !each.second.expired(); });
}

/// Sets `staged` to a file with the parts in sequence: the data file if possible, or a new file.
Result<void> Uploads::gather(const UploadId& upload, const std::vector<PartFile>& parts,
                             StagingFile& staged) {
  Disk& disk = tree_->disk();
  const bool keeps_data = are_in_place(parts) && !has_open_writer(upload.id);
  const std::string path = path_of(upload.id, keeps_data ? "/data" : "/joined");
  if (!keeps_data) GODWIT_CHECK(remove_if_there(disk.remove_file(path)));
  GODWIT_TRY(staged.file,
             disk.open(path, keeps_data ? OpenMode::write_existing : OpenMode::write_new));
  Bytes end = 0;
  for (const PartFile& part : parts) {
    const Bytes to = std::exchange(end, end + part.size);
    if (keeps_data && part.is_in_data()) continue;
    GODWIT_TRY(const auto from, disk.open(path_of(upload.id, part), OpenMode::read));
    GODWIT_CHECK(reserve()->take(space_use_of_file(upload.key), part.size));
    GODWIT_CHECK(staged.file->copy_range(*from, {part.offset, part.size}, to));
  }
  staged.disk = &disk;
  staged.path = path;
  return {};
}

Result<PutResult> Uploads::assemble(const UploadId& upload, std::span<const PartInfo> wanted,
                                    const PutOptions& options) {
  GODWIT_TRY(const PartList list, read_list(upload));
  GODWIT_TRY(const auto metadata, read_metadata(upload));
  GODWIT_TRY(const std::vector<PartFile> parts, find_parts(list, wanted));
  const PutOptions whole = metadata ? completed_like_s3(options, *metadata, wanted) : options;
  Bytes size = 0;
  for (const PartFile& part : parts) size += part.size;
  // Mark uploaded parts missing from `wanted` as invalid: assembly may overwrite their data.
  for (const auto& [number, part] : list.arrived) {
    if (std::ranges::binary_search(wanted, number, {}, &PartInfo::number)) continue;
    const std::lock_guard lock(lines_);
    GODWIT_CHECK(add_line(upload, PartList::line_of_begun(number), Sync::now));
  }
  StagingFile staged;
  GODWIT_CHECK(gather(upload, parts, staged));
  const Result<void> described = describe(staged, whole, size);
  Result<PutResult> stored =
      described ? tree_->commit(staged, upload.key, whole) : std::unexpected(described.error());
  // On failure, keep the data file for a retry.
  if (!stored) staged.path.clear();
  return stored;
}

Result<PutResult> Uploads::complete(const UploadId& upload, std::span<const PartInfo> wanted,
                                    const PutOptions& options) {
  if (const std::lock_guard lock(lines_); !completing_.insert(upload.id).second) {
    return fail(Code::unavailable, "the upload is being completed");
  }
  Result<PutResult> stored = assemble(upload, wanted, options);
  if (stored) (void)remove(upload.id);
  const std::lock_guard lock(lines_);
  completing_.erase(upload.id);
  return stored;
}

Result<void> Uploads::remove(const std::string& id) const {
  Disk& disk = tree_->disk();
  if (id.starts_with(kStagedId) && is_id(std::string_view(id).substr(kStagedId.size()))) {
    return remove_if_there(disk.remove_file(tree_->own_path("tmp/" + id.substr(kStagedId.size()))));
  }
  if (!is_id(id)) return {};
  // Remove the part list first, because the list defines whether the upload exists.
  GODWIT_CHECK(remove_if_there(disk.remove_file(path_of(id, "/parts"))));
  GODWIT_TRY(const auto files, list_if_there(disk, path_of(id, "")));
  for (const DirectoryEntry& file : files) {
    GODWIT_CHECK(remove_if_there(disk.remove_file(path_of(id, "/" + file.name))));
  }
  return remove_if_there(disk.remove_directory(path_of(id, "")));
}

Result<std::vector<UploadId>> Uploads::list(const std::string& prefix) const {
  std::vector<UploadId> found;
  Disk& disk = tree_->disk();
  GODWIT_TRY(const auto entries, list_if_there(disk, tree_->own_path("uploads")));
  for (const DirectoryEntry& entry : entries) {
    if (!is_id(entry.name)) continue;
    const std::string path = path_of(entry.name, "/key");
    const Result<std::string> key = read_file(disk, path, kLargestList);
    if (!key && prefix.empty()) {
      // A crash left this upload directory without its key file, so list the path as the key.
      const Result<FileStat> stat = disk.stat(path_of(entry.name, ""));
      const std::string leftover = fmt::format("{}/uploads/{}", kOwnDirectory, entry.name);
      if (stat) found.push_back({leftover, entry.name, stat->changed});
    }
    if (!key || !key->starts_with(prefix)) continue;
    const Result<FileStat> stat = disk.stat(path);
    // Skip the upload if its key file has just vanished, because the upload was completed.
    if (stat) found.push_back({*key, entry.name, stat->modified});
  }
  if (prefix.empty()) GODWIT_CHECK(add_staged(found));
  std::ranges::sort(found, {}, &UploadId::key);
  return found;
}

Result<void> Uploads::add_staged(std::vector<UploadId>& found) const {
  const std::string directory = tree_->own_path("tmp");
  GODWIT_TRY(const auto all_staged, list_if_there(tree_->disk(), directory));
  for (const DirectoryEntry& entry : all_staged) {
    // Use the ctime, because a staging file may already have the source's mtime.
    const Result<FileStat> stat = tree_->disk().stat(directory + "/" + entry.name);
    if (!stat || !is_id(entry.name)) continue;
    found.push_back({fmt::format("{}/tmp/{}", kOwnDirectory, entry.name),
                     std::string(kStagedId) + entry.name, stat->changed});
  }
  return {};
}

}  // namespace godwit::file
