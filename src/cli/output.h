#pragma once

#include <ostream>
#include <string>

#include "store/layers/metrics.h"
#include "store/object.h"
#include "transfer/gc.h"
#include "transfer/sync.h"
#include "transfer/verify.h"

namespace godwit::cli {

enum class Format : std::uint8_t { text, json };
enum class Detail : std::uint8_t { quiet, normal, verbose };

/// Counts of the store requests that one command has made.
struct Traffic {
  std::uint64_t requests = 0;  ///< HTTP requests, including retries
  const StoreMetrics& calls;
};

/// Prints results and progress events, as text or as one JSON object per line.
/// Results go to `out`. Failures go to `err` as they occur.
class Output final : public transfer::Observer {
 public:
  Output(std::ostream& out, std::ostream& err, Format format, Detail detail)
      : out_(out), err_(err), format_(format), detail_(detail) {}

  void on_start(const transfer::Progress& progress) override { progress_ = &progress; }
  void on_event(const transfer::Event& event) override;

  void error(const Error& error);
  void summary(const transfer::SyncSummary& summary, const Traffic& traffic, transfer::Run run);
  void summary(const transfer::VerifySummary& summary, const Traffic& traffic);
  void summary(const transfer::RepairSummary& summary, const Traffic& traffic, transfer::Run run);
  void summary(const transfer::GcSummary& summary, transfer::Run run);
  /// Prints one key of a listing; with `Detail::verbose`, also its size and time.
  void entry(const ListEntry& entry, Detail detail);
  void info(const ObjectInfo& info);
  void line(const std::string& text);

  [[nodiscard]] Format format() const { return format_; }
  [[nodiscard]] Detail detail() const { return detail_; }
  /// Returns the current run's counters, or null before it starts and after its summary.
  [[nodiscard]] const transfer::Progress* progress() const { return progress_; }
  /// Called before each line is printed, to erase the progress line.
  std::function<void()> before_line = [] {};
  /// The daemon's request ID if the last request failed, otherwise empty. Printed with the error,
  /// so that the user can search the daemon's log.
  std::string failed_request_id;

 private:
  /// Prints `error`, if any, as text. In JSON the summary contains the error instead.
  void print_run_error(const std::optional<Error>& error);
  void print_error_line(const std::string& text);

  std::ostream& out_;
  std::ostream& err_;
  Format format_;
  Detail detail_;
  const transfer::Progress* progress_ = nullptr;
};

/// Makes a key printable on one line: escapes control characters and replaces invalid UTF-8.
[[nodiscard]] std::string escape_key(std::string_view key);
/// Like `escape_key`, but wraps an escaped key in $'...' for pasting into a shell.
[[nodiscard]] std::string shell_quote_key(std::string_view key);
/// Formats a count: "1 key", "3 keys".
[[nodiscard]] std::string counted(std::uint64_t number, const std::string& what);
/// Converts ASCII letters to upper case.
[[nodiscard]] std::string upper(std::string text);
/// Formats a time in UTC: "2026-11-21 05:31:10Z".
[[nodiscard]] std::string format_time(WallTime time);

}  // namespace godwit::cli
