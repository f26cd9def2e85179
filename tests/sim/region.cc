#include "sim/region.h"

#include <span>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "sim/node_world.h"
#include "store/layers/forwarding.h"

namespace godwit::sim {
namespace {

asio::awaitable<void> land_put(Context context, Store* region, Duration after, std::string key,
                               std::string bytes, PutOptions options) {
  (void)co_await context.sleep(after);
  MemoryBody body(bytes);
  const Upload upload{.body = &body, .size = bytes.size()};
  (void)co_await region->put(context, key, upload, options);
}

asio::awaitable<void> land_copy(Context context, Store* region, Duration after, std::string key,
                                CopySource source, PutOptions options) {
  (void)co_await context.sleep(after);
  // Copy from the region's own store, because the process's wrapper may no longer exist.
  source.store = region;
  (void)co_await region->copy(context, key, source, options);
}

asio::awaitable<void> land_remove(Context context, Store* region, Duration after,
                                  std::vector<std::string> keys, RemoveOptions options) {
  (void)co_await context.sleep(after);
  (void)co_await region->remove(context, keys, options);
}

asio::awaitable<void> land_upload(Context context, Store* region, Duration after, UploadId upload,
                                  std::vector<PartInfo> parts, PutOptions options) {
  (void)co_await context.sleep(after);
  (void)co_await region->multipart()->complete(context, upload, parts, options);
}

std::unexpected<Error> no_answer() {
  return fail(Error(Code::timed_out, "the response was lost").with(godwit::Outcome::unknown));
}

class GuardedListing final : public Listing {
 public:
  GuardedListing(std::unique_ptr<Listing> inner, const bool& is_away)
      : inner_(std::move(inner)), is_away_(is_away) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    if (is_away_) co_return fail(Code::unavailable, "the region is gone");
    co_return co_await inner_->next(context);
  }

 private:
  const std::unique_ptr<Listing> inner_;
  const bool& is_away_;
};

class Guarded final : public ForwardingStore {
 public:
  Guarded(std::unique_ptr<Store> inner, Border border)
      : ForwardingStore(std::move(inner)), border_(std::move(border)) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(reach());
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(reach());
    co_return co_await inner().get(context, key, options);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await until_writable(context));
    GODWIT_CO_CHECK(reach());
    GODWIT_CO_CHECK(check_accepted(key));
    const bool fits = co_await condition_holds(context, key, options);
    const auto late = border_.lateness();
    if (!late) {
      auto stored = co_await inner().put(context, key, upload, options);
      if (stored) border_.on_put(key, options.metadata);
      co_return stored;
    }
    if (fits) border_.on_put(key, options.metadata);
    GODWIT_CO_TRY(std::string bytes, co_await read_all(*upload.body, kGiB));
    border_.land(
        land_put(Context(*border_.world), border_.region, *late, key, std::move(bytes), options));
    co_return no_answer();
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(reach());
    GODWIT_CO_CHECK(check_accepted(key));
    const bool is_inside = &source.store->driver() == &driver();
    const auto late = is_inside ? border_.lateness() : std::nullopt;
    if (!late) {
      auto stored = co_await inner().copy(context, key, source, options);
      if (stored) border_.on_put(key, options.metadata);
      co_return stored;
    }
    if (co_await condition_holds(context, key, options)) border_.on_put(key, options.metadata);
    border_.land(land_copy(Context(*border_.world), border_.region, *late, key, source, options));
    co_return no_answer();
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    GODWIT_CO_CHECK(co_await until_writable(context));
    GODWIT_CO_CHECK(reach());
    const auto late = border_.lateness();
    if (!late) {
      auto removed = co_await inner().remove(context, keys, options);
      if (removed) border_.on_remove();
      co_return removed;
    }
    border_.land(land_remove(Context(*border_.world), border_.region, *late,
                             {keys.begin(), keys.end()}, options));
    co_return no_answer();
  }
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<GuardedListing>(inner().list(options), *border_.away);
  }

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override {
    GODWIT_CO_CHECK(reach());
    co_return co_await inner().multipart()->create(context, key, options);
  }
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition place,
                          Upload part) override {
    GODWIT_CO_CHECK(reach());
    co_return co_await inner().multipart()->put_part(context, upload, place, part);
  }
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition place,
                           const CopySource& source) override {
    GODWIT_CO_CHECK(reach());
    co_return co_await inner().multipart()->copy_part(context, upload, place, source);
  }
  Task<std::vector<PartInfo>> parts(const Context& context, const UploadId& upload) override {
    GODWIT_CO_CHECK(reach());
    co_return co_await inner().multipart()->parts(context, upload);
  }
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    GODWIT_CO_CHECK(reach());
    GODWIT_CO_CHECK(check_accepted(upload.key));
    const bool fits = co_await condition_holds(context, upload.key, options);
    const auto late = border_.lateness();
    if (!late) {
      auto stored = co_await inner().multipart()->complete(context, upload, parts, options);
      if (stored) border_.on_put(upload.key, options.metadata);
      co_return stored;
    }
    if (fits) border_.on_put(upload.key, options.metadata);
    border_.land(land_upload(Context(*border_.world), border_.region, *late, upload,
                             {parts.begin(), parts.end()}, options));
    co_return no_answer();
  }
  Task<void> abort(const Context& context, const UploadId& upload) override {
    GODWIT_CO_CHECK(reach());
    co_return co_await inner().multipart()->abort(context, upload);
  }

 private:
  Task<void> until_writable(const Context& context) const {
    while (border_.stalls != nullptr && *border_.stalls) {
      GODWIT_CO_CHECK(co_await context.sleep(std::chrono::milliseconds(50)));
    }
    co_return Result<void>();
  }
  [[nodiscard]] Result<void> reach() const {
    border_.on_call();
    if (*border_.away) return fail(Code::unavailable, "the region is gone");
    return {};
  }
  [[nodiscard]] Result<void> check_accepted(const std::string& key) const {
    if (border_.rejected_keys == nullptr) return {};
    const auto rule = std::ranges::find_if(*border_.rejected_keys, [&key](const auto& rejected) {
      return key.starts_with(rejected.first);
    });
    if (rule == border_.rejected_keys->end()) return {};
    return fail(Error(rule->second, "rejected")
                    .with(godwit::Outcome::not_applied)
                    .at(location_of(*this, "put", key)));
  }
  /// Returns true if the put's precondition holds. A put that would be rejected is never delayed.
  asio::awaitable<bool> condition_holds(const Context& context, const std::string& key,
                                        const PutOptions& options) const {
    const auto there = co_await border_.region->head(context, key);
    switch (options.condition) {
      case Condition::none: break;
      case Condition::absent: co_return !there;
      case Condition::matches: co_return there && there->etag == options.etag;
    }
    co_return true;
  }
  Border border_;
};

class DistantStore final : public ForwardingStore {
 public:
  DistantStore(std::unique_ptr<Store> inner, Duration round_trip)
      : ForwardingStore(std::move(inner)), round_trip_(round_trip) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    return delayed(context, inner().head(context, key));
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    return delayed(context, inner().get(context, key, options));
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    return delayed(context, inner().put(context, key, upload, options));
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    return delayed(context, inner().copy(context, key, source, options));
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    return delayed(context, inner().remove(context, keys, options));
  }

 private:
  template <class T>
  Task<T> delayed(const Context& context, Task<T> call) const {
    GODWIT_CO_CHECK(co_await context.sleep(one_way(context.world())));
    Result<T> response = co_await std::move(call);
    auto arrived = co_await context.sleep(one_way(context.world()));
    if (!arrived) co_return fail(std::move(arrived).error().with(godwit::Outcome::unknown));
    co_return response;
  }
  [[nodiscard]] Duration one_way(World& world) const {
    return round_trip_ / 2 + up_to(world, std::chrono::milliseconds(10));
  }

  const Duration round_trip_;
};

}  // namespace

std::unique_ptr<Store> with_border(std::unique_ptr<Store> inner, Border border) {
  return std::make_unique<Guarded>(std::move(inner), std::move(border));
}

std::unique_ptr<Store> with_latency(std::unique_ptr<Store> inner, Duration round_trip) {
  return std::make_unique<DistantStore>(std::move(inner), round_trip);
}

asio::awaitable<void> remove_all(Context context, Store& region) {
  const auto listing = region.list({});
  while (true) {
    const auto page = co_await listing->next(context);
    if (!page || page->empty()) co_return;
    std::vector<std::string> keys;
    for (const ListEntry& entry : *page) keys.push_back(entry.key);
    (void)co_await region.remove(context, keys);
  }
}

asio::awaitable<std::vector<ListEntry>> list_all(Context context, Store& store,
                                                 std::string prefix) {
  const auto listing = store.list({.prefix = std::move(prefix)});
  std::vector<ListEntry> entries;
  while (true) {
    const std::vector<ListEntry> page = (co_await listing->next(context)).value();
    if (page.empty()) co_return entries;
    entries.insert(entries.end(), page.begin(), page.end());
  }
}

asio::awaitable<void> copy_all(Context context, Store& from, Store& to, Copied what) {
  const auto listing = from.list({});
  const auto page = co_await listing->next(context);
  for (const ListEntry& entry : *page) {
    const GetOptions options;
    auto got = co_await from.get(context, entry.key, options);
    const Upload upload{.body = got->body.get(), .size = got->info.size};
    PutOptions put;
    if (what == Copied::all) put.metadata = got->info.metadata;
    (void)co_await to.put(context, entry.key, upload, put);
  }
}

asio::awaitable<std::string> digest_at(Context context, Store& store, std::string key) {
  const GetOptions whole;
  auto got = co_await store.get(context, key, whole);
  if (!got) co_return std::string(to_string(got.error().code()));
  const auto bytes = co_await read_all(*got->body, kGiB);
  co_return to_hex(md5(as_bytes(*bytes)));
}

}  // namespace godwit::sim
