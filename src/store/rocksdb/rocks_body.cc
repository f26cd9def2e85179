#include "store/rocksdb/rocks_body.h"

#include <algorithm>
#include <utility>

namespace godwit::rocks {
namespace {

/// Objects up to this size are read with their attributes, saving a thread pool round trip.
constexpr Bytes kReadSize = 64 * kKiB;
/// Timeout of one read of a body, which has no deadline of its own.
constexpr Duration kChunkReadTimeout = std::chrono::seconds(60);

class RocksBody final : public Body {
 public:
  RocksBody(const TableAccess& access, OpenObject object, ByteRange range, Where where)
      : access_(access), object_(std::move(object)), range_(range), where_(std::move(where)) {
    seek();
  }

  Task<std::size_t> read(MutableByteSpan into) override {
    if (done_ == range_.size) co_return std::size_t{0};
    if (in_chunk_ == chunk_.size()) GODWIT_CO_CHECK(co_await load());
    const Bytes left = std::min<Bytes>(chunk_.size() - in_chunk_, range_.size - done_);
    const auto count = static_cast<std::size_t>(std::min<Bytes>(into.size(), left));
    std::copy_n(as_bytes(chunk_).begin() + static_cast<std::ptrdiff_t>(in_chunk_), count,
                into.begin());
    in_chunk_ += count;
    done_ += count;
    co_return count;
  }

  Result<void> rewind() override {
    done_ = 0;
    seek();
    return {};
  }

 private:
  /// Moves to the extent that contains the start of the range.
  void seek() {
    chunk_.clear();
    in_chunk_ = extent_ = 0;
    in_extent_ = range_.offset;
    const std::vector<Extent>& extents = object_.header.extents;
    while (extent_ < extents.size() && in_extent_ >= extents[extent_].size)
      in_extent_ -= extents[extent_++].size;
  }

  /// Loads the chunk at the current position and advances past the chunk.
  Task<void> load() {
    if (extent_ == object_.header.extents.size()) {
      co_return fail(Error(Code::corrupted, "the body is shorter than its size").at(where_));
    }
    const Extent extent = object_.header.extents[extent_];
    auto work = [extent, index = static_cast<std::uint32_t>(in_extent_ / kChunk)](
                    const std::shared_ptr<Tables>& tables) {
      return tables->bodies.chunk(extent, index);
    };
    Result<std::string> chunk = std::exchange(object_.small, {});
    const Context bounded = Context(access_.world()).with_timeout(kChunkReadTimeout);
    if (chunk->empty()) chunk = co_await access_.run(bounded, {}, std::move(work));
    if (!chunk) co_return fail(std::move(chunk).error().at(where_));
    chunk_ = *std::move(chunk);
    in_chunk_ = static_cast<std::size_t>(in_extent_ % kChunk);
    in_extent_ += chunk_.size() - in_chunk_;
    if (in_extent_ == extent.size) {
      ++extent_;
      in_extent_ = 0;
    }
    co_return Result<void>();
  }

  const TableAccess access_;
  OpenObject object_;
  ByteRange range_;
  Where where_;
  Bytes done_ = 0;
  std::size_t extent_ = 0;  // index of the extent with the next chunk
  Bytes in_extent_ = 0;
  std::string chunk_;
  std::size_t in_chunk_ = 0;
};

}  // namespace

Result<OpenObject> open_object(const std::shared_ptr<Tables>& tables, const std::string& key) {
  GODWIT_TRY(Header header, tables->objects.find_and_pin(key));
  const auto unpin = [tables, extents = header.extents](void*) { tables->bodies.unpin(extents); };
  std::shared_ptr<void> pin(nullptr, unpin);
  OpenObject object{std::move(header), std::move(pin)};
  const std::vector<Extent>& extents = object.header.extents;
  // Prefetch a small body. Errors are ignored here, because the real read retries and reports them.
  if (extents.size() == 1 && extents.front().size <= kReadSize) {
    object.small = tables->bodies.chunk(extents.front(), 0).value_or("");
  }
  return object;
}

std::unique_ptr<Body> make_body(const TableAccess& access, OpenObject object, ByteRange range,
                                Where where) {
  return std::make_unique<RocksBody>(access, std::move(object), range, std::move(where));
}

}  // namespace godwit::rocks
