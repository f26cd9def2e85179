#include "replica/copy/kept_bodies.h"

namespace godwit::replica {
namespace {

/// A body that shares the ownership of its data.
class KeptBody final : public Body {
 public:
  explicit KeptBody(KeptObject kept)
      : kept_(std::move(kept)), bytes_(std::in_place, as_bytes(kept_.object->body)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    while (true) {
      GODWIT_CO_TRY(const std::size_t count, co_await bytes_->read(into));
      if (count > 0 || into.empty() || spool_ == kept_.spools.size()) co_return count;
      if (next_chunk_ == kept_.spools[spool_]->chunk_count()) {
        ++spool_;
        next_chunk_ = 0;
        continue;
      }
      GODWIT_CO_TRY(chunk_, co_await kept_.spools[spool_]->read_chunk(next_chunk_));
      ++next_chunk_;
      bytes_.emplace(as_bytes(chunk_));
    }
  }

 private:
  KeptObject kept_;
  std::string chunk_;
  std::optional<ViewBody> bytes_;  ///< reads the body in memory, or `chunk_`
  std::size_t spool_ = 0;
  std::size_t next_chunk_ = 0;
};

}  // namespace

void KeptBodies::add(const std::string& key, catalog::Dot write, KeptObject kept, MonoTime now) {
  const MonoTime expires = now + (kept.spools.empty() ? kLifetime : kSpooledLifetime);
  objects_[{key, write}] = {std::move(kept), expires};
}

GetResult KeptBodies::take(const std::string& key, catalog::Dot write) {
  GetResult got;
  if (objects_.empty()) return got;
  if (const auto found = objects_.find({key, write}); found != objects_.end()) {
    const KeptObject& kept = found->second.kept;
    got.info = {.key = key,
                .size = kept.object->body.size(),
                .etag = kept.object->md5,
                .modified = kept.object->modified,
                .metadata = kept.object->metadata};
    for (const auto& spool : kept.spools) got.info.size += spool->size();
    got.body = std::make_unique<KeptBody>(kept);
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
