#pragma once

#include <ostream>
#include <string>

#include "cli/output.h"
#include "world/signal.h"
#include "world/world.h"

namespace godwit::cli {

/// A terminal progress line, redrawn a few times a second.
/// Use only on the event loop thread. Await `stop` before destroying it.
class ProgressLine {
 public:
  ProgressLine(World& world, Output& output, std::ostream& terminal, std::size_t width);
  void start();
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  asio::awaitable<void> redraw();
  void erase();

  World& world_;
  Output& output_;
  std::ostream& terminal_;
  std::size_t width_;
  bool drawn_ = false;
  CancelSource stop_;
  TaskGroup redrawing_;
};

/// Formats a bar of 20 cells, followed by a space: "[#####...............] " for 25 percent.
[[nodiscard]] std::string progress_bar(std::size_t percent);
/// Formats the line, at most `width` characters wide. `elapsed` is the duration of the run so far.
[[nodiscard]] std::string progress_text(const transfer::Progress& progress, Duration elapsed,
                                        std::size_t width);

}  // namespace godwit::cli
