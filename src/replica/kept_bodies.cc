#include "replica/kept_bodies.h"

namespace godwit::replica {
namespace {

/// A body that shares the ownership of its object.
class SharedObjectBody final : public Body {
 public:
  explicit SharedObjectBody(std::shared_ptr<const PushedObject> object)
      : object_(std::move(object)), bytes_(as_bytes(object_->body)) {}
  Task<std::size_t> read(MutableByteSpan into) override { return bytes_.read(into); }

 private:
  std::shared_ptr<const PushedObject> object_;
  ViewBody bytes_;
};

}  // namespace

void KeptBodies::add(const std::string& key, catalog::Dot write,
                     std::shared_ptr<const PushedObject> object, MonoTime now) {
  objects_[{key, write}] = {std::move(object), now + kLifetime};
}

GetResult KeptBodies::take(const std::string& key, catalog::Dot write) {
  GetResult got;
  if (objects_.empty()) return got;
  if (const auto kept = objects_.find({key, write}); kept != objects_.end()) {
    const PushedObject& object = *kept->second.object;
    got.info = {.key = key,
                .size = object.body.size(),
                .etag = object.md5,
                .modified = object.modified,
                .metadata = object.metadata};
    got.body = std::make_unique<SharedObjectBody>(kept->second.object);
  }
  const catalog::Dot first{.replica = write.replica};
  objects_.erase(objects_.lower_bound({key, first}), objects_.upper_bound({key, write}));
  return got;
}

void KeptBodies::expire(MonoTime now) {
  std::erase_if(objects_, [now](const auto& entry) { return entry.second.expires <= now; });
}

}  // namespace godwit::replica
