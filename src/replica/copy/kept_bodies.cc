#include "replica/copy/kept_bodies.h"

#include <algorithm>

namespace godwit::replica {
namespace {

/// A body that shares the ownership of its data.
class KeptBody final : public Body {
 public:
  KeptBody(KeptObject kept, ByteRange range)
      : kept_(std::move(kept)), offset_(range.offset), left_(range.size) {
    if (kept_.spools.empty()) unread_ = as_bytes(kept_.object->body).subspan(range.offset);
  }

  Task<std::size_t> read(MutableByteSpan into) override {
    if (left_ > 0 && unread_.empty()) {
      while (offset_ >= kept_.spools[spool_]->size()) offset_ -= kept_.spools[spool_++]->size();
      GODWIT_CO_TRY(chunk_, co_await kept_.spools[spool_]->read_chunk(offset_ / Spool::kChunkSize));
      unread_ = as_bytes(chunk_).subspan(offset_ % Spool::kChunkSize);
    }
    const std::size_t count = std::min<Bytes>({into.size(), unread_.size(), left_});
    std::ranges::copy(unread_.first(count), into.begin());
    unread_ = unread_.subspan(count);
    offset_ += count;
    left_ -= count;
    co_return count;
  }

 private:
  KeptObject kept_;
  std::size_t spool_ = 0;
  Bytes offset_;  ///< of the next byte, from the start of that spool
  Bytes left_;
  std::string chunk_;
  ByteSpan unread_;  ///< of the body in memory, or of `chunk_`
};

}  // namespace

Bytes KeptObject::size() const {
  Bytes size = object->body.size();
  for (const auto& spool : spools) size += spool->size();
  return size;
}

bool KeptObject::is_readable() const { return std::ranges::all_of(spools, &Spool::is_complete); }

ObjectInfo KeptObject::describe(const std::string& key, const std::string& etag) const {
  return {.key = key,
          .size = size(),
          .etag = etag,
          .modified = object->modified,
          .metadata = object->metadata};
}

std::unique_ptr<Body> KeptObject::open(ByteRange range) const {
  GODWIT_ASSERT(range.offset + range.size <= size());
  return std::make_unique<KeptBody>(*this, range);
}

Bytes entry_size(const std::string& key, const Metadata& metadata) {
  constexpr Bytes kFieldOverhead = 100;
  Bytes size = 2 * kKiB + 2 * key.size();
  for (const auto* const fields : {&metadata.user, &metadata.tags}) {
    for (const auto& [name, value] : *fields) size += kFieldOverhead + name.size() + value.size();
  }
  return size;
}

void KeptBodies::add(const std::string& key, catalog::Dot write, KeptObject kept, MonoTime now) {
  const MonoTime expires = now + (kept.spools.empty() ? kLifetime : kSpooledLifetime);
  objects_[{key, write}] = {std::move(kept), expires};
}

GetResult KeptBodies::take(const std::string& key, catalog::Dot write) {
  GetResult got;
  if (objects_.empty()) return got;
  if (const auto found = objects_.find({key, write}); found != objects_.end()) {
    const KeptObject& kept = found->second.kept;
    got = {.info = kept.describe(key, kept.object->md5), .body = kept.open({0, kept.size()})};
  }
  const catalog::Dot first{.replica = write.replica};
  objects_.erase(objects_.lower_bound({key, first}), objects_.upper_bound({key, write}));
  return got;
}

const KeptObject* KeptBodies::find(const std::string& key) const {
  const auto found = objects_.lower_bound({key, {}});
  return found != objects_.end() && found->first.first == key ? &found->second.kept : nullptr;
}

bool KeptBodies::has_below(const std::string& prefix) const {
  const auto found = objects_.lower_bound({prefix, {}});
  return found != objects_.end() && found->first.first.starts_with(prefix);
}

void KeptBodies::forget(const std::string& key) {
  objects_.erase(objects_.lower_bound({key, {}}), objects_.lower_bound({key + '\0', {}}));
}

void KeptBodies::expire(MonoTime now) {
  std::erase_if(objects_, [now](const auto& entry) { return entry.second.expires <= now; });
}

}  // namespace godwit::replica
