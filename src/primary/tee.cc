#include "primary/tee.h"

#include <algorithm>

namespace godwit::log {

class Tee::Reader final : public Body {
 public:
  explicit Reader(Tee& tee)
      : tee_(tee), position_(tee.positions_.insert(tee.positions_.end(), 0)) {}
  Reader(Reader&&) = delete;
  ~Reader() override {
    tee_.positions_.erase(position_);
    tee_.drop_read_chunks();
  }

  Task<std::size_t> read(MutableByteSpan into) override { return tee_.read(*position_, into); }

 private:
  Tee& tee_;
  const std::list<Bytes>::iterator position_;
};

std::unique_ptr<Body> Tee::add_reader() { return std::make_unique<Reader>(*this); }

Task<std::size_t> Tee::read(Bytes& position, MutableByteSpan into) {
  constexpr Bytes kChunkSize = 256 * kKiB;
  constexpr std::size_t kMaxChunks = 16;
  while (position == end_) {
    if (last_read_) co_return *last_read_;
    if (is_reading_ || chunks_.size() == kMaxChunks) {
      co_await changed_.wait();
      continue;
    }
    is_reading_ = true;
    std::string chunk(kChunkSize, '\0');
    Result<std::size_t> count = co_await source_.read(std::as_writable_bytes(std::span(chunk)));
    is_reading_ = false;
    chunk.resize(count.value_or(0));
    end_ += chunk.size();
    chunk.empty() ? void(last_read_.emplace(std::move(count)))
                  : chunks_.push_back(std::move(chunk));
    changed_.notify_all();
  }
  auto chunk = chunks_.begin();
  Bytes offset = position - begin_;
  for (; offset >= chunk->size(); ++chunk) offset -= chunk->size();
  const ByteSpan bytes = as_bytes(*chunk).subspan(offset);
  const std::size_t count = std::min(bytes.size(), into.size());
  std::ranges::copy(bytes.first(count), into.begin());
  position += count;
  drop_read_chunks();
  co_return count;
}

void Tee::drop_read_chunks() {
  const Bytes slowest = positions_.empty() ? end_ : std::ranges::min(positions_);
  for (; !chunks_.empty() && begin_ + chunks_.front().size() <= slowest; chunks_.pop_front()) {
    begin_ += chunks_.front().size();
    changed_.notify_all();
  }
}

}  // namespace godwit::log
