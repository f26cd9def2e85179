#include "daemon/common/access_log.h"

#include <fmt/format.h>

#include <utility>

#include "base/timestamp.h"
#include "daemon/common/json.h"
#include "world/disk.h"

namespace godwit::daemon {
namespace {

std::string access_line(const gateway::AccessRecord& record) {
  const auto micros = std::chrono::floor<std::chrono::microseconds>(record.duration).count();
  Json json{{"time", timestamp(record.time)},
            {"request_id", record.request_id},
            {"key", record.key},
            {"address", record.address},
            {"operation", record.operation},
            {"bucket", record.bucket},
            {"object", record.object},
            {"status", record.status},
            {"bytes_received", record.bytes_received},
            {"bytes_sent", record.bytes_sent},
            {"duration_ms", static_cast<double>(micros) / 1000}};
  if (!record.person.empty()) json["person"] = record.person;
  if (!record.error.empty()) json["error"] = record.error;
  if (!record.source.empty()) json["source"] = record.source;
  for (const gateway::DeleteOutcome& deletion : record.deletions) {
    if (deletion.error.empty()) json["deleted"].push_back(deletion.key);
  }
  return dump(json) + "\n";
}

}  // namespace

Result<void> append_to_file(Disk& disk, const std::string& path, std::string_view text) {
  auto file = disk.open(path, OpenMode::write_existing);
  if (!file && file.error().code() == Code::not_found) {
    file = disk.open(path, OpenMode::write_private);
  }
  if (!file) return fail(std::move(file).error());
  GODWIT_TRY(const FileStat stat, (*file)->stat());
  auto written = (*file)->write_at(stat.size, as_bytes(text));
  // Remove a partial line. If that fails too, the error of the write explains both.
  if (!written) std::ignore = (*file)->truncate(stat.size);
  return written;
}

void AccessLog::set_path(std::string path) {
  const std::lock_guard lock(mutex_);
  path_ = std::move(path);
}

bool AccessLog::is_enabled() const {
  const std::lock_guard lock(mutex_);
  return !path_.empty();
}

void AccessLog::add(const gateway::AccessRecord& record) {
  if (!is_enabled()) return;
  const std::string line = access_line(record);
  const std::lock_guard lock(mutex_);
  if (lines_.size() < kMaxBuffered) {
    lines_ += line;
  } else {
    ++dropped_;
  }
}

Result<void> AccessLog::flush(Disk& disk) {
  std::unique_lock lock(mutex_);
  const std::string path = path_;
  if (path.empty()) return {};
  std::string lines = std::exchange(lines_, {});
  lock.unlock();
  auto written = append_to_file(disk, path, lines);
  lock.lock();
  if (!written) {
    lines_ = std::move(lines.append(lines_));
    return written;
  }
  if (dropped_ == 0) return {};
  return fail(Code::limit_exceeded,
              fmt::format("{} lines were dropped", std::exchange(dropped_, 0)));
}

}  // namespace godwit::daemon
