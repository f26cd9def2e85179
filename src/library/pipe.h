#pragma once

#include <functional>
#include <memory>
#include <span>

#include "world/body.h"
#include "world/context.h"

namespace godwit::library {

/// A body that another thread produces on demand: the engine thread reads, and the caller's thread
/// runs the source. Copies of a Pipe share one state. Memory: one 256 KiB chunk.
class Pipe {
 public:
  /// Writes the next bytes to `into` and returns their count, or 0 at the end of the body.
  using Source = std::function<Result<std::size_t>(std::span<std::byte> into)>;

  Pipe();

  /// Returns the reading end, for the engine thread. Reads fail when `context` ends, even if the
  /// source is still running.
  [[nodiscard]] std::unique_ptr<Body> body(const Context& context) const;
  /// Runs `source` on the calling thread whenever the reader needs data, until `close`. If `source`
  /// throws, the read fails, and the exception propagates to the caller after `close`.
  void serve(const Source& source, const asio::any_io_executor& engine) const;
  /// Makes `serve` return. Callable from any thread.
  void close() const;

 private:
  struct State;
  class Reader;
  std::shared_ptr<State> state_;
};

}  // namespace godwit::library
