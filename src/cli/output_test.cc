// Tests the text and JSON output of commands.
#include "cli/output.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <sstream>

namespace godwit::cli {
namespace {

using namespace std::chrono_literals;
using transfer::Event;
using transfer::EventKind;

/// An Output with captured streams.
struct Screen {
  explicit Screen(Format format, Detail detail = Detail::normal)
      : output(out, err, format, detail) {}

  /// Parses the only line of `out` as JSON.
  [[nodiscard]] nlohmann::json json() const { return nlohmann::json::parse(out.str()); }

  std::ostringstream out;
  std::ostringstream err;
  Output output;
};

/// A screen on which `Output::summary` has been called with `arguments`.
struct Summary : Screen {
  Summary(Format format, const auto&... arguments) : Screen(format) {
    output.summary(arguments...);
  }
};

const StoreMetrics kNoCalls;
const Traffic kTraffic{7, kNoCalls};

Error broken() {
  return Error(Code::unavailable, "the line is cut")
      .at({.region = "r", .store = "s3://b", .operation = "list", .key = "k"});
}

TEST(Output, prints_failures_always_and_copies_only_if_verbose) {
  const Error error = broken();
  const Event failed{.kind = EventKind::failed, .key = "a\nb", .error = &error, .message = {}};
  const Event copied{.kind = EventKind::copied, .key = "c", .message = {}};
  const Event resumed{.kind = EventKind::resumed, .key = "d", .bytes = kMiB, .message = "why"};
  for (const Detail detail : {Detail::quiet, Detail::normal, Detail::verbose}) {
    Screen screen(Format::text, detail);
    int lines = 0;
    screen.output.before_line = [&lines] { ++lines; };
    for (const Event& event : {failed, copied, resumed}) screen.output.on_event(event);
    EXPECT_TRUE(screen.err.str().starts_with("failed a\\nb: ")) << screen.err.str();
    EXPECT_NE(screen.err.str().find("the line is cut"), std::string::npos);
    const std::string resumed_line = "resumed d (1 MiB already transferred): why\n";
    const std::string wanted = detail == Detail::quiet    ? ""
                               : detail == Detail::normal ? resumed_line
                                                          : "copied c\n" + resumed_line;
    EXPECT_EQ(screen.out.str(), wanted);
    EXPECT_EQ(lines, 1 + std::ranges::count(wanted, '\n')) << "each line erases the progress bar";
  }
}

TEST(Output, event_is_one_json_object_for_any_key) {
  const Error error = broken();
  const std::string key = "a\n\"\xff";
  Screen screen(Format::json);
  screen.output.on_event(
      {.kind = EventKind::failed, .key = key, .bytes = 5, .error = &error, .message = "m"});
  EXPECT_EQ(screen.json()["event"], "failed");
  EXPECT_EQ(screen.json()["key"], "a\n\"\xef\xbf\xbd");
  EXPECT_EQ(screen.json()["bytes"], 5);
  EXPECT_EQ(screen.json()["message"], "m");
  EXPECT_EQ(screen.json()["error"]["code"], "unavailable");
  EXPECT_EQ(screen.json()["error"]["store"], "s3://b");
  EXPECT_EQ(std::ranges::count(screen.out.str(), '\n'), 1);
}

TEST(Output, error_is_printed_as_text_and_json) {
  Screen screen(Format::json);
  screen.output.error(broken());
  EXPECT_EQ(screen.json()["event"], "error");
  EXPECT_EQ(screen.json()["key"], "k");
  EXPECT_EQ(screen.json()["error"]["operation"], "list");
  EXPECT_TRUE(screen.err.str().starts_with("godwit: ")) << screen.err.str();
}

TEST(Output, daemon_error_includes_the_request_id) {
  Screen screen(Format::json);
  screen.output.failed_request_id = "r-1";
  screen.output.error(broken());
  EXPECT_EQ(screen.json()["request_id"], "r-1");
  EXPECT_TRUE(screen.err.str().ends_with("the line is cut [request r-1]\n")) << screen.err.str();
}

TEST(Output, sync_summary_reports_failures) {
  transfer::SyncSummary summary;
  summary.progress.total = 3;
  summary.progress.replicated = 2;
  summary.progress.bytes = 2 * kMiB;
  summary.progress.deleted = 1;
  summary.progress.delete_failed = 4;
  summary.elapsed = 2s;
  summary.listing_error = broken();
  summary.delete_refused = Error(Code::precondition_failed, "the source is empty");
  summary.interrupted = Error(Code::cancelled, "cancelled");
  const Summary text(Format::text, summary, kTraffic, transfer::Run::real);
  EXPECT_EQ(text.out.str(),
            "3 objects: 2 replicated, 0 skipped, 0 failed, 1 deleted, 4 deletes failed; 2 MiB in "
            "2.0s (1 MiB/s), 7 requests; interrupted: run the command again to resume\n");
  EXPECT_EQ(std::ranges::count(text.err.str(), '\n'), 3) << text.err.str();
  const Summary json(Format::json, summary, kTraffic, transfer::Run::real);
  EXPECT_EQ(json.json()["delete_failed"], 4);
  EXPECT_EQ(json.json()["requests"], 7);
  EXPECT_EQ(json.json()["listing_error"]["code"], "unavailable");
  EXPECT_EQ(json.json()["delete_refused"]["code"], "precondition_failed");
  EXPECT_EQ(json.json()["interrupted"]["code"], "cancelled");
  EXPECT_EQ(json.err.str(), "");
}

TEST(Output, verify_summary_suggests_a_stronger_level) {
  transfer::VerifySummary found;
  found.total = 2;
  found.same = 1;
  found.unproven = 1;
  found.interrupted = Error(Code::timed_out, "late");
  const Summary text(Format::text, found, kTraffic);
  EXPECT_NE(text.out.str().find("2 objects: 1 same, 1 unproven, 0 missing, "), std::string::npos);
  EXPECT_NE(text.out.str().find("equal content; use --level checksum"), std::string::npos);
  EXPECT_NE(text.err.str().find("late"), std::string::npos);
  const Summary json(Format::json, found, kTraffic);
  EXPECT_EQ(json.json()["unproven"], 1);
  EXPECT_EQ(json.json()["interrupted"]["code"], "timed_out");
}

TEST(Output, repair_summary_reports_findings_and_interruption) {
  transfer::RepairSummary summary;
  summary.found.missing = 2;
  summary.found.interrupted = Error(Code::cancelled, "cancelled");
  summary.progress.replicated = 1;
  summary.delete_refused = Error(Code::limit_exceeded, "too many");
  const Summary text(Format::text, summary, kTraffic, transfer::Run::real);
  EXPECT_TRUE(text.out.str().ends_with("1 repaired, 0 deleted, 0 failed\n")) << text.out.str();
  EXPECT_NE(text.err.str().find("too many"), std::string::npos);
  const Summary json(Format::json, summary, kTraffic, transfer::Run::real);
  EXPECT_EQ(json.json()["found"]["missing"], 2);
  EXPECT_EQ(json.json()["replicated"], 1);
  EXPECT_EQ(json.json()["delete_refused"]["code"], "limit_exceeded");
  EXPECT_EQ(json.json()["interrupted"]["code"], "cancelled");
}

TEST(Output, dry_run_summary_uses_conditional_wording) {
  transfer::SyncSummary sync;
  sync.progress = {.total = 3, .replicated = 2, .deleted = 1};
  const Summary synced(Format::text, sync, kTraffic, transfer::Run::dry);
  EXPECT_TRUE(synced.out.str().starts_with(
      "3 objects: 2 would be replicated, 0 skipped, 0 failed, 1 would be deleted; "))
      << synced.out.str();
  transfer::RepairSummary repair;
  repair.progress = sync.progress;
  const Summary repaired(Format::text, repair, kTraffic, transfer::Run::dry);
  EXPECT_TRUE(repaired.out.str().ends_with("2 would be repaired, 1 would be deleted, 0 failed\n"))
      << repaired.out.str();
  const Summary json(Format::json, sync, kTraffic, transfer::Run::dry);
  EXPECT_EQ(json.json()["dry_run"], true);
}

TEST(Output, dry_gc_summary_uses_conditional_wording) {
  const transfer::GcSummary summary{.found = 3, .removed = 2, .failed = 0};
  const Summary dry(Format::text, summary, transfer::Run::dry);
  EXPECT_EQ(dry.out.str(),
            "3 unfinished uploads, 2 would be removed, 0 failed, 1 younger than --older-than\n");
  const Summary real(Format::text, summary, transfer::Run::real);
  EXPECT_EQ(real.out.str(),
            "3 unfinished uploads, 2 removed, 0 failed, 1 younger than --older-than\n");
  const Summary json(Format::json, summary, transfer::Run::real);
  EXPECT_EQ(json.json()["removed"], 2);
}

TEST(Output, list_entry_prints_as_key_row_or_json) {
  ListEntry entry;
  entry.key = "a";
  entry.size = 5;
  entry.etag = "e";
  ListEntry folder;
  folder.key = "d/";
  folder.is_prefix = true;
  Screen keys(Format::text);
  Screen rows(Format::text);
  Screen json(Format::json);
  for (const ListEntry& listed : {entry, folder}) {
    keys.output.entry(listed, Detail::normal);
    rows.output.entry(listed, Detail::verbose);
  }
  json.output.entry(entry, Detail::normal);
  EXPECT_EQ(keys.out.str(), "a\nd/\n");
  EXPECT_EQ(rows.out.str(),
            "             5  1970-01-01 00:00:00Z  a\n"
            "             -                        d/\n");
  EXPECT_EQ(json.json()["etag"], "e");
  EXPECT_EQ(json.json()["modified"], "1970-01-01 00:00:00Z");
}

TEST(Output, object_info_omits_empty_fields) {
  ObjectInfo info;
  info.key = "k";
  info.size = 5;
  info.parts = 2;
  info.metadata.content_type = "text/plain";
  info.metadata.tags = {{"t", "1"}};
  Screen json(Format::json);
  json.output.info(info);
  EXPECT_EQ(json.json()["content_type"], "text/plain");
  EXPECT_EQ(json.json()["parts"], 2);
  EXPECT_EQ(json.json()["tags"]["t"], "1");
  EXPECT_FALSE(json.json().contains("user"));
  EXPECT_FALSE(json.json().contains("expires"));
  Screen text(Format::text);
  text.output.info(info);
  EXPECT_NE(text.out.str().find("size: 5\n"), std::string::npos) << text.out.str();
  EXPECT_NE(text.out.str().find("tags: {\"t\":\"1\"}\n"), std::string::npos) << text.out.str();
}

}  // namespace
}  // namespace godwit::cli
