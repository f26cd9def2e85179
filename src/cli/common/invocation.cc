#include "cli/common/invocation.h"

#include <fmt/format.h>
#include <cstdlib>

#include "base/duration.h"

namespace godwit::cli {

Result<void> Invocation::connect(const std::string& ca_file) {
  http::ClientOptions client;
  client.tls.ca_file = common_options_.ca_file.empty() ? ca_file : common_options_.ca_file;
  client_ = http::make_client(world_, client);
  Context context = Context(world_).with_cancel(cancel_.token());
  context = context.with_retry_budget(std::make_shared<RetryBudget>());
  if (!common_options_.timeout.empty()) {
    GODWIT_TRY(const Duration timeout, parse_duration(common_options_.timeout));
    context = context.with_timeout(timeout);
  }
  context_ = context;
  return {};
}

int Invocation::execute(const Result<void>& prepared, const std::function<Task<int>()>& command) {
  if (!prepared) {
    output().error(prepared.error());
    return kUsage;
  }
  world_.on_interrupt([this] { interrupted(); });
  int exit_code = kFatal;
  world_.run(run_command(command, exit_code));
  return exit_code;
}

void Invocation::interrupted() {
  if (++interrupts_ > 1) std::_Exit(kInterrupted);
  cancel_.cancel();
}

asio::awaitable<void> Invocation::run_command(const std::function<Task<int>()>& command,
                                              int& exit_code) {
  const Result<int> ended = co_await command();
  if (ended) {
    exit_code = *ended;
  } else {
    output().error(ended.error());
    exit_code = exit_code_of_error(ended.error());
  }
  (void)co_await client_->close();
}

std::string Invocation::absolute(const std::string& path) const {
  if (path.empty() || path.starts_with('/')) return path;
  return fmt::format("{}/{}", streams_.working_directory, path);
}

bool Invocation::wants_progress() const {
  const bool terminal = streams_.terminal_width > 0 && common_options_.format == Format::text &&
                        common_options_.detail != Detail::quiet;
  return common_options_.progress.value_or(terminal);
}

}  // namespace godwit::cli
