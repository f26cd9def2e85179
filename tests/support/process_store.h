#pragma once

#include <functional>

#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "world/signal.h"

namespace godwit::test {

/// The view of one simulated process on a shared store. Delays and fails that process's requests.
class ProcessStore final : public ForwardingStore {
 public:
  struct Conditions {
    Duration max_delay = std::chrono::milliseconds(10);
    Duration put_delay = {};
    unsigned freezes_per_mille = 0;   ///< The process stops for up to an hour around a request.
    unsigned timeouts_per_mille = 0;  ///< A write fails, but may take effect, even a minute later.
    std::string refused_key = {};     ///< Puts and copies to this key fail with permission_denied.
    std::string unreadable_key = {};  ///< Gets of this key fail as after HTTP 500.
    std::string slow_prefix = {};     ///< `put_delay` applies to these keys.
    std::string full_key = {};        ///< Puts and copies to this key fail with no_space.
    std::string bad_sector_key = {};  ///< Gets of this key fail as after EIO, until the next put.
    std::string denied_key = {};      ///< Gets of this key fail with permission_denied.
    bool is_dead = false;
    bool denies_removes = false;
  };

  /// `late` owns the requests that have timed out. All arguments must outlive this object.
  ProcessStore(World& world, Store& shared, TaskGroup& late)
      : ForwardingStore(make_memory_store(world, "unused")),
        claims(shared.capabilities()),
        shared_(shared),
        late_(late) {
    claims.no_late_writes = claims.appends;
  }

  Conditions conditions;
  Capabilities claims;
  std::size_t puts = 0;  ///< including copies
  std::size_t gets = 0;

  const Capabilities& capabilities() const override { return claims; }
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    return delayed(context, shared_.head(context, key));
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    ++gets;
    if (key == conditions.unreadable_key) co_return fail(Code::unavailable, "injected");
    if (key == conditions.denied_key) co_return fail(Code::permission_denied, "injected");
    if (key == conditions.bad_sector_key)
      co_return fail(Error(Code::unavailable, "injected").with(Retry::never));
    co_return co_await delayed(context, shared_.get(context, key, options));
  }
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    ListOptions small_pages = options;
    small_pages.page_size = 20;
    return std::make_unique<DelayedListing>(*this, shared_.list(small_pages));
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await begin_put(context, key));
    GODWIT_CO_TRY(const std::string bytes, co_await read_all(*upload.body, upload.size));
    co_return co_await write<PutResult>(
        context, [this, key, bytes, options](Context later) -> Task<PutResult> {
          ViewBody body(as_bytes(bytes));
          co_return co_await shared_.put(later, key, {&body, bytes.size()}, options);
        });
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await begin_put(context, key));
    CopySource shared_source = source;
    shared_source.store = &shared_;
    co_return co_await write<PutResult>(
        context, [this, key, shared_source, options](Context later) -> Task<PutResult> {
          co_return co_await shared_.copy(later, key, shared_source, options);
        });
  }
  using Removed = std::vector<Result<void>>;
  Task<Removed> remove(const Context& context, std::span<const std::string> keys,
                       const RemoveOptions& options) override {
    if (conditions.denies_removes) co_return fail(Code::permission_denied, "injected");
    const std::vector<std::string> own_keys(keys.begin(), keys.end());
    co_return co_await write<Removed>(context,
                                      [this, own_keys, options](Context later) -> Task<Removed> {
                                        co_return co_await shared_.remove(later, own_keys, options);
                                      });
  }

 private:
  template <class T>
  using Request = std::function<Task<T>(Context)>;

  struct DelayedListing final : Listing {
    DelayedListing(ProcessStore& owner, std::unique_ptr<Listing> pages)
        : store(owner), inner(std::move(pages)) {}
    Task<std::vector<ListEntry>> next(const Context& context) override {
      return store.delayed(context, inner->next(context));
    }
    ProcessStore& store;
    std::unique_ptr<Listing> inner;
  };

  static bool happens(const Context& context, unsigned per_mille) {
    return context.world().random() % 1000 < per_mille;
  }

  static Duration up_to(const Context& context, Duration limit) {
    return limit * static_cast<int>(context.world().random() % 1000) / 1000;
  }

  Task<void> begin_put(const Context& context, const std::string& key) {
    ++puts;
    if (key == conditions.refused_key) co_return fail(Code::permission_denied, "injected");
    if (key == conditions.full_key) co_return fail(Code::no_space, "injected");
    if (key == conditions.bad_sector_key) conditions.bad_sector_key.clear();
    const bool is_slow = key.starts_with(conditions.slow_prefix);
    const Duration delay = is_slow ? conditions.put_delay : Duration();
    co_return co_await context.sleep(delay);
  }

  template <class T>
  static asio::awaitable<void> execute_late(Context context, Request<T> request) {
    using namespace std::chrono_literals;
    std::ignore = co_await context.sleep(up_to(context, happens(context, 500) ? 1min : 100ms));
    std::ignore = co_await request(context);
  }

  template <class T>
  Task<T> write(const Context& context, Request<T> request) {
    if (conditions.is_dead || !happens(context, conditions.timeouts_per_mille))
      co_return co_await delayed(context, request(context));
    if (!claims.no_late_writes) {
      late_.spawn(execute_late(Context(context.world()), std::move(request)));
    } else if (happens(context, 500)) {
      std::ignore = co_await request(context);
    }
    co_return fail(Error(Code::timed_out, "injected").with(Outcome::unknown));
  }

  Task<void> pause(const Context& context) {
    const bool freezes = happens(context, conditions.freezes_per_mille);
    const Duration limit = freezes ? std::chrono::hours(1) : conditions.max_delay;
    GODWIT_CO_CHECK(co_await context.sleep(up_to(context, limit)));
    if (conditions.is_dead) co_return fail(Code::unavailable, "the process is dead");
    co_return Result<void>();
  }

  template <class T>
  Task<T> delayed(const Context& context, Task<T> request) {
    GODWIT_CO_CHECK(co_await pause(context));
    Result<T> result = co_await std::move(request);
    if (auto paused = co_await pause(context); !paused)
      co_return fail(std::move(paused).error().with(Outcome::unknown));
    co_return result;
  }

  Store& shared_;
  TaskGroup& late_;
};

}  // namespace godwit::test
