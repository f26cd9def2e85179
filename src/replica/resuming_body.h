#pragma once

#include "replica/log/log.pb.h"
#include "store/store.h"
#include "transfer/block_checksums.h"

namespace godwit::log {

/// Returns false if a read can return bytes before their check, so that it cannot be resumed.
[[nodiscard]] inline bool is_verified_before_release(const format::Body& body) {
  return !body.block_checksums().empty() &&
         body.size() <= transfer::BlockChecksums::kMaxBlocks * kMiB;
}

/// Returns true if a read would fail again at the same store, but may succeed at another.
[[nodiscard]] inline bool is_unreadable(const Error& error) {
  return error.code() == Code::corrupted ||
         (error.code() == Code::unavailable && error.retry() == Retry::never);
}

/// Returns true if a read has met wrong bytes, or a bad sector of a local disk.
[[nodiscard]] inline bool is_damage(const Store& store, const Error& error) {
  return error.code() == Code::corrupted ||
         (store.capabilities().no_late_writes && is_unreadable(error));
}

/// Continues from another source, once, when the first one turns out to be damaged.
class ResumingBody final : public Body {
 public:
  using Resume = std::function<Task<GetResult>(ByteRange rest, Error damage)>;

  ResumingBody(std::unique_ptr<Body> source, ByteRange range, Resume resume)
      : source_(std::move(source)), rest_(range), resume_(std::move(resume)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    Result<std::size_t> count = co_await source_->read(into);
    if (!count && is_unreadable(count.error()) && resume_ && rest_.size > 0) {
      const Resume resume = std::exchange(resume_, nullptr);
      GODWIT_CO_TRY(GetResult other, co_await resume(rest_, std::move(count).error()));
      source_ = std::move(other.body);
      count = co_await source_->read(into);
    }
    rest_ = {rest_.offset + count.value_or(0), rest_.size - count.value_or(0)};
    co_return count;
  }

 private:
  std::unique_ptr<Body> source_;
  ByteRange rest_;
  Resume resume_;
};

}  // namespace godwit::log
