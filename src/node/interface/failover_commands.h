#pragma once

#include <optional>
#include <string>

#include "group/interface/group_interface.h"
#include "node/config/group_config.h"
#include "world/failure_log.h"

namespace godwit::node {

/// Runs the commands of FailoverConfig for one shard, and reports their results as events.
///
/// The first command is a gate, which the node that moves the primary must pass. The second follows
/// the state and not the move: a file in `data_dir` names the last primary that this node has
/// dealt with. Whenever another store is the primary, and this node serves that store, the command
/// is due. A restart therefore cannot lose the command.
/// Thread safety: engine executor only.
class FailoverCommands {
 public:
  /// The parts of the group, which must outlive `stop`.
  struct Parts {
    Events& events;
    FailureLog& failures;
    std::function<bool(const std::string& store)> is_local;
  };

  FailoverCommands(const Context& background, const GroupConfig& config,
                   const std::string& data_dir, Parts parts);

  /// Runs `before_command` ahead of a move. The repeated attempts of an automatic move share
  /// one result for a while. Errors: precondition_failed, with the command's exit code and output.
  [[nodiscard]] Task<void> run_before(const Context& context, const std::string& from,
                                      const std::string& to, const MoveOptions& options);

  /// Begins to run `after_command` whenever it is due. `routed` must outlive `stop`.
  void start(group::GroupInterface& routed);
  /// Waits for the first run of `after_command` after `move`, if that run is on this node.
  /// Errors, with Outcome::applied: precondition_failed if the run failed; those of the context.
  [[nodiscard]] Task<void> await_after(const Context& context, const MoveReport& move);
  /// Kills a running `after_command`, which the next process repeats.
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  struct Move {
    std::string from;
    std::string to;
    MoveKind kind = MoveKind::failover;
    bool operator==(const Move&) const = default;
  };
  struct Attempt {
    Move move;
    Result<void> result;
    MonoTime expires{};  ///< when the command may run again
  };

  [[nodiscard]] Task<void> run(const Context& context, std::string_view name,
                               const std::string& command, const Move& move);
  [[nodiscard]] asio::awaitable<void> follow_primary();
  [[nodiscard]] Task<void> announce(const GroupStatus& status);

  const FailoverConfig config_;
  const std::string group_;
  const std::string path_;
  const Parts parts_;
  group::GroupInterface* routed_ = nullptr;
  CancelSource stopped_;
  const Context context_;
  std::optional<Attempt> before_;  ///< the last automatic attempt in this epoch
  std::optional<Attempt> after_;   ///< the last attempt in this epoch
  std::string announced_;          ///< the content of the file `path_`
  std::string reported_;           ///< the last event's message, which is not repeated
  std::uint64_t subscription_ = 0;
  ConditionVariable changed_;
  TaskGroup tasks_;
};

}  // namespace godwit::node
