#include "group/body_cache.h"

#include <array>

#include "store/packed_metadata.h"

namespace godwit::log {

struct BodyCache::Entry {
  Entry(std::shared_ptr<Bytes> of_cache, Bytes own) : used(std::move(of_cache)), cost(own) {
    *used += cost;
  }
  Entry(Entry&&) = delete;
  ~Entry() { *used -= cost; }

  const std::shared_ptr<Bytes> used;
  const Bytes cost;
  std::string id;
  Metadata metadata;  ///< only of another program's object, whose row has none
  std::string bytes;
};

class BodyCache::Reader final : public Body {
 public:
  Reader(std::shared_ptr<const Entry> entry, ByteRange range)
      : entry_(std::move(entry)),
        view_(as_bytes(entry_->bytes).subspan(range.offset, range.size)) {}

  Task<std::size_t> read(MutableByteSpan into) override { return view_.read(into); }
  Result<void> rewind() override { return view_.rewind(); }

 private:
  const std::shared_ptr<const Entry> entry_;
  ViewBody view_;
};

class BodyCache::Filler final : public Body {
 public:
  Filler(BodyCache& cache, std::unique_ptr<Body> source, std::shared_ptr<Entry> entry, Bytes size)
      : cache_(cache), source_(std::move(source)), entry_(std::move(entry)), size_(size) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    if (!entry_) co_return 0;
    GODWIT_CO_TRY(const std::size_t count, co_await source_->read(into));
    entry_->bytes += as_text(into.first(count));
    if (entry_->bytes.size() != size_) co_return count;
    // Some bodies are verified only at their end, which a reader that knows the size never reaches.
    std::array<std::byte, 1> beyond{};
    GODWIT_CO_TRY(const std::size_t excess, co_await source_->read(beyond));
    if (excess > 0) co_return fail(Code::corrupted, "the stored object has the wrong size");
    const std::shared_ptr<const Entry> entry = std::move(entry_);
    if (!cache_.by_id_.contains(entry->id))
      cache_.by_id_[entry->id] = cache_.entries_.insert(cache_.entries_.end(), entry);
    co_return count;
  }

 private:
  BodyCache& cache_;
  const std::unique_ptr<Body> source_;
  std::shared_ptr<Entry> entry_;  ///< null at the end
  const Bytes size_;
};

Result<GetResult> BodyCache::open(const format::Body& body, const std::optional<ByteRange>& range) {
  const auto found = by_id_.find(body.id());
  ++(found == by_id_.end() ? misses_ : hits_);
  if (found == by_id_.end()) return no_such_object();
  entries_.splice(entries_.end(), entries_, found->second);
  const std::shared_ptr<const Entry>& entry = entries_.back();
  GODWIT_TRY(const ByteRange part, resolve_range({.range = range}, entry->bytes.size()));
  return GetResult{.info = {.size = entry->bytes.size(), .metadata = entry->metadata},
                   .body = std::make_unique<Reader>(entry, part)};
}

void BodyCache::fill_from(const format::Body& body, GetResult& whole) {
  constexpr Bytes kOverhead = 512;
  const bool is_adopted = !body.adopted_etag().empty();
  Packer metadata;
  if (is_adopted) pack(metadata, whole.info.metadata);
  const Bytes cost = body.size() + kOverhead + metadata.take().size();
  if (body.size() > capacity_ / 4 || by_id_.contains(body.id())) return;
  for (; *used_ + cost > capacity_; entries_.pop_front()) {
    if (entries_.empty()) return;
    by_id_.erase(entries_.front()->id);
  }
  auto entry = std::make_shared<Entry>(used_, cost);
  entry->id = body.id();
  if (is_adopted) entry->metadata = whole.info.metadata;
  entry->bytes.reserve(body.size());
  whole.body =
      std::make_unique<Filler>(*this, std::move(whole.body), std::move(entry), body.size());
}

}  // namespace godwit::log
