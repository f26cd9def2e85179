#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "cli/common/invocation.h"
#include "cli/common/parser.h"
#include "cli/config.h"
#include "cli/locations.h"
#include "cli/output.h"
#include "kv/rocks_engine.h"
#include "store/layers/metrics.h"
#include "store/registry.h"

namespace godwit::cli {

/// Options common to all commands.
struct GlobalOptions : CommonOptions {
  std::string node;                        ///< selects one of the config's [nodes]
  std::optional<double> calls_per_second;  ///< rate limit per store
};

enum class Role : std::uint8_t { source, target };

/// The state of one CLI invocation: event loop, connections, stores and output.
class Session final : public Invocation {
 public:
  /// `options` and `parsed`, the command that the user chose, must outlive this object.
  Session(const GlobalOptions& options, const Streams& streams, const CLI::App& parsed);

  using Command = std::function<Task<int>(Session&)>;
  /// Runs `command`, prints any error, and returns the exit code. SIGINT cancels the command.
  [[nodiscard]] int run(const Command& command);

  /// Fails with invalid_argument if the user gave any of the space-separated `options`. Call when
  /// the command is not in `mode`, to which those options apply.
  [[nodiscard]] Result<void> only_for(std::string_view mode, std::string_view options) const;

  /// Like `parse_location`, but rejects a remote's name without its ':', unless a file or directory
  /// has that name.
  [[nodiscard]] Result<Location> locate(const std::string& text, LocationKind kind);
  /// Like `parse_destination`, but appends `name` to an existing directory, as `cp` does.
  [[nodiscard]] Result<Location> locate_destination(const std::string& text,
                                                    const std::string& name);
  /// Opens a store. A source directory must exist; a target directory need not.
  [[nodiscard]] Result<std::unique_ptr<Store>> open(StoreSpec spec, Role role);
  /// Opens the location `text` as a store of all keys below that location.
  [[nodiscard]] Result<std::unique_ptr<Store>> open_tree(const std::string& text, Role role);

  [[nodiscard]] Output& output() override { return output_; }
  /// Returns the request counts for all stores together.
  [[nodiscard]] Traffic traffic() const { return {client_->stats().requests, metrics_}; }
  [[nodiscard]] const std::string& chosen_node() const { return options_.node; }
  [[nodiscard]] const Config& config() const { return config_; }
  [[nodiscard]] const StoreRegistry& registry() const { return registry_; }
  /// Returns the directory for checkpoints and locks, or "" (disabling both) if it is not writable.
  [[nodiscard]] std::string default_state_directory();

 private:
  [[nodiscard]] Result<void> prepare();

  const GlobalOptions& options_;
  const CLI::App& parsed_;
  Output output_;
  Config config_;
  kv::RocksEngine engine_;
  StoreMetrics metrics_;
  StoreRegistry registry_;
};

/// Guards a permanent deletion: fails with invalid_argument and the message `what` unless the user
/// passed --yes or --dry-run.
[[nodiscard]] Result<void> check_consent(bool yes, bool dry_run, std::string what);

}  // namespace godwit::cli
