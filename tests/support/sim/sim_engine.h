#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "kv/database.h"
#include "support/sim/sim_disk.h"

namespace godwit::kv {

/// Fault probabilities per call, from 0 to 1.
struct EngineFaults {
  double write_error = 0;  ///< a write fails and is invisible, but may reappear after a crash
  double no_space = 0;     ///< a write is rejected
  double read_error = 0;   ///< get and scan fail
};

/// Simulated in-memory databases with realistic crash behaviour and fault injection.
///
/// A power loss keeps a random prefix of the writes since the last durable write. Not thread-safe.
class SimEngine final : public Engine {
 public:
  using Random = std::function<std::uint64_t()>;
  explicit SimEngine(Random random) : random_(std::move(random)) {}

  [[nodiscard]] EngineFaults& faults() { return faults_; }
  /// Sets a hook that runs before each database call. The hook may call `crash`.
  void on_call(std::function<void()> action) { on_call_ = std::move(action); }
  /// Simulates a crash. Until `restart`, every call fails and changes nothing.
  void crash(Crash kind);
  /// Starts a new simulated process, which can open the databases again.
  void restart() { down_ = false; }
  /// Returns the rows of each database, by directory. Meets no fault and draws no random number.
  /// The views are valid until the next write or crash.
  using RowViews = std::map<std::string_view, std::string_view>;
  [[nodiscard]] std::map<std::string, RowViews> contents() const;

  [[nodiscard]] Result<std::unique_ptr<Database>> open(const std::string& directory,
                                                       const DatabaseOptions& options) override;

 private:
  friend class SimDatabase;
  struct Value {
    std::string bytes;
    std::optional<std::string> before;  // the value that `single_delete` would resurrect
  };
  using Rows = std::map<std::string, Value, std::less<>>;
  struct Table {
    Rows rows;
    Rows durable;
    std::vector<Batch> unsynced;  // batches in `rows` but not yet in `durable`
    std::optional<Batch> failed;  // an invisible failed write that a restart may resurrect
    bool open = false;
  };
  static void replay(const Batch& batch, Rows& rows);
  static void single_delete(const std::string& key, Rows& rows);
  [[nodiscard]] Result<void> begin(std::uint64_t generation, double EngineFaults::* fault);
  [[nodiscard]] bool injects_fault(double share);

  Random random_;
  EngineFaults faults_;
  std::function<void()> on_call_;
  std::map<std::string, Table> tables_;
  std::uint64_t generation_ = 0;  // process generation; handles from earlier generations are closed
  bool down_ = false;
};

}  // namespace godwit::kv
