#include "replica/learned_checksums.h"

#include "transfer/block_checksums.h"

namespace godwit::log {
namespace {

constexpr std::size_t kMaxLearned = 100'000;
constexpr Bytes kMaxBatchSize = 256 * kKiB;

}  // namespace

class LearnedChecksums::HashedBody final : public Body {
 public:
  HashedBody(LearnedChecksums& owner, std::string key, const format::Body& content,
             std::unique_ptr<Body> source)
      : owner_(owner),
        key_(std::move(key)),
        id_(content.id()),
        size_(content.size()),
        source_(std::move(source)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_TRY(const std::size_t count, co_await source_->read(into));
    checksums_.update(into.first(count));
    if (count > 0 && checksums_.size() == size_ && owner_.learned_.size() < kMaxLearned)
      owner_.learned_.insert_or_assign(key_, Learned{id_, checksums_.encode()});
    co_return count;
  }

 private:
  LearnedChecksums& owner_;
  const std::string key_;
  const std::string id_;
  const Bytes size_;
  const std::unique_ptr<Body> source_;
  transfer::BlockChecksums checksums_;
};

std::unique_ptr<Body> LearnedChecksums::observe(const std::string& key, const format::Body& content,
                                                std::unique_ptr<Body> source) {
  if (content.adopted_etag().empty() || !content.block_checksums().empty() ||
      !sequencer_.is_leading())
    return source;
  return std::make_unique<HashedBody>(*this, key, content, std::move(source));
}

Task<void> LearnedChecksums::commit(const Context& context) {
  if (!sequencer_.is_leading()) learned_.clear();
  while (!learned_.empty()) {
    std::map<std::string, Learned> batch;
    for (Bytes size = 0; size < kMaxBatchSize && !learned_.empty();) {
      const auto& [key, body] = *learned_.begin();
      size += 256 + key.size() + body.checksums.size();
      batch.insert(learned_.extract(learned_.begin()));
    }
    GODWIT_CO_CHECK(co_await sequencer_.write(context, [&batch](Draft& draft) -> Result<void> {
      draft.entry.set_kind(format::Entry::IMPORT);
      for (const auto& [key, body] : batch) {
        GODWIT_TRY(OptionalRow row, draft.rows.find({.key = key}));
        if (!row || row->body().id() != body.id || !row->body().block_checksums().empty()) continue;
        row->mutable_body()->set_block_checksums(body.checksums);
        draft.put(*std::move(row));
      }
      return {};
    }));
  }
  co_return Result<void>();
}

}  // namespace godwit::log
