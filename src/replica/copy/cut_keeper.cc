#include "replica/copy/cut_keeper.h"

#include <algorithm>
#include <utility>

#include "replica/copy/hole_bodies.h"
#include "replica/format/cut_record.h"
#include "replica/format/hole_record.h"
#include "store/layers/forwarding.h"

namespace godwit::replica {
namespace {

/// How long after its start a write that has kept nothing may delay the opening of a cut.
constexpr Duration kUnkeptWriteTimeout = std::chrono::seconds(1);
/// The time between two checks of the bodies that are kept for holes.
constexpr Duration kHoleSweepInterval = std::chrono::seconds(10);

class KeptBodiesView final : public ForwardingStore {
 public:
  KeptBodiesView(std::unique_ptr<Store> store, std::shared_ptr<const KeptInMemory> kept)
      : ForwardingStore(std::move(store)), kept_(std::move(kept)) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    const auto found = kept_->find(key);
    return found == kept_->end() ? inner().head(context, key) : ready<ObjectInfo>(info_of(*found));
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    const auto found = kept_->find(key);
    return found == kept_->end() ? inner().get(context, key, options)
                                 : ready(open(*found, options));
  }

 private:
  template <class T>
  static Task<T> ready(Result<T> result) {
    co_return result;
  }
  static ObjectInfo info_of(const KeptInMemory::value_type& kept) {
    const auto& [key, object] = kept;
    return {.key = key,
            .size = object.body.size(),
            .etag = object.md5,
            .modified = object.modified,
            .metadata = object.metadata};
  }
  static Result<GetResult> open(const KeptInMemory::value_type& kept, const GetOptions& options) {
    const std::string& body = kept.second.body;
    GODWIT_TRY(const ByteRange range, resolve_range(options, body.size()));
    return GetResult{.info = info_of(kept),
                     .body = std::make_unique<MemoryBody>(body.substr(range.offset, range.size))};
  }

  std::shared_ptr<const KeptInMemory> kept_;
};

/// Limits the time for keeping a body, because the client's write must have time left.
Context time_to_keep(const Context& context, const ReplicaCore& core) {
  const Duration left = context.deadline() - core.world.mono_now();
  return context.with_timeout(std::min<Duration>(left / 2, std::chrono::hours(1)));
}

}  // namespace

std::unique_ptr<Store> with_kept_bodies(std::unique_ptr<Store> store,
                                        std::shared_ptr<const KeptInMemory> kept) {
  return std::make_unique<KeptBodiesView>(std::move(store), std::move(kept));
}

Task<catalog::FeedPage> CutKeeper::read(const Context& context, const CutRequest& request) {
  cuts_.erase(request.reader);
  forget_unneeded();
  if (request.keeping == Keeping::nothing)
    co_return co_await core_.catalog.read_feed(context, request.after, request.max_rows);

  // From here on, writes keep what they replace. The page must show the result of earlier writes.
  cuts_[request.reader] = {.from = request.from, .keeping = request.keeping};
  const MonoTime begun = core_.world.mono_now();
  while (context.check()) {
    const auto write = unkept_.upper_bound(core_.world.mono_now() - kUnkeptWriteTimeout);
    if (write == unkept_.end() || *write > begun) break;
    std::ignore = co_await write_ended_.wait(context, *write + kUnkeptWriteTimeout);
  }
  auto page = co_await core_.catalog.read_feed(context, request.after, request.max_rows);
  if (page && page->is_last) {
    cuts_[request.reader] = {request.from, page->end, request.keeping};
  } else {
    cuts_.erase(request.reader);
  }
  co_return page;
}

bool CutKeeper::may_need(const std::string& key, const catalog::Entry& old) const {
  const bool has_cuts = core_.options.mode == Mode::async || !core_.roles.cut_followers.empty();
  if (!core_.roles.has_primary || kind_of(key).has_draft) return false;
  if (!has_cuts && !may_fail_over_to_hole(core_, key)) return false;
  const catalog::Version* const version = chosen(core_.options.policy, old.record.versions);
  return version != nullptr && old.stored.gap == catalog::Gap::none && has_body(key, *version);
}

Keeping CutKeeper::keeping_for(catalog::FeedPosition written) const {
  Keeping keeping = Keeping::nothing;
  for (const auto& [reader, cut] : cuts_) {
    // The next cut cannot wait for a large write, which must therefore keep the body in advance.
    if (written > cut.from && (written <= cut.end || cut.keeping == Keeping::in_store))
      keeping = std::max(keeping, cut.keeping);
  }
  return keeping;
}

Task<catalog::StoredObject> CutKeeper::replace(const Context& context, const Held& held,
                                               const catalog::Entry& old,
                                               std::function<Task<catalog::StoredObject>()> write) {
  if (may_fail_over_to_hole(core_, held.key())) {
    const Context bounded = time_to_keep(context, core_);
    const Result<void> kept = co_await keep_for_hole(bounded, core_, fetcher_, held, old);
    next_sweep_ = std::min(next_sweep_, core_.world.mono_now() + kHoleSweepInterval);
    GODWIT_CO_CHECK(kept);
  }
  if (keeping_for(old.position) == Keeping::nothing) {
    const auto unkept = unkept_.insert(core_.world.mono_now());
    auto stored = co_await write();
    unkept_.erase(unkept);
    write_ended_.notify_all();
    co_return stored;
  }
  const std::string name = body_key(kKeptKeys, core_.winner(old.record.versions)->dot);
  const auto [entry, is_new] = bodies_.try_emplace(name);
  KeptBody& body = entry->second;  // stays valid while `replaced` marks the write as in flight
  body.written = old.position;
  body.replaced = catalog::kEndOfFeed;
  if (is_new) core_.report("keep a body for a cut", co_await keep(context, held, old, body));
  auto stored = co_await write();
  // A page that is being read may end after the last commit, and still lack this write.
  body.replaced =
      std::max(core_.catalog.self().last, HybridTime::at(core_.world.wall_now()).value) +
      HybridTime::kCounterMask;
  co_return stored;
}

Task<void> CutKeeper::keep(const Context& context, const Held& held, const catalog::Entry& old,
                           KeptBody& body) {
  const catalog::Version version = *core_.winner(old.record.versions);
  const std::string name = body_key(kKeptKeys, version.dot);
  const Context bounded = time_to_keep(context, core_);
  const Bytes cost = old.stored.size + kKiB;
  const bool is_small = old.stored.size <= std::min(kMaxStreamedSize, core_.options.part_size);
  if (is_small && memory_used_ + cost <= kMemoryBudget) {
    body.memory = cost;
    memory_used_ += cost;
    const GetOptions whole;
    GODWIT_CO_TRY(GetResult got, co_await core_.store.get(bounded, held.key(), whole));
    GODWIT_CO_TRY(std::string bytes, co_await read_all(*got.body, kMaxStreamedSize));
    (*memory_)[name] = {std::move(got.info.metadata), got.info.etag, got.info.modified,
                        std::move(bytes)};
    core_.world.mark("a primary keeps a body for a cut");
  } else if (keeping_for(old.position) == Keeping::in_store) {
    body.is_in_store = true;
    const Fetcher::CopyRequest request{held.key(), version, name, {}};
    GODWIT_CO_CHECK(co_await fetcher_.copy_own(bounded, request, old.stored.etag));
  }
  co_return Result<void>();
}

void CutKeeper::forget_unneeded() {
  std::erase_if(cuts_, [this](const auto& entry) {
    const auto is_reader = [&entry](const Peer* peer) {
      return peer->self().id == entry.first && peer->last_error().empty() &&
             !peer->self().is_paused;
    };
    return core_.is_target() || std::ranges::none_of(core_.peers, is_reader) ||
           catalog::position_of(core_.catalog.self().read_by, entry.first) >= entry.second.end;
  });
  std::erase_if(bodies_, [this](const auto& entry) {
    const KeptBody& body = entry.second;
    const auto needs = [&body](const auto& open) {
      const OpenCut& cut = open.second;
      const bool is_current = cut.end <= body.replaced || cut.end == catalog::kEndOfFeed;
      return cut.from < body.written && body.written <= cut.end && is_current;
    };
    if (body.replaced == catalog::kEndOfFeed || std::ranges::any_of(cuts_, needs)) return false;
    memory_->erase(entry.first);
    memory_used_ -= body.memory;
    if (body.is_in_store) next_sweep_ = MonoTime::min();
    return true;
  });
}

Task<void> CutKeeper::release(const Context& context) {
  forget_unneeded();
  if (!core_.roles.has_primary || core_.world.mono_now() < next_sweep_) co_return Result<void>();
  next_sweep_ = MonoTime::max();
  const auto is_needed = [this](const std::string& key) { return bodies_.contains(key); };
  const Result<void> swept = co_await sweep_folder(context, core_.store, kKeptKeys, is_needed);
  if (!swept) next_sweep_ = MonoTime::min();
  if (!swept || !keeps_bodies_for_holes(core_)) co_return swept;
  const Result<bool> has_rest = co_await sweep_kept_for_holes(context, core_);
  if (has_rest.value_or(true))
    next_sweep_ = std::min(next_sweep_, core_.world.mono_now() + kHoleSweepInterval);
  GODWIT_CO_CHECK(has_rest);
  co_return swept;
}

Task<void> sweep_folder(const Context& context, Store& store, const std::string& folder,
                        std::function<bool(const std::string&)> is_needed) {
  const auto listing =
      store.list({.prefix = folder, .page_size = store.capabilities().max_removes});
  const RemoveOptions unconditional;
  while (true) {
    GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return Result<void>();
    std::vector<std::string> keys;
    for (ListEntry& entry : page) {
      if (!is_needed || !is_needed(entry.key)) keys.push_back(std::move(entry.key));
    }
    if (keys.empty()) continue;
    GODWIT_CO_TRY(const auto results, co_await store.remove(context, keys, unconditional));
    for (const Result<void>& removed : results) GODWIT_CO_CHECK(removed);
  }
}

}  // namespace godwit::replica
