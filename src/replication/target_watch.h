#pragma once

#include <optional>
#include <string>

#include "replication/engine.h"
#include "replication/target_writer.h"
#include "topology/status_watch.h"

namespace godwit::replication {

/// Watches one target: asks it now and then whether it answers, and as the one that it should be;
/// tells of its health, its lag and its backlog, whoever has seen a change.
/// Concurrency: engine executor.
class TargetWatch {
 public:
  /// `context` ends the watch.
  TargetWatch(Engine& engine, Target& target, TargetWriter& writer, Context context)
      : engine_(engine), target_(target), writer_(writer), context_(std::move(context)) {}

  /// Probes until the context is cancelled.
  [[nodiscard]] asio::awaitable<void> run();
  /// Whether the target takes an object of ours. One answer serves all deliveries that fail within
  /// a second.
  [[nodiscard]] asio::awaitable<bool> takes_writes();
  [[nodiscard]] asio::awaitable<bool> primary_answers() const;

  /// Tells each change once, whoever has seen it.
  void note_health();
  /// A target that has caught up is active again.
  void note_progress();
  /// Told once, until it is much less again.
  void note_lag();

 private:
  [[nodiscard]] asio::awaitable<bool> probe(Duration patience);
  [[nodiscard]] Task<void> meet(const Context& context);
  [[nodiscard]] bool is_proven(const std::optional<LastMarker>& known, const Marker& there);
  [[nodiscard]] Task<void> mark(const Context& context, const std::optional<Marker>& there);
  [[nodiscard]] Task<void> find_place(const Context& context);
  [[nodiscard]] asio::awaitable<void> try_dead_letters();
  [[nodiscard]] asio::awaitable<void> watch_backlog(bool well);
  [[nodiscard]] Duration until_next_probe(bool well) const;
  [[nodiscard]] asio::awaitable<bool> take_one();
  [[nodiscard]] std::string why_not_ours(const std::optional<Marker>& marker) const;
  [[nodiscard]] Task<std::uint64_t> check_last_delivery(const Context& context);
  void give_up(const std::string& why);
  [[nodiscard]] Task<void> compare_anew();
  void emit(EventType type, std::string message = {});

  Engine& engine_;
  Target& target_;
  TargetWriter& writer_;
  Context context_;
  topology::Alarm lag_alarm_;
  topology::Alarm queue_alarm_;
  bool is_asking_ = false;  ///< whether it takes writes
  bool took_write_ = true;  ///< the last answer
  MonoTime ask_again_{};
  MonoTime try_again_{};      ///< dead letters
  std::uint64_t marked_ = 0;  ///< deliveries before the last marker
};

}  // namespace godwit::replication
