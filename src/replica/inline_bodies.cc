#include "replica/inline_bodies.h"

#include "replica/log/frame.h"

namespace godwit::log {
namespace {

constexpr Bytes kMaxKeptBytes = 32 * kMiB;
constexpr Bytes kMaxLoadedBytes = 3 * kMaxSegmentSize;
constexpr std::size_t kMaxLoadedObjects = 64;

}  // namespace

void InlineBodies::keep(const std::string& id, std::string bytes) {
  if (kept_.size + bytes.size() > kMaxKeptBytes) return;
  kept_.size += bytes.size();
  kept_.bodies.emplace(id, std::move(bytes));
}

void InlineBodies::evict(const std::string& id) {
  if (const auto node = kept_.bodies.extract(id)) kept_.size -= node.mapped().size();
  for (Shelf& shelf : loaded_) {
    if (const auto node = shelf.bodies.extract(id)) shelf.size -= node.mapped().size();
  }
}

const std::string* InlineBodies::find(const std::string& id) const {
  if (const auto kept = kept_.bodies.find(id); kept != kept_.bodies.end()) return &kept->second;
  for (const Shelf& shelf : loaded_) {
    if (const auto found = shelf.bodies.find(id); found != shelf.bodies.end())
      return &found->second;
  }
  return nullptr;
}

Task<std::string> InlineBodies::read(const Context& context, const format::Location& body) {
  if (const std::string* const bytes = find(body.id())) co_return *bytes;
  const Place segment = from_message(body.spare_segment());
  // Concurrent installs want the same object, and only a listing can find the name of a file.
  const std::string object = log_.has_files() ? "" : name_of(segment);
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await loading_.acquire(context, object));
  if (find(body.id()) == nullptr) GODWIT_CO_CHECK(co_await load(context, segment));
  if (const std::string* const bytes = find(body.id())) co_return *bytes;
  co_return fail(Code::corrupted, "the log is damaged: a segment lacks an inline body");
}

Task<void> InlineBodies::load(const Context& context, const Place& segment) {
  GODWIT_CO_TRY(const Place holder, co_await log_.find_holder(context, segment));
  GODWIT_CO_TRY(const std::string object,
                co_await log_.read(context, segment_key(holder), kMaxSegmentSize));
  GODWIT_CO_TRY(const auto segments, decode_segments(object, holder));
  Shelf& shelf = loaded_.emplace_back();
  for (const StoredSegment& stored : segments) {
    for (const InlineBody& body : stored.inline_bodies()) {
      shelf.size += body.bytes.size();
      shelf.bodies.emplace(body.id, body.bytes);
    }
  }
  Bytes total = 0;
  for (const Shelf& each : loaded_) total += each.size;
  for (; total > kMaxLoadedBytes || loaded_.size() > kMaxLoadedObjects; loaded_.pop_front())
    total -= loaded_.front().size;
  co_return Result<void>();
}

}  // namespace godwit::log
