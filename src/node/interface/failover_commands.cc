#include "node/interface/failover_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/public_enums.h"
#include "world/command.h"
#include "world/disk.h"

namespace godwit::node {
namespace {

/// The pause before a failed command runs again.
constexpr Duration kCommandRetryInterval = std::chrono::seconds(5);
/// How long the attempts of an automatic move rely on one success of `before_command`.
constexpr Duration kCommandSuccessLifetime = std::chrono::minutes(1);
/// The interval between checks whether a new primary has begun to serve.
constexpr Duration kNewPrimaryCheckInterval = std::chrono::milliseconds(250);
constexpr std::size_t kMaxReportedOutput = 4096;

}  // namespace

FailoverCommands::FailoverCommands(const Context& background, const GroupConfig& config,
                                   const std::string& data_dir, Parts parts)
    : config_(config.failover),
      group_(config.name),
      path_(data_dir + "/announced-primary"),
      parts_(std::move(parts)),
      stopped_(background.cancel()),
      context_(background.with_cancel(stopped_.token()).with_request_id("failover-command")),
      announced_(config.configured_primary),
      tasks_(background.world().executor()) {}

Task<void> FailoverCommands::run(const Context& context, std::string_view name,
                                 const std::string& command, const Move& move) {
  const std::vector<std::string> arguments{
      "GODWIT_FAILOVER_GROUP=" + group_,
      "GODWIT_FAILOVER_FROM=" + move.from,
      "GODWIT_FAILOVER_TO=" + move.to,
      fmt::format("GODWIT_FAILOVER_KIND={}", enum_name(move.kind)),
      "/bin/sh",
      "-c",
      command};
  const Context limited = context.with_timeout(config_.command_timeout);
  const std::string launcher = "exec env";
  const Result<std::string> output =
      co_await run_command(limited, launcher, arguments, CommandOutput::merged);
  if (context.cancel().cancelled()) co_return context.check();

  std::string printed = output.value_or("").substr(0, kMaxReportedOutput);
  while (printed.ends_with('\n')) printed.pop_back();
  const std::string message =
      output ? fmt::format("{} succeeded{}{}", name, printed.empty() ? "" : ": ", printed)
             : fmt::format("{} {}", name, output.error().message());
  const std::string outcome =
      fmt::format("{} {}", name, output ? "succeeded" : to_string(output.error().code()));
  if (std::exchange(reported_, outcome) != outcome || output) {
    parts_.events.emit({.type = EventType::failover_command,
                        .target = move.to,
                        .message = message,
                        .failed = !output});
  }
  if (output) co_return Result<void>();
  co_return fail(Code::precondition_failed, message);
}

Task<void> FailoverCommands::run_before(const Context& context, const std::string& from,
                                        const std::string& to, const MoveOptions& options) {
  const Move move{.from = from, .to = to, .kind = options.kind};
  World& world = context.world();
  if (options.automatic && before_ && before_->move == move && world.mono_now() < before_->expires)
    co_return before_->result;
  const Result<void> result =
      co_await run(context, "before_failover_command", config_.before_command, move);
  const Duration lifetime = result ? kCommandSuccessLifetime : kCommandRetryInterval;
  if (options.automatic) before_ = Attempt{move, result, world.mono_now() + lifetime};
  co_return result;
}

void FailoverCommands::start(group::GroupInterface& routed) {
  routed_ = &routed;
  subscription_ = parts_.events.subscribe([this](const Event& event) {
    if (event.type != EventType::primary_moved) return;
    before_.reset();
    after_.reset();
    reported_.clear();
    changed_.notify_all();
  });
  if (!config_.after_command.empty()) tasks_.spawn(follow_primary());
}

asio::awaitable<void> FailoverCommands::stop() {
  stopped_.cancel();
  if (routed_ != nullptr) parts_.events.unsubscribe(subscription_);
  if (tasks_.running() > 0) co_await tasks_.join();
}

asio::awaitable<void> FailoverCommands::follow_primary() {
  World& world = context_.world();
  FailureLog& failures = parts_.failures;
  auto read = [&] { return read_file_if_there(world.disk(), path_, kMaxReportedOutput); };
  const auto saved = co_await run_blocking(world, read);
  failures.report({"read the last announced primary", ""}, saved);
  if (saved && *saved) announced_ = **saved;

  const FailureLog::Activity activity{"run after_failover_command", ""};
  while (context_.check()) {
    const GroupStatus status = routed_->status();
    const bool is_local = parts_.is_local(status.primary);
    // A node that has just started may wrongly take itself for the primary.
    const bool is_serving =
        status.primary_health == Health::healthy || status.primary_health == Health::degraded;
    MonoTime next = kNoDeadline;
    if (status.primary == announced_) {
      failures.record(activity, Result<void>());
    } else if (is_local && !is_serving) {
      next = world.mono_now() + kNewPrimaryCheckInterval;
    } else if (after_ && after_->move.to == status.primary && world.mono_now() < after_->expires) {
      next = after_->expires;
    } else {
      const Result<void> announced = co_await announce(status);
      failures.record(activity, announced);
      changed_.notify_all();
      continue;
    }
    std::ignore = co_await changed_.wait(context_, next);  // the loop checks the context
  }
}

/// Runs `after_command` if this node serves the primary, and then records that primary.
Task<void> FailoverCommands::announce(const GroupStatus& status) {
  Move move{.from = announced_, .to = status.primary};
  const auto last = std::ranges::max_element(status.incidents, {}, &Incident::epoch);
  if (last != status.incidents.end() && last->successor == move.to) {
    move.from = last->store;
    if (last->kind == IncidentKind::switchover) move.kind = MoveKind::switchover;
  }
  World& world = context_.world();
  const auto save = [this, &world](const std::string& primary) {
    return run_blocking(world, [this, &world, primary]() -> Result<void> {
      GODWIT_CHECK(replace_file(world.disk(), path_, as_bytes(primary)));
      return {};
    });
  };
  const FailureLog::Activity saving{"record the announced primary", ""};
  Result<void> result;
  if (parts_.is_local(move.to)) {
    // Even a failed command may have had an effect, which a return to `move.from` must undo.
    if (!std::exchange(announced_, "").empty())
      parts_.failures.report(saving, co_await save(announced_));
    result = co_await run(context_, "after_failover_command", config_.after_command, move);
  }
  if (result) {
    parts_.failures.report(saving, co_await save(move.to));
    announced_ = move.to;
  } else {
    after_ = Attempt{move, result, world.mono_now() + kCommandRetryInterval};
  }
  co_return result;
}

Task<void> FailoverCommands::await_after(const Context& context, const MoveReport& move) {
  if (config_.after_command.empty() || !parts_.is_local(move.to)) co_return Result<void>();
  const auto has_failed = [&] { return after_ && after_->move.to == move.to; };
  const auto has_ended = [&] {
    return announced_ == move.to || has_failed() || routed_->status().epoch > move.epoch;
  };
  Result<void> result = co_await changed_.wait_until(context, has_ended);
  if (result && announced_ != move.to && has_failed()) result = after_->result;
  if (result) co_return result;
  const Error& error = result.error();
  co_return fail(
      Error(error.code(), fmt::format("'{}' is the primary now, but {}", move.to, error.message()))
          .with(Outcome::applied)
          .with_hint("godwit repeats after_failover_command until it succeeds"));
}

}  // namespace godwit::node
