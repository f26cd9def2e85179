#include "store/file/file_record_copies.h"

#include <fmt/format.h>

#include "base/checksum.h"
#include "base/crc.h"

namespace godwit::file {
namespace {

constexpr std::size_t kCrcDigits = 8;
constexpr const char* kIntactAttribute = "user.godwit.intact";

std::string with_crc(std::string_view text) {
  return fmt::format("{:08x}{}", crc32c(as_bytes(text)), text);
}

/// Returns true if `found` is the time `recorded`, possibly cut to whole seconds, as by `tar`.
bool is_same_time(WallTime recorded, WallTime found) {
  return found == recorded || found == std::chrono::floor<std::chrono::seconds>(recorded);
}

}  // namespace

Result<std::optional<Record>> RecordCopies::read(const std::string& key,
                                                 const FileStat& file) const {
  if (!may_exist()) return std::nullopt;
  const auto copy = disk_.open(path_of(key), OpenMode::read);
  if (!copy && copy.error().code() == Code::not_found) return std::nullopt;
  if (!copy) return std::unexpected(copy.error());
  if ((*copy)->attribute(kIntactAttribute).value_or(std::nullopt)) return std::nullopt;
  GODWIT_TRY(const FileStat stat, (*copy)->stat());
  if (stat.size < kCrcDigits || stat.size > kCrcDigits + kLargestAttribute) return std::nullopt;
  std::string text(stat.size, '\0');
  GODWIT_CHECK((*copy)->read_at(0, std::as_writable_bytes(std::span(text))));
  const std::string packed = text.substr(kCrcDigits);
  std::optional<Record> record = text == with_crc(packed) ? decode(packed) : std::nullopt;
  if (!record || record->size != file.size || !is_same_time(record->modified, file.modified))
    return std::nullopt;
  record->modified = file.modified;
  return record;
}

void RecordCopies::replace(const std::string& key, Record record, RecordPlace original) const {
  remove(key);
  record.synced = false;  // a stale copy must not vouch for a later file
  const bool is_wanted = wanted_ == MetadataCopies::all || original == RecordPlace::sidecar;
  if (!is_wanted || !worth_keeping(record)) return;
  has_directory_ = true;
  if (!write(path_of(key), with_crc(encode(record)), original)) remove(key);
}

Result<void> RecordCopies::write(const std::string& path, const std::string& text,
                                 RecordPlace original) const {
  auto file = disk_.open(path, OpenMode::write_new);
  if (!file && file.error().code() == Code::not_found) {
    GODWIT_CHECK(disk_.make_directory(path.substr(0, path.rfind('/')), Access::shared));
    file = disk_.open(path, OpenMode::write_new);
  }
  if (!file) return std::unexpected(file.error());
  if (original == RecordPlace::attribute)
    GODWIT_CHECK((*file)->set_attribute(kIntactAttribute, "1"));
  return (*file)->write_at(0, as_bytes(text));
}

void RecordCopies::remove(const std::string& key) const {
  if (may_exist()) (void)disk_.remove_file(path_of(key));  // usually, there is no copy yet
}

bool RecordCopies::may_exist() const {
  if (has_looked_ || has_directory_) return has_directory_;
  const Result<FileStat> found = disk_.stat(directory_);
  if (!found && found.error().code() != Code::not_found)
    return found.error().code() != Code::permission_denied;
  if (found) has_directory_ = true;
  has_looked_ = true;
  return has_directory_;
}

std::string RecordCopies::path_of(const std::string& key) const {
  const std::string hash = to_hex(sha256(as_bytes(key)));
  return fmt::format("{}/{}/{}", directory_, hash.substr(0, 2), hash.substr(2, 30));
}

}  // namespace godwit::file
