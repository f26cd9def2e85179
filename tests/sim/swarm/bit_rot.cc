#include "sim/swarm/bit_rot.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/swarm/dice.h"
#include "sim/swarm/inspection.h"
#include "sim/swarm/operation.h"
#include "sim/swarm/store_faults.h"
#include "store/disk_reserve.h"
#include "store/layers/forwarding.h"
#include "store/objects.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kSpareKeys = ".godwit/bodies/";

class RottingStore final : public ForwardingStore {
 public:
  RottingStore(std::unique_ptr<Store> inner, BitRot::Flips& flips)
      : ForwardingStore(std::move(inner)), flips_(flips) {}

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(GetResult got, co_await inner().get(context, key, options));
    if (!flips_.contains(key)) co_return got;
    const Bytes at = flips_[key] - (options.range ? options.range->offset : 0);
    GODWIT_CO_TRY(std::string bytes, co_await read_all(*got.body, got.info.size));
    if (at < bytes.size()) bytes[at] ^= 1;
    got.body = std::make_unique<MemoryBody>(std::move(bytes));
    co_return got;
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    return overwrite(key, inner().put(context, key, upload, options));
  }
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    auto done =
        co_await overwrite(upload.key, ForwardingStore::complete(context, upload, parts, options));
    if (done && flips_.contains(upload.id)) flips_[upload.key] = flips_[upload.id];
    co_return done;
  }
  /// As for `copy`, the new object inherits a flip that can end. Every upload has one part.
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    CopySource intact = source;
    intact.store = &inner();
    if (flips_.contains(source.key)) flips_[upload.id] = flips_[source.key];
    co_return co_await ForwardingStore::copy_part(context, upload, position, intact);
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    auto copied = co_await overwrite(key, inner().copy(context, key, source, options));
    if (copied && flips_.contains(source.key)) flips_[key] = flips_[source.key];
    co_return copied;
  }

 private:
  Task<PutResult> overwrite(std::string key, Task<PutResult> write) {
    Result<PutResult> written = co_await std::move(write);
    if (written || written.error().outcome() != Outcome::not_applied) flips_.erase(key);
    co_return written;
  }

  BitRot::Flips& flips_;
};

/// Returns true for the body of a client's write. Another program's object has no checksum until
/// its store has heard of its first copy.
bool may_rot(const ListEntry& object) {
  const std::string& key = object.key;
  const bool is_body = !key.starts_with(kOwnKeys) || key.starts_with(kSpareKeys);
  return is_body && object.size > 0 && !key.contains(kExisting);
}

/// Prefers the first primary, which serves most reads.
std::string draw_rotting_store(const Plan& plan) {
  if (!plan.has(Ingredient::bit_rot)) return "";
  return Dice(plan.seed, "rotting store").chance(70) ? "a" : "b";
}

}  // namespace

BitRot::BitRot(World& world, const Plan& plan, sim::Cluster& cluster, Story& story)
    : context_(world),
      plan_(plan),
      cluster_(cluster),
      story_(story),
      victim_(draw_rotting_store(plan)) {}

std::unique_ptr<Store> BitRot::wrap(const std::string& name, std::unique_ptr<Store> store) {
  if (name != victim_) return store;
  return std::make_unique<RottingStore>(std::move(store), flips_);
}

asio::awaitable<void> BitRot::run() {
  if (victim_.empty()) co_return;
  constexpr std::size_t kRecentObjects = 8;  // clients soon move on to other keys
  Dice dice{plan_.seed, "flips"};
  for (Duration time = Plan::kStart + 2s; time < plan_.end; time += 250ms) {
    (co_await context_.world().sleep_until(MonoTime(time), CancelToken())).value();
    const auto listing = cluster_.store(victim_).list({.page_size = 1'000'000});
    std::vector<ListEntry> objects = (co_await listing->next(context_)).value();
    std::erase_if(objects, std::not_fn(may_rot));
    if (objects.empty()) continue;
    std::ranges::stable_sort(objects, std::greater(), &ListEntry::modified);
    const ListEntry& object = objects[dice.below(std::min(objects.size(), kRecentObjects))];
    if (flips_.contains(object.key)) continue;
    if (!co_await has_good_copy(object)) continue;
    flips_[object.key] = dice.below(object.size);
    if (story_.tells_everything() || !has_struck(victim_))
      story_.add(fmt::format("a bit of {:.60} flips at {}", object.key, victim_));
    first_flip_ = std::min(first_flip_, time);
    has_struck_refused_key_ |=
        plan_.has(Ingredient::refusals) && object.key.contains(kRefusedPrefix);
  }
  flips_.clear();
}

asio::awaitable<bool> BitRot::has_good_copy(const ListEntry& object) {
  if (plan_.has(Ingredient::refusals) && object.key.contains(kRefusedPrefix) &&
      RefusalRule::draw(plan_).calls == RefusalRule::Calls::reads)
    co_return false;
  // A store discards a staged copy if it falls behind before it has applied the entry.
  const auto is_recorded_twice = [this](const std::string& id) {
    // A store that leaves the group takes its copy along.
    const std::size_t leaving = plan_.has(Ingredient::leaving) ? 1 : 0;
    return id.empty() || count_recorded_copies(cluster_, id) >= 2 + leaving;
  };
  if (object.key.starts_with(kSpareKeys)) {
    if (!is_recorded_twice(object.key.substr(object.key.rfind('-') + 1))) co_return false;
    co_return co_await has_other_spare(object);
  }
  // A client's copy has the ETag of an older version, but is another body.
  const auto id_of = [](Result<ObjectInfo> stored) {
    return stored ? stored->metadata.user[kBodyMetadata] : "";
  };
  const std::string id = id_of(co_await cluster_.store(victim_).head(context_, object.key));
  for (const std::string& name : cluster_.options().stores) {
    if (name == victim_) continue;
    const Result<ObjectInfo> copy = co_await cluster_.store(name).head(context_, object.key);
    if (copy && copy->etag == object.etag && id_of(copy) == id) co_return is_recorded_twice(id);
  }
  co_return false;
}

/// The name of a spare hides its key, which might be refused or another program's.
asio::awaitable<bool> BitRot::has_other_spare(const ListEntry& spare) {
  if (plan_.has(Ingredient::refusals) || plan_.has(Ingredient::prefilled) ||
      plan_.has(Ingredient::direct_writer))
    co_return false;
  // A mesh copies a completed upload as a whole, so the other stores' parts are no copy of it.
  if (!plan_.has_primary() && spare.key.contains(kSpareOfPart)) co_return false;
  // Without copies, the parts of an older version are joined as a stream, unchecked like any copy
  // within a store. The flip would then never end, and would outlast the store with the good copy.
  if (spare.key.contains(kSpareOfPart) && plan_.has(Ingredient::no_copies) && plan_.loses_store())
    co_return false;
  const auto has_same_body = [id = spare.key.substr(spare.key.rfind('-'))](const ListEntry& other) {
    return other.key.ends_with(id);
  };
  for (const std::string& name : cluster_.options().stores) {
    if (name == victim_) continue;
    const auto spares = cluster_.store(name).list({.prefix = std::string(kSpareKeys)});
    if (std::ranges::any_of((co_await spares->next(context_)).value(), has_same_body)) {
      context_.world().mark("a bit of a spare flips");
      co_return true;
    }
  }
  co_return false;
}

}  // namespace godwit::swarm
