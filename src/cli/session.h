#pragma once

#include <functional>
#include <istream>
#include <memory>
#include <optional>
#include <ostream>
#include <string>

#include "cli/config.h"
#include "cli/exit_code.h"
#include "cli/locations.h"
#include "cli/output.h"
#include "http/client.h"
#include "kv/rocks_engine.h"
#include "store/layers/metrics.h"
#include "store/registry.h"
#include "world/context.h"
#include "world/real/real_world.h"

namespace godwit::cli {

/// Options common to all commands.
struct GlobalOptions {
  std::string config_file;
  std::string node;  ///< selects one of the config's [nodes]
  std::string ca_file;
  std::string timeout;
  std::optional<double> calls_per_second;  ///< rate limit per store
  Format format = Format::text;
  Detail detail = Detail::normal;
  std::optional<bool> progress;  ///< default: only on a terminal
  bool needs_config = true;      ///< false: the command loads the config itself, if it needs to
};

struct Streams {
  std::istream& in;
  std::ostream& out;
  std::ostream& err;
  std::size_t terminal_width = 0;  ///< width of `err`; 0 if it is not a terminal
  bool out_is_terminal = false;
  std::string working_directory;
};

enum class Role : std::uint8_t { source, target };

/// The state of one CLI invocation: event loop, connections, stores and output.
class Session {
 public:
  Session(const GlobalOptions& options, const Streams& streams);
  Session(Session&&) = delete;

  using Command = std::function<Task<int>(Session&)>;
  /// Runs `command`, prints any error, and returns the exit code. SIGINT cancels the command.
  [[nodiscard]] int run(const Command& command);

  /// Like `parse_location`, but rejects a remote's name without its ':', unless a file or directory
  /// has that name.
  [[nodiscard]] Result<Location> locate(const std::string& text, LocationKind kind);
  /// Like `parse_destination`, but appends `name` to an existing directory, as `cp` does.
  [[nodiscard]] Result<Location> locate_destination(const std::string& text,
                                                    const std::string& name);
  /// Resolves a relative path against the working directory. An empty path stays empty.
  [[nodiscard]] std::string absolute(const std::string& path) const;
  /// Opens a store. A source directory must exist; a target directory need not.
  [[nodiscard]] Result<std::unique_ptr<Store>> open(StoreSpec spec, Role role);
  /// Opens the location `text` as a store of all keys below that location.
  [[nodiscard]] Result<std::unique_ptr<Store>> open_tree(const std::string& text, Role role);

  [[nodiscard]] const Context& context() const { return *context_; }
  [[nodiscard]] Output& output() { return output_; }
  [[nodiscard]] World& world() { return world_; }
  [[nodiscard]] http::Client& client() { return *client_; }
  /// Returns the request counts for all stores together.
  [[nodiscard]] Traffic traffic() const { return {client_->stats().requests, metrics_}; }
  [[nodiscard]] const std::string& chosen_node() const { return options_.node; }
  [[nodiscard]] const Config& config() const { return config_; }
  [[nodiscard]] const StoreRegistry& registry() const { return registry_; }
  /// Returns the directory for checkpoints and locks, or "" (disabling both) if it is not writable.
  [[nodiscard]] std::string default_state_directory();
  [[nodiscard]] bool wants_progress() const;
  [[nodiscard]] const Streams& streams() const { return streams_; }

 private:
  [[nodiscard]] Result<void> prepare();
  asio::awaitable<void> run_command(const Command& command, int& exit_code);
  void interrupted();

  const GlobalOptions& options_;
  Streams streams_;
  RealWorld world_;
  Output output_;
  Config config_;
  CancelSource cancel_;
  std::unique_ptr<http::Client> client_;
  kv::RocksEngine engine_;
  StoreMetrics metrics_;
  StoreRegistry registry_;
  std::optional<Context> context_;
  int interrupts_ = 0;
};

/// Guards a permanent deletion: fails with invalid_argument and the message `what` unless the user
/// passed --yes or --dry-run.
[[nodiscard]] Result<void> check_consent(bool yes, bool dry_run, std::string what);

}  // namespace godwit::cli
