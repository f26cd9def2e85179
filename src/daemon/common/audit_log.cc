#include "daemon/common/audit_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/enum_names.h"
#include "base/integer.h"
#include "base/text.h"
#include "base/timestamp.h"
#include "daemon/common/access_log.h"
#include "daemon/common/json.h"
#include "world/disk.h"

namespace godwit::daemon {
namespace {

using Micros = std::chrono::microseconds;

constexpr std::array kAuditKinds{AuditKind::write, AuditKind::deletion, AuditKind::admin,
                                 AuditKind::refused};
/// The share of each kind, in eighths of the log's size.
constexpr std::array<Bytes, 4> kEighths{2, 4, 1, 1};
constexpr Bytes kMinSegmentsPerKind = 8;
constexpr Bytes kMaxSegmentSize = 4 * kMiB;
/// Exceeds the longest key with the folder of its bucket.
constexpr std::size_t kMaxAuditText = 2 * kKiB;

constexpr std::array<std::pair<const char*, std::string AuditRecord::*>, 8> kAuditTexts{
    {{"operation", &AuditRecord::operation},
     {"group", &AuditRecord::group},
     {"access_key", &AuditRecord::access_key},
     {"person", &AuditRecord::person},
     {"address", &AuditRecord::address},
     {"request_id", &AuditRecord::request_id},
     {"details", &AuditRecord::details},
     {"error", &AuditRecord::error}}};

std::int64_t micros_of(WallTime time) { return time.time_since_epoch() / Micros(1); }

/// Returns nullopt unless `text` is a number of microseconds that `WallTime` can hold.
std::optional<WallTime> parse_micros(std::string_view text) {
  const auto count = parse_integer<std::int64_t>(text);
  if (!count || *count < 0 || *count > micros_of(WallTime::max())) return std::nullopt;
  return WallTime(Micros(*count));
}

/// The subject comes first, so that a search rejects most lines by their first bytes.
std::string audit_line(const AuditRecord& record) {
  constexpr std::size_t kUsualSize = 320;
  std::string line;
  line.reserve(kUsualSize);
  const auto add_name = [&line](std::string_view name) -> std::string& {
    return line.append(line.empty() ? "{\"" : ",\"").append(name).append("\":");
  };
  // Every write has a line, and most texts need no escaping.
  const auto add_text = [&](std::string_view name, const std::string& text) {
    const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
    if (std::ranges::all_of(text, is_plain)) {
      add_name(name).append("\"").append(text).append("\"");
    } else {
      add_name(name) += dump(Json(text));
    }
  };
  if (record.dropped > 0) add_name("dropped") += std::to_string(record.dropped);
  if (!record.key.empty()) add_text("key", record.key);
  if (record.prefix) add_text("prefix", *record.prefix);
  add_name("time_us") += std::to_string(micros_of(record.time));
  add_text("time", timestamp(record.time));
  for (const auto& [name, member] : kAuditTexts) {
    if (!(record.*member).empty()) add_text(name, record.*member);
  }
  line += "}\n";
  return line;
}

std::optional<AuditRecord> parse_audit_line(std::string_view line) {
  Json json = Json::parse(line, nullptr, false);
  if (!json.is_object()) return std::nullopt;
  const auto text = [&json](const char* name) {
    return json[name].is_string() ? json[name].get<std::string>() : "";
  };
  AuditRecord record{.key = text("key")};
  if (json.contains("prefix")) record.prefix = text("prefix");
  if (json["dropped"].is_number_unsigned()) record.dropped = json["dropped"].get<std::uint64_t>();
  for (const auto& [name, member] : kAuditTexts) record.*member = text(name);
  return record;
}

// A search compares escaped texts, and parses only the lines that it returns. Within a text, each
// quote follows a backslash, so a name between two quotes and a colon is always that of a field.

std::optional<WallTime> time_in(std::string_view line) {
  constexpr std::string_view kField = R"("time_us":)";
  const std::size_t at = line.find(kField);
  if (at == std::string_view::npos) return std::nullopt;
  line.remove_prefix(at + kField.size());
  return parse_micros(take_until(line, ','));
}

/// Returns `text` as it appears in a line, after `head` and without the closing quote.
std::string escaped_after(std::string_view head, const std::string& text) {
  const std::string whole = dump(Json(text));
  return std::string(head).append(whole, 0, whole.size() - 1);
}

/// Applies the conditions of a query other than its kind and its times.
class AuditFilter {
 public:
  explicit AuditFilter(const AuditQuery& query)
      : query_(query),
        key_(query.key.empty() ? escaped_after(R"({"key":)", query.prefix)
                               : escaped_after(R"({"key":)", query.key) + '"'),
        prefix_(escaped_after(kPrefix, query.key.empty() ? query.prefix : query.key)),
        group_(escaped_after(R"("group":)", query.group) + '"'),
        access_key_(escaped_after(R"("access_key":)", query.access_key) + '"'),
        person_(escaped_after(R"("person":)", query.access_key) + '"') {}

  [[nodiscard]] bool accepts(std::string_view line) const {
    if (line.starts_with(R"({"dropped":)")) return true;
    return has_subject(line) &&
           (query_.group.empty() || line.contains(group_) || !line.contains(R"("group":)")) &&
           (query_.access_key.empty() || line.contains(access_key_) || line.contains(person_));
  }

 private:
  static constexpr std::string_view kPrefix = R"({"prefix":)";

  [[nodiscard]] bool has_subject(std::string_view line) const {
    if ((query_.key.empty() && query_.prefix.empty()) || line.starts_with(key_)) return true;
    if (!line.starts_with(kPrefix)) return false;
    const std::string_view changed = line.substr(0, line.find(R"(","time_us":)"));
    return prefix_.starts_with(changed) || (query_.key.empty() && changed.starts_with(prefix_));
  }

  const AuditQuery& query_;
  const std::string key_;
  const std::string prefix_;
  const std::string group_;
  const std::string access_key_;
  const std::string person_;
};

/// Appends the matching records of one file to `found`, newest first, up to one beyond the limit.
/// Skips a line that a power loss has cut short.
void search_segment(std::string_view text, const AuditQuery& query,
                    std::vector<AuditRecord>& found) {
  const AuditFilter filter(query);
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    const std::string_view line = take_until(text, '\n');
    if (filter.accepts(line)) lines.push_back(line);
  }
  while (!lines.empty() && found.size() <= query.limit) {
    const std::string_view line = lines.back();
    lines.pop_back();
    const std::optional<WallTime> time = time_in(line);
    if (!time || time < query.since || time >= query.before.value_or(WallTime::max())) continue;
    if (auto record = parse_audit_line(line)) found.emplace_back(*std::move(record)).time = *time;
  }
}

/// Returns the whole lines at the start of `lines` that fit into `room`.
std::string_view lines_within(std::string_view lines, Bytes room) {
  return lines.substr(0, lines.substr(0, room).rfind('\n') + 1);
}

}  // namespace

void AuditPage::merge(AuditPage part, std::size_t limit) {
  std::ranges::move(part.records, std::back_inserter(records));
  std::ranges::move(part.nodes, std::back_inserter(nodes));
  std::ranges::stable_sort(records, std::greater(), &AuditRecord::time);
  // The next page starts before the time of this page's last record.
  std::size_t kept = std::min(limit, records.size());
  while (kept > 0 && kept < records.size() && records[kept].time == records[kept - 1].time) ++kept;
  has_more = has_more || part.has_more || kept < records.size();
  records.resize(kept);
}

AuditLog::AuditLog(World& world)
    : world_(world), began_(std::chrono::floor<Micros>(world.wall_now())) {}

void AuditLog::open(Options options) {
  GODWIT_ASSERT(!is_open_);
  options_ = std::move(options);
  is_open_ = true;
}

/// Returns increasing times, unless the clock has been set back. REQUIRES: `mutex_` is held.
WallTime AuditLog::next_time() {
  const WallTime now = std::chrono::floor<Micros>(world_.wall_now());
  const bool is_set_back = now < last_time_ - std::chrono::seconds(1);
  last_time_ = is_set_back ? now : std::max(now, last_time_ + Micros(1));
  return last_time_;
}

void AuditLog::add(AuditRecord record) {
  Bytes size = sizeof(record);
  const auto shorten = [&size](std::string& text) {
    if (text.size() > kMaxAuditText) text = text.substr(0, kMaxAuditText) + "...";
    size += text.size();
  };
  shorten(record.key);
  if (record.prefix) shorten(*record.prefix);
  for (const auto& [name, member] : kAuditTexts) shorten(record.*member);
  const std::lock_guard lock(mutex_);
  has_news_ = true;
  Buffer& buffer = buffers_.at(std::to_underlying(record.kind));
  if (buffer.size + size > kMaxBuffered) {
    ++buffer.dropped;
    return;
  }
  record.time = next_time();
  buffer.size += size;
  buffer.records.push_back(std::move(record));
}

Result<void> AuditLog::flush() {
  if (!is_open_) return {};
  const std::lock_guard lock(disk_mutex_);
  has_news_ = false;
  Result<void> all;
  for (const AuditKind kind : kAuditKinds) {
    if (Result<void> flushed = flush(kind); !flushed) all = std::move(flushed);
  }
  if (all) return all;
  has_news_ = true;
  return fail(std::move(all).error().with_context("the audit log"));
}

Result<void> AuditLog::flush(AuditKind kind) {
  Series& series = series_.at(std::to_underlying(kind));
  // While the disk fails, new records stay in their buffer, which is bounded.
  if (!series.unwritten.empty()) GODWIT_CHECK(write(kind, series));
  std::unique_lock lock(mutex_);
  Buffer taken = std::exchange(buffers_.at(std::to_underlying(kind)), {});
  if (taken.dropped > 0)
    taken.records.push_back(
        {.operation = "Dropped", .time = next_time(), .dropped = taken.dropped});
  lock.unlock();
  for (const AuditRecord& record : taken.records) series.unwritten += audit_line(record);
  GODWIT_CHECK(write(kind, series));
  if (taken.dropped == 0) return {};
  return fail(Code::limit_exceeded, fmt::format("{} records were dropped", taken.dropped));
}

std::string AuditLog::path_of(AuditKind kind, const Segment& segment) const {
  return fmt::format("{}/audit-{}-{}.jsonl", options_.directory, enum_name(kind),
                     micros_of(segment.start));
}

/// Finds the files of a series, or creates the first. Changes `series` only after a success.
Result<void> AuditLog::list_segments(AuditKind kind, Series& series) {
  Disk& disk = world_.disk();
  GODWIT_CHECK(disk.make_directory(options_.directory, godwit::Access::owner_only));
  GODWIT_TRY(const auto entries, disk.list(options_.directory));
  const std::string head = fmt::format("audit-{}-", enum_name(kind));
  std::deque<Segment> segments;
  for (const DirectoryEntry& entry : entries) {
    if (!entry.name.starts_with(head)) continue;
    std::string_view rest = std::string_view(entry.name).substr(head.size());
    const std::optional<WallTime> start = parse_micros(take_until(rest, '.'));
    if (!start || rest != "jsonl") continue;
    GODWIT_TRY(const FileStat stat, disk.stat(path_of(kind, {*start})));
    segments.push_back({*start, stat.size});
  }
  std::ranges::sort(segments, {}, &Segment::start);
  if (segments.empty()) {
    const WallTime now = std::chrono::floor<Micros>(world_.wall_now());
    segments.push_back({series.has_begun ? time_in(series.unwritten).value_or(now) : began_});
    GODWIT_CHECK(append_to_file(disk, path_of(kind, segments.back()), ""));
  } else if (Segment& last = segments.back(); last.size > 0) {
    // A line that a power loss has cut short must not swallow the next line.
    GODWIT_TRY(const auto file, disk.open(path_of(kind, last), OpenMode::read));
    std::byte end{};
    GODWIT_CHECK(file->read_at(last.size - 1, std::span(&end, 1)));
    if (end != std::byte{'\n'}) {
      GODWIT_CHECK(append_to_file(disk, path_of(kind, last), "\n"));
      ++last.size;
    }
  }
  series.segments = std::move(segments);
  series.has_begun = true;
  return {};
}

/// Appends the unwritten lines, and deletes the oldest files to make room for them.
Result<void> AuditLog::write(AuditKind kind, Series& series) {
  if (series.segments.empty()) GODWIT_CHECK(list_segments(kind, series));
  Disk& disk = world_.disk();
  const Bytes share = options_.size / 8 * kEighths.at(std::to_underlying(kind));
  const Bytes segment_size = std::min(share / kMinSegmentsPerKind, kMaxSegmentSize);
  std::deque<Segment> segments = std::exchange(series.segments, {});  // an error leaves none
  while (!series.unwritten.empty()) {
    const std::string_view unwritten = series.unwritten;
    const Segment last = segments.back();
    std::string_view piece =
        lines_within(unwritten, segment_size - std::min(last.size, segment_size));
    if (piece.empty() && last.size > 0) {
      segments.push_back({std::max(time_in(unwritten).value_or(began_), last.start + Micros(1))});
      continue;
    }
    if (piece.empty()) piece = unwritten.substr(0, unwritten.find('\n') + 1);
    Bytes total = piece.size();
    for (const Segment& segment : segments) total += segment.size;
    for (; total > share && segments.size() > 1; segments.pop_front()) {
      GODWIT_CHECK(disk.remove_file(path_of(kind, segments.front())));
      total -= segments.front().size;
    }
    GODWIT_CHECK(append_to_file(disk, path_of(kind, segments.back()), piece));
    segments.back().size += piece.size();
    series.unwritten.erase(0, piece.size());
  }
  series.unwritten.shrink_to_fit();
  series.segments = std::move(segments);
  return {};
}

Result<AuditPage> AuditLog::search(const AuditQuery& query) {
  if (!is_open_) return fail(Code::unavailable, "the node is starting");
  AuditCoverage coverage{.node = options_.node};
  if (const Result<void> flushed = flush(); !flushed) coverage.error = flushed.error().to_string();
  AuditPage page;
  for (const AuditKind kind : kAuditKinds) {
    std::unique_lock lock(disk_mutex_);
    Series& series = series_.at(std::to_underlying(kind));
    if (series.segments.empty()) GODWIT_CHECK(list_segments(kind, series));
    std::deque<Segment> segments = series.segments;
    lock.unlock();
    WallTime& since = coverage.since.emplace_back(segments.front().start);
    // Anybody can cause refused attempts, so they never share a page with changes.
    if (query.kind ? kind != *query.kind : kind == AuditKind::refused) continue;
    AuditPage part;
    for (WallTime next = world_.wall_now(); !segments.empty(); segments.pop_back()) {
      GODWIT_TRY(const auto text, read_file_if_there(world_.disk(), path_of(kind, segments.back()),
                                                     2 * kMaxSegmentSize));
      if (!text) since = next;  // the file has just been deleted
      if (text) search_segment(*text, query, part.records);
      next = segments.back().start;
      if (!text || part.records.size() > query.limit || next <= query.since) break;
    }
    for (AuditRecord& record : part.records) {
      record.kind = kind;
      record.node = options_.node;
    }
    page.merge(std::move(part), query.limit);
  }
  page.nodes.push_back(std::move(coverage));
  return page;
}

}  // namespace godwit::daemon
