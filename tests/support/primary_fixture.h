#pragma once

#include <gtest/gtest.h>

#include "node/core/archive.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "store/objects.h"
#include "support/local_group.h"

namespace godwit::test {

using namespace std::chrono_literals;

enum class Outage : std::uint8_t { none, is_slow, refuses };

/// A store whose HEADs, GETs, PUTs and deletes suffer from an outage.
class FailingStore final : public ForwardingStore {
 public:
  FailingStore(std::unique_ptr<Store> inner, const Outage& outage)
      : ForwardingStore(std::move(inner)), outage_(outage) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(co_await inject(context));
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(co_await inject(context));
    co_return co_await inner().get(context, key, options);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await inject(context));
    co_return co_await inner().put(context, key, upload, options);
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    GODWIT_CO_CHECK(co_await inject(context));
    co_return co_await inner().remove(context, keys, options);
  }

 private:
  Task<void> inject(const Context& context) const {
    if (outage_ == Outage::is_slow) co_return co_await context.sleep(200ms);
    if (outage_ == Outage::none) co_return Result<void>();
    co_return fail(Error(Code::unavailable, "refused").with(Outcome::not_applied));
  }

  const Outage& outage_;
};

/// The primary "sgp1" and the targets "nyc3" and "fra1", in memory and on simulated time.
class PrimaryGroupTest : public testing::Test {
 protected:
  PrimaryGroupTest() { registry_.add(memory_scheme()); }

  /// Opens the group with `options_`, after closing any open group.
  void open(const std::string& data_dir = "/data") {
    local_.reset();
    std::vector<LocalGroup::NamedStore> stores;
    for (const std::string name : {"sgp1", "nyc3", "fra1"})
      stores.push_back({name, std::make_unique<FailingStore>(bare(name), outages_[name])});
    local_.emplace(world_, engine_, std::move(stores),
                   LocalGroup::Options{"g", data_dir, options_});
    group_ = &local_->group();
    wait(settling_);
  }

  template <class T>
  Result<T> run(Task<T> task) {
    return run_task(world_, std::move(task));
  }
  void wait(Duration duration) { EXPECT_TRUE(run(context_.sleep(duration))); }

  Task<Receipt> write(std::string key, std::string text, WriteParams options) {
    MemoryBody body(text);
    const transfer::Incoming incoming{.body = &body, .size = text.size()};
    const Context limited = context_.with_timeout(1min);
    co_return co_await group_->put(limited, key, incoming, options);
  }
  Result<Receipt> put(const std::string& key, const std::string& text) {
    return run(write(key, text, {}));
  }
  Result<Receipt> remove(const std::string& key) { return run(group_->remove(context_, key, {})); }
  /// Returns the body of `key`, or the error code.
  std::string get(const std::string& key) {
    const auto got = run(group_->get(context_, key, {}));
    if (!got) return std::string(to_string(got.error().code()));
    return run(read_all(*got->object.body, kMiB)).value();
  }

  /// Ends all outages, except that `store` refuses every request.
  void only_fails(const std::string& store) {
    for (auto& [name, outage] : outages_) outage = name == store ? Outage::refuses : Outage::none;
  }
  /// Loses the primary, and promotes "nyc3".
  void fail_over() {
    only_fails("sgp1");
    const MoveOptions options{.kind = MoveKind::failover, .to = "nyc3"};
    const auto moved = run(group_->stores().move_primary(context_, options));
    ASSERT_TRUE(moved) << moved.error().to_string();
  }
  /// Like `fail_over`, but first writes `key` at the primary alone.
  void fail_over_without(const std::string& key) {
    outages_["nyc3"] = outages_["fra1"] = Outage::refuses;
    ASSERT_TRUE(put(key, std::string(100 * kKiB, 'x')));  // too large to travel with its entry
    wait(5s);
    only_fails("sgp1");
    wait(5s);
    fail_over();
  }
  void pause(const std::string& target) {
    ASSERT_TRUE(run(group_->stores().pause_target(context_, target, /*is_paused=*/true)));
  }
  /// Looks for the changes of other programs at the primary.
  void scan() {
    const auto scanning = [](log::PrimaryGroup& group, Context context) -> Task<void> {
      const ScanReport report = co_await group.scanner_of(group.stores().local()).scan(context);
      co_return report.error ? fail(*report.error) : Result<void>();
    };
    EXPECT_TRUE(run(scanning(*group_, context_)));
  }
  Result<RestoreReport> restore(const RestoreOptions& options) {
    return run(node::archive_of(*group_)->restore(context_, options, nullptr));
  }
  Result<PurgeReport> purge(const PurgeOptions& options) {
    return run(node::archive_of(*group_)->purge(context_, options));
  }

  // The next functions bypass the group.

  std::unique_ptr<Store> bare(const std::string& name) {
    return registry_.open(world_, {.scheme = "memory", .name = name}).value();
  }
  void scribble(const std::string& store, const std::string& key, const std::string& text) {
    MemoryBody body(text);
    ASSERT_TRUE(run(bare(store)->put(context_, key, {.body = &body, .size = text.size()}, {})));
  }
  void erase(const std::string& store, const std::string& key) {
    ASSERT_TRUE(run(remove_one(context_, *bare(store), key)));
  }
  /// Returns the names below `prefix` in `store`.
  std::vector<std::string> names_in(const std::string& store, const std::string& prefix) {
    const auto page = run(bare(store)->list({.prefix = prefix})->next(context_)).value();
    std::vector<std::string> names;
    for (const ListEntry& entry : page) names.push_back(entry.key);
    return names;
  }
  /// Returns the plain object `key` in each store, such as "1|1|-", where "-" means no object.
  std::string held(const std::string& key) {
    std::string bodies;
    for (const char* const name : {"sgp1", "nyc3", "fra1"}) {
      const auto store = bare(name);
      const auto got = run(store->get(context_, key, {}));
      if (!bodies.empty()) bodies += '|';
      bodies += got ? run(read_all(*got->body, kMiB)).value() : "-";
    }
    return bodies;
  }

  SimWorld world_{1};
  Context context_{world_};
  kv::SimEngine engine_{[this] { return world_.random(); }};
  StoreRegistry registry_;
  std::map<std::string, Outage> outages_;
  log::GroupOptions options_;
  Duration settling_ = 3s;  ///< the time to wait after each open
  std::optional<LocalGroup> local_;
  log::PrimaryGroup* group_ = nullptr;
};

}  // namespace godwit::test
