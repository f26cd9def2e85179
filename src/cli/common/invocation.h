#pragma once

#include <functional>
#include <istream>
#include <memory>
#include <optional>
#include <ostream>
#include <string>

#include "cli/common/exit_code.h"
#include "cli/common/printer.h"
#include "http/client.h"
#include "world/context.h"
#include "world/real/real_world.h"

namespace godwit::cli {

/// The options that every command of every program accepts.
struct CommonOptions {
  std::string config_file;
  std::string ca_file;
  std::string timeout;
  Format format = Format::text;
  Detail detail = Detail::normal;
  std::optional<bool> progress;  ///< default: only on a terminal
};

struct Streams {
  std::istream& in;
  std::ostream& out;
  std::ostream& err;
  std::size_t terminal_width = 0;  ///< width of `err`; 0 if it is not a terminal
  bool out_is_terminal = false;
  std::string working_directory;
};

/// The state of one command: its event loop, HTTP client, deadline and streams.
class Invocation {
 public:
  /// `options` must outlive this object.
  Invocation(const Program& program, const CommonOptions& options, const Streams& streams)
      : streams_(streams), program_(program), common_options_(options) {}
  Invocation(Invocation&&) = delete;
  virtual ~Invocation() = default;

  [[nodiscard]] virtual Printer& output() = 0;
  [[nodiscard]] const Program& program() const { return program_; }
  [[nodiscard]] const Context& context() const { return *context_; }
  [[nodiscard]] World& world() { return world_; }
  [[nodiscard]] http::Client& client() { return *client_; }
  [[nodiscard]] const Streams& streams() const { return streams_; }
  /// Resolves a relative path against the working directory. An empty path stays empty.
  [[nodiscard]] std::string absolute(const std::string& path) const;
  [[nodiscard]] bool wants_progress() const;

 protected:
  /// Creates the HTTP client and the context. `--ca-file` takes precedence over `ca_file`.
  [[nodiscard]] Result<void> connect(const std::string& ca_file);
  /// Runs `command`, prints any error, and returns the exit code. SIGINT cancels the command. If
  /// `prepared` is an error, only prints that error. Otherwise `connect` must have succeeded.
  [[nodiscard]] int execute(const Result<void>& prepared,
                            const std::function<Task<int>()>& command);

  Streams streams_;
  RealWorld world_;
  std::unique_ptr<http::Client> client_;

 private:
  asio::awaitable<void> run_command(const std::function<Task<int>()>& command, int& exit_code);
  void interrupted();

  Program program_;
  const CommonOptions& common_options_;
  CancelSource cancel_;
  std::optional<Context> context_;
  int interrupts_ = 0;
};

}  // namespace godwit::cli
