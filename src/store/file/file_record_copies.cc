#include "store/file/file_record_copies.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/checksum.h"
#include "base/crc.h"
#include "store/file/file_key.h"
#include "store/file/file_name.h"

namespace godwit::file {
namespace {

// A copy consists of a CRC of the rest, the file's fingerprint or `kNoFingerprint`, and the record.
constexpr std::size_t kCrcDigits = 8;
constexpr Xxh128Digest kNoFingerprint{};
constexpr std::size_t kCopyHeaderSize = kCrcDigits + sizeof(Xxh128Digest);
/// Bounds the cost of a fingerprint, which a put, a HEAD or a listing may have to compute.
constexpr Bytes kMaxFingerprinted = 64 * kKiB;
constexpr const char* kIntactAttribute = "user.godwit.intact";

std::string with_crc(std::string_view text) {
  return fmt::format("{:08x}{}", crc32c(as_bytes(text)), text);
}

/// Returns true if `found` is the time `recorded`, possibly cut to whole seconds, as by `tar`.
bool is_same_time(WallTime recorded, WallTime found) {
  return found == recorded || found == std::chrono::floor<std::chrono::seconds>(recorded);
}

/// Hashes `content`, or its two ends if it exceeds `kMaxFingerprinted`.
Xxh128Digest fingerprint_of(ByteSpan content) {
  const std::size_t tail = content.size() > kMaxFingerprinted ? kMaxFingerprinted / 2 : 0;
  Xxh128 hash;
  hash.update(tail > 0 ? content.first(tail) : content);
  hash.update(content.last(tail));
  return hash.finish();
}

/// Errors: also a retryable precondition_failed if the file has another size or mtime.
Result<Xxh128Digest> fingerprint_of(File& file, Bytes size, WallTime modified) {
  std::string ends(std::min(size, kMaxFingerprinted), '\0');
  const MutableByteSpan space = std::as_writable_bytes(std::span(ends));
  const std::size_t tail = size > kMaxFingerprinted ? kMaxFingerprinted / 2 : 0;
  GODWIT_CHECK(file.read_at(0, space.first(space.size() - tail)));
  if (tail > 0) GODWIT_CHECK(file.read_at(size - tail, space.last(tail)));
  GODWIT_TRY(const FileStat now, file.stat());
  if (now.size != size || now.modified != modified)
    return fail(
        Error(Code::precondition_failed, "the file changed while it was read").with(Retry::later));
  return fingerprint_of(space);
}

}  // namespace

RecordCopies::RecordCopies(Disk& disk, const std::string& root, MetadataCopies wanted)
    : disk_(disk),
      root_(root),
      directory_(fmt::format("{}/{}/attributes", root, kOwnDirectory)),
      wanted_(wanted) {}

Result<std::optional<Record>> RecordCopies::read(const std::string& key,
                                                 const FileStat& file) const {
  if (!may_exist()) return std::nullopt;
  const auto copy = disk_.open(path_of(key), OpenMode::read);
  if (!copy && copy.error().code() == Code::not_found) return std::nullopt;
  if (!copy) return std::unexpected(copy.error());
  if ((*copy)->attribute(kIntactAttribute).value_or(std::nullopt)) return std::nullopt;
  GODWIT_TRY(const FileStat stat, (*copy)->stat());
  if (stat.size < kCopyHeaderSize || stat.size > kCopyHeaderSize + kLargestAttribute)
    return std::nullopt;
  std::string text(stat.size, '\0');
  GODWIT_CHECK((*copy)->read_at(0, std::as_writable_bytes(std::span(text))));
  if (text != with_crc(text.substr(kCrcDigits))) return std::nullopt;
  std::optional<Record> record = decode(text.substr(kCopyHeaderSize));
  if (!record || record->size != file.size) return std::nullopt;
  if (!is_same_time(record->modified, file.modified)) {
    const std::string recorded = text.substr(kCrcDigits, sizeof(Xxh128Digest));
    if (recorded == as_text(kNoFingerprint)) return std::nullopt;
    GODWIT_TRY(const auto data, disk_.open(root_ + "/" + name_of_key(key), OpenMode::read));
    GODWIT_TRY(const Xxh128Digest found, fingerprint_of(*data, file.size, file.modified));
    if (recorded != as_text(found)) return std::nullopt;
    // The middle of the file is unchecked. The old mtime voids the record's ETag and checksums.
    if (file.size > kMaxFingerprinted) return record;
  }
  record->modified = file.modified;
  return record;
}

void RecordCopies::replace(const std::string& key, Record record, RecordPlace original,
                           const Described& data) const {
  record.synced = false;  // a stale copy must not vouch for a later file
  const bool is_wanted = wanted_ == MetadataCopies::all || original == RecordPlace::sidecar;
  if (!is_wanted || !worth_keeping(record)) return remove(key);
  if (data.is_replacement) remove(key);
  has_directory_ = true;
  Xxh128Digest fingerprint = kNoFingerprint;
  // If the file is unreadable or already edited, the copy is still valid for the file's mtime.
  if (wanted_ == MetadataCopies::all) {
    fingerprint =
        data.content
            ? fingerprint_of(*data.content)
            : fingerprint_of(data.file, record.size, record.modified).value_or(kNoFingerprint);
  }
  const std::string text = with_crc(std::string(as_text(fingerprint)) + encode(record));
  if (!write(path_of(key), text, original)) remove(key);
}

Result<void> RecordCopies::write(const std::string& path, const std::string& text,
                                 RecordPlace original) const {
  auto file = disk_.open(path, OpenMode::write_new);
  if (!file && file.error().code() == Code::not_found) {
    GODWIT_CHECK(disk_.make_directory(path.substr(0, path.rfind('/')), Access::shared));
    file = disk_.open(path, OpenMode::write_new);
  } else if (!file && file.error().code() == Code::precondition_failed) {
    GODWIT_CHECK(disk_.remove_file(path));
    file = disk_.open(path, OpenMode::write_new);
  }
  if (!file) return std::unexpected(file.error());
  if (original == RecordPlace::attribute)
    GODWIT_CHECK((*file)->set_attribute(kIntactAttribute, "1"));
  return (*file)->write_at(0, as_bytes(text));
}

void RecordCopies::remove(const std::string& key) const {
  if (may_exist()) (void)disk_.remove_file(path_of(key));  // there may be no copy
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
