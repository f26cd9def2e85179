#include "kv/rocks_log.h"

#include <fmt/format.h>
#include <rocksdb/env.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <limits>
#include <optional>
#include <vector>

#include "base/crc.h"
#include "kv/rocks_error.h"

namespace godwit::kv {
namespace {

// The log format, inherited from LevelDB: 32 KiB blocks filled with records of the form {masked
// CRC-32C of type and payload: 4, length: 2, type: 1, payload}. A batch that does not fit in a
// block continues in the next. Each batch starts with its sequence number.
constexpr std::size_t kBlock = 32 * kKiB;
constexpr std::size_t kHead = 7;
constexpr std::size_t kSequence = 8;
enum class FragmentType : std::uint8_t { full = 1, first = 2, middle = 3, last = 4 };

template <class T>
T little_endian(std::string_view at) {
  static_assert(std::endian::native == std::endian::little);
  T value;
  std::memcpy(&value, at.data(), sizeof value);
  return value;
}

std::uint32_t masked_crc(std::string_view bytes) {
  return std::rotr(crc32c(as_bytes(bytes)), 15) + 0xa282ead8U;
}

struct LogPosition {
  std::string file;
  Bytes offset = 0;
};

struct Record {
  FragmentType part;
  std::string_view bytes;
};

/// Returns the record at the start of `block`, or nullopt if there is no valid record.
std::optional<Record> record_at(std::string_view block) {
  if (block.size() < kHead) return std::nullopt;
  const auto type = static_cast<std::uint8_t>(block[6]);
  const std::size_t length = little_endian<std::uint16_t>(block.substr(4));
  if (type < 1 || type > 4 || length > block.size() - kHead) return std::nullopt;
  if (little_endian<std::uint32_t>(block) != masked_crc(block.substr(6, 1 + length))) {
    return std::nullopt;
  }
  return Record{static_cast<FragmentType>(type), block.substr(kHead, length)};
}

/// Scans write-ahead log files block by block, to find intact batches and damage.
class Surveyor {
 public:
  /// `first_unwanted()` will locate the first batch with a sequence number above `last_wanted`.
  explicit Surveyor(std::uint64_t last_wanted) : last_wanted_(last_wanted) {}

  void begin_file(std::string name) {
    name_ = std::move(name);
    offset_ = 0;
    open_batch_.reset();
  }

  void add_block(std::string_view block) {
    std::size_t at = 0;
    while (at + kHead <= block.size()) {
      if (const std::optional<Record> record = record_at(block.substr(at))) {
        add_record(*record, at);
        at += kHead + record->bytes.size();
      } else {
        // After damage, a record may start at any offset.
        record_damage(at);
        at = next_candidate(block, at);
      }
    }
    offset_ += block.size();
  }

  [[nodiscard]] LogSurvey take() { return std::move(survey_); }
  /// Returns the position of the first batch with a sequence number above `last_wanted`.
  [[nodiscard]] const std::optional<LogPosition>& first_unwanted() const { return first_unwanted_; }

 private:
  static std::size_t next_candidate(std::string_view block, std::size_t at) {
    // A record is never all zeros, so skip runs of zeros.
    const std::size_t nonzero = block.find_first_not_of('\0', at + 1);
    if (nonzero == std::string_view::npos) return block.size();
    return std::max(at + 1, nonzero - std::min(nonzero, kHead - 1));
  }

  void record_damage(std::size_t at) {
    open_batch_.reset();
    if (survey_.damage.empty()) survey_.damage = fmt::format("{} at byte {}", name_, offset_ + at);
  }

  void add_record(const Record& record, std::size_t at) {
    if (record.part == FragmentType::full || record.part == FragmentType::first)
      begin_batch(record, at);
    const bool ends = record.part == FragmentType::full || record.part == FragmentType::last;
    if (!ends || !open_batch_) return;
    survey_.last_sequence = std::max(survey_.last_sequence, *open_batch_);
    open_batch_.reset();
  }

  void begin_batch(const Record& record, std::size_t at) {
    open_batch_.reset();
    if (record.bytes.size() < kSequence) return;
    open_batch_ = little_endian<std::uint64_t>(record.bytes);
    if (*open_batch_ > last_wanted_ && !first_unwanted_)
      first_unwanted_ = LogPosition{name_, offset_ + at};
  }

  std::uint64_t last_wanted_;
  LogSurvey survey_;
  std::optional<LogPosition> first_unwanted_;
  std::string name_;
  Bytes offset_ = 0;
  std::optional<std::uint64_t> open_batch_;  // sequence number of the batch being read
};

Result<void> survey_file(rocksdb::Env& env, const std::string& path, Surveyor& surveyor) {
  std::unique_ptr<rocksdb::SequentialFile> file;
  rocksdb::Status status = env.NewSequentialFile(path, &file, rocksdb::EnvOptions());
  surveyor.begin_file(path);
  std::string space(kBlock, '\0');
  while (status.ok()) {
    rocksdb::Slice block;
    status = file->Read(kBlock, &block, space.data());
    if (!status.ok()) break;
    surveyor.add_block({block.data(), block.size()});
    if (block.size() < kBlock) return {};
  }
  return fail(error_of(status, "read " + path));
}

/// Orders log file names: zero-padded numbers that grow longer when the padding runs out.
bool older(const std::string& a, const std::string& b) {
  return a.size() != b.size() ? a.size() < b.size() : a < b;
}

Result<void> survey_all(rocksdb::Env& env, const std::string& directory, Surveyor& surveyor) {
  std::vector<std::string> names;
  const rocksdb::Status status = env.GetChildren(directory, &names);
  if (!status.ok()) return fail(error_of(status, "read " + directory));
  std::erase_if(names, [](const std::string& name) { return !name.ends_with(".log"); });
  std::ranges::sort(names, older);
  for (const std::string& name : names) {
    GODWIT_CHECK(survey_file(env, directory + "/" + name, surveyor));
  }
  return {};
}

rocksdb::Status truncate(rocksdb::Env& env, const LogPosition& position) {
  std::unique_ptr<rocksdb::WritableFile> file;
  rocksdb::Status status = env.ReopenWritableFile(position.file, &file, rocksdb::EnvOptions());
  if (status.ok()) status = file->Truncate(position.offset);
  if (status.ok()) status = file->Close();
  return status;
}

}  // namespace

Result<LogSurvey> survey_logs(rocksdb::Env& env, const std::string& directory) {
  Surveyor surveyor(std::numeric_limits<std::uint64_t>::max());
  GODWIT_CHECK(survey_all(env, directory, surveyor));
  return surveyor.take();
}

Result<void> cut_logs(rocksdb::Env& env, const std::string& directory,
                      std::uint64_t last_sequence) {
  Surveyor surveyor(last_sequence);
  GODWIT_CHECK(survey_all(env, directory, surveyor));
  const std::optional<LogPosition>& first_unwanted = surveyor.first_unwanted();
  if (!first_unwanted) return {};
  const rocksdb::Status status = truncate(env, *first_unwanted);
  if (!status.ok()) return fail(error_of(status, "cut " + first_unwanted->file));
  return {};
}

}  // namespace godwit::kv
