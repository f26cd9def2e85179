#pragma once

#include <functional>

#include "cli/common/invocation.h"
#include "cli/common/parser.h"
#include "pg_config/config.h"

namespace godwit::pg {

/// The state of one invocation of godwit-pg.
class Session final : public cli::Invocation {
 public:
  using Command = std::function<Task<int>(Session&)>;

  /// `options` must outlive the session.
  Session(const cli::CommonOptions& options, const cli::Streams& streams)
      : Invocation(kProgram, options, streams),
        printer_(kProgram, streams.out, streams.err, options.format, options.detail),
        config_(load_config(world_, options.config_file, streams.working_directory)) {}

  /// Runs `command`, prints any error, and returns the exit code. SIGINT cancels the command.
  [[nodiscard]] int run(const Command& command) {
    return execute(connect(config_ ? config_->node.ca_file : ""), [&] { return command(*this); });
  }

  [[nodiscard]] cli::Printer& output() override { return printer_; }
  /// Returns godwit-pg.toml, or why it cannot be loaded. Only commands that need the config report
  /// the error, because the user postgres may not be able to read the daemon's secrets.
  [[nodiscard]] const Result<Config>& config() const { return config_; }

 private:
  cli::Printer printer_;
  Result<Config> config_;
};

}  // namespace godwit::pg
