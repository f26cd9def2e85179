#include "store/file/file_records.h"

#include <fmt/format.h>

#include "base/checksum.h"
#include "store/escaping/escaped_name.h"
#include "store/file/file_key.h"

namespace godwit::file {
namespace {

constexpr Bytes kLargestRecord = 64 * kKiB;
/// The value of an attribute that holds no record.
constexpr const char* kClearedAttribute = "-";

/// A file with one name and its old size may only have been touched, and so keeps its record like
/// any other file. A restored backup may have rounded the mtime.
bool is_edited_link(const LinkedRecords& linked, const FileStat& file) {
  if (linked.size != file.size) return true;
  const WallTime rounded = std::chrono::floor<std::chrono::seconds>(linked.modified);
  const bool has_old_time = file.modified == linked.modified || file.modified == rounded;
  return file.links > 1 && (linked.is_edited(file) || !has_old_time);
}

}  // namespace

Records::Records(Disk& disk, const std::string& root, MetadataCopies copies)
    : disk_(disk),
      directory_(fmt::format("{}/{}/meta", root, kOwnDirectory)),
      copies_(disk, root, copies) {}

Result<std::optional<Record>> Records::read(const std::string& key, const FileStat& file,
                                            const std::optional<std::string>& attribute) const {
  if (attribute == kClearedAttribute) return read_single(key, file, std::nullopt);
  const auto linked = attribute ? LinkedRecords::decode(*attribute) : std::nullopt;
  if (!linked) return read_single(key, file, attribute);
  std::optional<std::string> own;
  if (may_be_link(key)) {
    // A file that was edited through another name must not pass for the version.
    if (is_edited_link(*linked, file)) return read_sidecar(key, file);
    if (linked->of_internal_keys.contains(key)) own = linked->of_internal_keys.at(key);
  } else if (!linked->of_user_key.empty()) {
    own = linked->of_user_key;
  }
  return read_single(key, file, own);
}

Result<std::optional<Record>> Records::read_single(
    const std::string& key, const FileStat& file,
    const std::optional<std::string>& attribute) const {
  // The attribute of a hard link may describe another name, so the sidecar takes precedence.
  // An escaped file may also have an attribute from the attempt to publish it under its key.
  if (!attribute || may_be_link(key) || escaping::is_escaped_name(key)) {
    GODWIT_TRY(std::optional<Record> record, read_sidecar(key, file));
    if (!record && (!attribute || has_sidecars())) {
      GODWIT_TRY(record, copies_.read(key, file));
    }
    if (record || !attribute) return record;
  }
  return decode(*attribute);
}

Result<std::optional<Record>> Records::read_sidecar(const std::string& key,
                                                    const FileStat& file) const {
  if (!has_sidecars()) return std::nullopt;
  GODWIT_TRY(const std::optional<std::string> text,
             read_file_if_there(disk_, sidecar(key, file.inode), kLargestRecord));
  std::optional<Record> record = text ? decode(*text) : std::nullopt;
  // Inode numbers are reused, so check size and mtime too.
  const bool of_this_version =
      record && record->size == file.size && record->modified == file.modified;
  return of_this_version ? record : std::nullopt;
}

Result<RecordPlace> Records::write(File& file, const std::string& key, const FileStat& stat,
                                   const Record& record, bool durable) const {
  const std::string text = encode(record);
  if (text.size() > kLargestRecord) {
    return fail(Code::invalid_argument, "the object's metadata exceeds 64 KiB");
  }
  const auto written = file.set_attribute(kAttribute, text);
  if (written) return RecordPlace::attribute;
  if (written.error().code() != Code::unsupported) return std::unexpected(written.error());
  GODWIT_CHECK(write_sidecar(sidecar(key, stat.inode), text, durable));
  return RecordPlace::sidecar;
}

Result<bool> Records::write_linked(File& file, const LinkSource& source, const std::string& key,
                                   const Record& record) const {
  const FileStat& stat = source.stat;
  GODWIT_TRY(const std::optional<Record> overriding, read_sidecar(key, stat));
  if (overriding || (source.has_unknown_names && may_be_link(key))) return false;
  LinkedRecords all{.of_internal_keys = source.others,
                    .inode = stat.inode,
                    .size = stat.size,
                    .modified = stat.modified};
  const auto add = [&all](const std::string& name, const Record& its) {
    (may_be_link(name) ? all.of_internal_keys[name] : all.of_user_key) = encode(its);
  };
  if (source.record) add(source.key, *source.record);
  add(key, record);
  const Result<void> written = file.set_attribute(kAttribute, all.encode());
  if (written) return true;
  const Code code = written.error().code();
  if (code == Code::unsupported || code == Code::permission_denied) return false;
  return std::unexpected(written.error());
}

Result<void> Records::write_for_link(const std::string& key, const FileStat& stat,
                                     const Record& record) const {
  // The link may exist already, so a crash must leave either the old or the new record.
  GODWIT_CHECK(disk_.make_directory(directory_, Access::shared));
  sidecars_ = Sidecars::some;
  GODWIT_CHECK(replace_file(disk_, sidecar(key, stat.inode), as_bytes(encode(record))));
  return {};
}

Result<void> Records::ensure_sidecar(File& data, const std::string& key, const FileStat& stat,
                                     const Record& record) const {
  GODWIT_TRY(const std::optional<Record> existing, read_sidecar(key, stat));
  if (existing) {
    // An earlier attempt may have failed before the fsync.
    GODWIT_TRY(const auto file, disk_.open(sidecar(key, stat.inode), OpenMode::write_existing));
    GODWIT_CHECK(file->sync());
  } else {
    GODWIT_CHECK(write_for_link(key, stat, record));
  }
  copies_.replace(key, record, RecordPlace::sidecar, {.file = data});
  return {};
}

Result<void> Records::clear_attribute(File& file) {
  const auto attribute = file.attribute(kAttribute);
  if (attribute ? !*attribute : attribute.error().code() == Code::unsupported) return {};
  return file.set_attribute(kAttribute, kClearedAttribute);
}

Result<void> Records::write_sidecar(const std::string& path, const std::string& text,
                                    bool durable) const {
  GODWIT_CHECK(disk_.make_directory(directory_, Access::shared));
  sidecars_ = Sidecars::some;
  (void)disk_.remove_file(path);
  GODWIT_TRY(const std::unique_ptr<File> file, disk_.open(path, OpenMode::write_new));
  GODWIT_CHECK(file->write_at(0, as_bytes(text)));
  if (durable) return file->sync();
  return {};
}

void Records::forget(const std::string& key, std::uint64_t inode) const {
  if (has_sidecars()) (void)disk_.remove_file(sidecar(key, inode));
}

bool Records::has_sidecars() const {
  if (sidecars_ == Sidecars::unknown) {
    Sidecars expected = Sidecars::unknown;
    const Sidecars found = disk_.stat(directory_) ? Sidecars::some : Sidecars::none;
    // Do not overwrite the cached "has sidecars" flag if another thread has set it meanwhile.
    sidecars_.compare_exchange_strong(expected, found);
  }
  return sidecars_ == Sidecars::some;
}

std::string Records::sidecar(const std::string& key, std::uint64_t inode) const {
  return fmt::format("{}/{}-{:x}", directory_, to_hex(sha256(as_bytes(key))), inode);
}

}  // namespace godwit::file
