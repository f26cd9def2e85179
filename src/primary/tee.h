#pragma once

#include <deque>
#include <list>
#include <optional>
#include <string>

#include "world/body.h"
#include "world/signal.h"

namespace godwit::log {

/// Gives one stream to several readers, at the pace of the slowest. Buffers at most 4 MiB.
/// Thread safety: engine executor only.
class Tee {
 public:
  /// `source` must outlive this object, and this object must outlive its readers.
  Tee(asio::any_io_executor executor, Body& source)
      : source_(source), changed_(std::move(executor)) {}

  /// Returns a reader of the whole stream. The slowest living reader sets the pace.
  /// REQUIRES: no reader has read yet.
  [[nodiscard]] std::unique_ptr<Body> add_reader();

 private:
  class Reader;

  [[nodiscard]] Task<std::size_t> read(Bytes& position, MutableByteSpan into);
  void drop_read_chunks();

  Body& source_;
  std::list<Bytes> positions_;  ///< of the readers
  std::deque<std::string> chunks_;
  Bytes begin_ = 0;  ///< the position of the first chunk
  Bytes end_ = 0;
  bool is_reading_ = false;
  std::optional<Result<std::size_t>> last_read_;  ///< the stream's end, or its error
  Signal changed_;
};

}  // namespace godwit::log
