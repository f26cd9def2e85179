#pragma once

#include <ostream>
#include <string>

#include "cli/common/printer.h"
#include "store/layers/metrics.h"
#include "store/object.h"
#include "transfer/gc.h"
#include "transfer/sync.h"
#include "transfer/verify.h"

namespace godwit::cli {

/// Counts of the store requests that one command has made.
struct Traffic {
  std::uint64_t requests = 0;  ///< HTTP requests, including retries
  const StoreMetrics& calls;
};

/// Prints results and progress events, as text or as one JSON object per line.
/// Results go to `out`. Failures go to `err` as they occur.
class Output final : public Printer, public transfer::Observer {
 public:
  Output(std::ostream& out, std::ostream& err, Format format, Detail detail)
      : Printer(kGodwit, out, err, format, detail) {}

  void on_start(const transfer::Progress& progress) override { progress_ = &progress; }
  void on_event(const transfer::Event& event) override;

  void summary(const transfer::SyncSummary& summary, const Traffic& traffic, transfer::Run run);
  void summary(const transfer::VerifySummary& summary, const Traffic& traffic);
  void summary(const transfer::RepairSummary& summary, const Traffic& traffic, transfer::Run run);
  void summary(const transfer::GcSummary& summary, transfer::Run run);
  /// Prints one key of a listing; with `Detail::verbose`, also its size and time.
  void entry(const ListEntry& entry, Detail detail);
  void info(const ObjectInfo& info);

  /// Returns the current run's counters, or null before it starts and after its summary.
  [[nodiscard]] const transfer::Progress* progress() const { return progress_; }

 private:
  /// Prints `error`, if any, as text. In JSON the summary contains the error instead.
  void print_run_error(const std::optional<Error>& error);

  const transfer::Progress* progress_ = nullptr;
};

/// Like `escape_key`, but wraps an escaped key in $'...' for pasting into a shell.
[[nodiscard]] std::string shell_quote_key(std::string_view key);

}  // namespace godwit::cli
