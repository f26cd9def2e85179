#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordination/local_coordinator.h"
#include "primary/primary_replica.h"
#include "repair/restore.h"
#include "repair/review.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"

/// A primary and two targets in memory, on simulated time.
namespace godwit::group {

using namespace std::chrono_literals;
using primary::PrimaryReplica;
using primary::PrimaryReplicaOptions;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

inline const std::vector<std::string> kStores = {"sgp1", "nyc3", "fra1"};

enum class Outage : std::uint8_t {
  none,
  is_slow,
  refuses,
  hangs,
  denies_bad,    ///< puts of keys that start with "bad" are denied
  fails_bad,     ///< the same puts fail with a transient error
  hides_bad,     ///< HEADs and GETs of those keys are denied
  is_busy,       ///< every request takes kBusyLatency
  is_saturated,  ///< like is_slow, and serves 80 HEADs a second
  stalls_slow,   ///< HEADs of the key "slow" take half a minute
  fails_gets,    ///< HEADs and writes work
  hangs_gets,
  throttles,         ///< serves a HEAD or a write every two seconds, and no GET
  hangs_puts,        ///< reads and deletes work
  fails_puts,        ///< puts fail with an I/O error
  has_only_reserve,  ///< like is_full, but accepts godwit's own objects
  is_full            ///< puts fail with no_space
};

/// The time after which a transport abandons a stalled request.
inline constexpr Duration kStalledRequestTimeout = std::chrono::minutes(1);

inline constexpr Duration kBusyLatency = std::chrono::seconds(3);

/// Counts the requests to a store.
struct Requests {
  std::size_t all = 0;  ///< HEADs, GETs, PUTs and deletes of any key
  std::size_t heads = 0;
  std::size_t gets = 0;  ///< GETs, except for godwit's own `.godwit/group`
  std::size_t puts = 0;  ///< PUTs, except for the marker and the record of cuts
};

/// A store that does not respond during an outage.
class FailingStore final : public ForwardingStore {
 public:
  FailingStore(std::unique_ptr<Store> inner, const Outage& outage, Requests& requests)
      : ForwardingStore(std::move(inner)), outage_(outage), requests_(requests) {}
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    if (outage_ == Outage::is_saturated && !key.starts_with(kOwnKeys)) {
      next_head_ = std::max(next_head_, context.world().mono_now()) + 12'500us;
      GODWIT_CO_CHECK(co_await context.world().sleep_until(next_head_, context.cancel()));
    }
    GODWIT_CO_CHECK(co_await answer(context));
    if (outage_ == Outage::stalls_slow && key == "slow")
      GODWIT_CO_CHECK(co_await context.sleep(30s));
    GODWIT_CO_CHECK(check_readable(key));
    if (!key.starts_with(kOwnKeys)) ++requests_.heads;
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    if (outage_ == Outage::throttles) co_return slow_down();
    GODWIT_CO_CHECK(co_await answer(context));
    if (outage_ == Outage::hangs_gets) GODWIT_CO_CHECK(co_await hang(context));
    if (outage_ == Outage::fails_gets) co_return fail(Code::unavailable, "cannot read");
    GODWIT_CO_CHECK(check_readable(key));
    if (key != ".godwit/group") ++requests_.gets;
    co_return co_await inner().get(context, key, options);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await answer(context));
    if (outage_ == Outage::hangs_puts) GODWIT_CO_CHECK(co_await hang(context));
    const bool is_full = outage_ == Outage::is_full ||
                         (outage_ == Outage::has_only_reserve && !key.starts_with(kOwnKeys));
    if (outage_ == Outage::fails_puts || is_full) {
      const Code code = is_full ? Code::no_space : Code::unavailable;
      co_return fail(Error(code, "cannot write").at(location_of(*this, "put", key)));
    }
    GODWIT_CO_CHECK(check_writable(key));
    if (key != ".godwit/group" && key != replica::kCutRecordKey) ++requests_.puts;
    co_return co_await inner().put(context, key, upload, options);
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(check_writable(key));
    co_return co_await inner().copy(context, key, source, options);
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    GODWIT_CO_CHECK(co_await answer(context));
    co_return co_await inner().remove(context, keys, options);
  }

 private:
  Result<void> check_writable(const std::string& key) const {
    const bool is_choosy = outage_ == Outage::denies_bad || outage_ == Outage::fails_bad;
    if (is_choosy && key.starts_with("bad")) {
      const Code code = outage_ == Outage::denies_bad ? Code::permission_denied : Code::unavailable;
      return fail(Error(code, "not this one")
                      .with(Outcome::not_applied)
                      .at(location_of(*this, "put", key)));
    }
    return {};
  }
  Result<void> check_readable(const std::string& key) const {
    if (outage_ != Outage::hides_bad || !key.starts_with("bad")) return {};
    return fail(Error(Code::permission_denied, "not this one").at(location_of(*this, "get", key)));
  }
  static Task<void> hang(const Context& context) {
    const MonoTime end =
        std::min(context.deadline(), context.world().mono_now() + kStalledRequestTimeout);
    (void)co_await context.world().sleep_until(end, context.cancel());
    co_return fail(Error(Code::timed_out, "no answer").with(Outcome::not_applied));
  }
  static std::unexpected<Error> slow_down() {
    return fail(Error(Code::throttled, "slow down").with(Outcome::not_applied));
  }
  Task<void> answer(const Context& context) {
    ++requests_.all;
    if (outage_ == Outage::throttles) {
      if (context.world().mono_now() < next_turn_) co_return slow_down();
      next_turn_ = context.world().mono_now() + 2s;
    }
    if (outage_ == Outage::hangs) co_return co_await hang(context);
    if (outage_ == Outage::is_busy) co_return co_await context.sleep(kBusyLatency);
    if (outage_ == Outage::is_slow || outage_ == Outage::is_saturated)
      co_return co_await context.sleep(200ms);
    if (outage_ != Outage::refuses) co_return Result<void>();
    co_return fail(Error(Code::unavailable, "refused").with(Outcome::not_applied));
  }
  const Outage& outage_;
  Requests& requests_;
  MonoTime next_head_{};
  MonoTime next_turn_{};
};

class PrimaryReplicaTest : public testing::Test {
 protected:
  PrimaryReplicaTest() {
    registry_.add(memory_scheme());
    options_.first = "sgp1";
    coordinator_ = run(LocalCoordinator::open(context_, "/coordinator")).value();
  }
  ~PrimaryReplicaTest() override {
    if (group_) (void)run(group_->close());
    (void)run(coordinator_->close());
  }
  virtual ReplicaStore store_of(const std::string& name) {
    static const Outage hidden = Outage::refuses;
    const Outage& outage = is_primary_hidden_ && name == options_.first ? hidden : outages_[name];
    return {name, name, std::make_unique<FailingStore>(bare(name), outage, requests_[name])};
  }
  /// Opens a store directly, bypassing the group.
  std::unique_ptr<Store> bare(const std::string& name) {
    return registry_.open(world_, {.scheme = "memory", .name = name}).value();
  }
  Result<std::unique_ptr<Group>> open_stores(const std::string& data_dir) {
    std::vector<ReplicaStore> stores;
    for (const std::string& name : names_) stores.push_back(store_of(name));
    GroupOptions all{.group = "g",
                     .data_dir = data_dir,
                     .topology = Topology::primary_replica,
                     .primary = primary_at_start(),
                     .configured_primary = options_.first,
                     .mode = mode_,
                     .on_insufficient_acks = on_insufficient_acks_,
                     .diverged_writes = diverged_writes_,
                     .policy = policy_,
                     .late_write_window = 1s,
                     .health_check_interval = check_interval_,
                     .health_check_timeout = 1s,
                     .keep_versions = keep_versions_,
                     .detection = detection_,
                     .roles = roles_,
                     .other_process_timeout = 4s,
                     .remembers_state = true};
    return run(Group::open(context_, engine_, std::move(all), std::move(stores)));
  }
  std::string primary_at_start() {
    const std::string group = "g";
    const GroupSnapshot known = run(coordinator_->read(context_, group)).value();
    return known.revision == 0 ? options_.first : known.state.primary;
  }
  void open(const std::string& data_dir = "/data") {
    auto opened = open_stores(data_dir);
    group_ =
        run(PrimaryReplica::open(context_, *coordinator_, options_, *std::move(opened))).value();
    wait(settling_);
  }
  void reopen() {
    ASSERT_TRUE(run(group_->close()));
    group_.reset();
    open();
  }

  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  void only_fails(const std::string& store) {
    for (auto& [name, outage] : outages_) outage = name == store ? Outage::refuses : Outage::none;
  }
  void wait(Duration duration) { (void)run(context_.sleep(duration)); }
  Task<Receipt> write(std::string key, std::string text, WriteParams how) {
    MemoryBody body(text);
    const transfer::Incoming incoming{.body = &body, .size = text.size()};
    const Context patient = context_.with_timeout(1min);
    co_return co_await group_->put(patient, key, incoming, how);
  }
  Result<Receipt> put(const std::string& key, const std::string& text,
                      const WriteParams& how = {}) {
    return run(write(key, text, how));
  }
  Result<Receipt> remove(const std::string& key) {
    const WriteParams as_usual;
    return run(group_->remove(context_, key, as_usual));
  }
  Task<std::string> read(std::string key, ReadOptions options) {
    auto got = co_await group_->get(context_, key, options);
    if (!got) co_return std::string(to_string(got.error().code()));
    co_return co_await read_all(*got->object.body, kMiB);
  }
  std::string get(const std::string& key, const ReadOptions& options = {}) {
    return run(read(key, options)).value();
  }
  /// Returns the keys of the first page, or the error code.
  std::string list() {
    const auto listing = group_->list({}, {});
    const auto page = run(listing->next(context_));
    if (!page) return std::string(to_string(page.error().code()));
    std::string keys;
    for (const ListEntry& each : *page) keys += each.key;
    return keys;
  }
  void scribble(const std::string& store, const std::string& key, const std::string& text,
                const Metadata& metadata = {}) {
    MemoryBody body(text);
    const Upload upload{.body = &body, .size = text.size()};
    const PutOptions options{.metadata = metadata};
    const auto there = bare(store);
    ASSERT_TRUE(run(there->put(context_, key, upload, options)));
  }
  /// Returns an object's metadata straight from a store, including the write ID that godwit added.
  Metadata metadata_at(const std::string& store, const std::string& key) {
    const auto there = bare(store);
    return run(there->head(context_, key)).value().metadata;
  }
  void erase(const std::string& store, const std::string& key) {
    const auto there = bare(store);
    ASSERT_TRUE(run(remove_one(context_, *there, key)));
  }
  /// Returns the body that a store holds, or "-" if the key is absent.
  std::string held(const std::string& store, const std::string& key) {
    const auto there = bare(store);
    const GetOptions whole;
    const auto got = run(there->get(context_, key, whole));
    return got ? run(read_all(*got->body, kMiB)).value() : "-";
  }
  /// Returns the bodies in all three stores, such as "1|1|-".
  std::string held(const std::string& key) {
    return held("sgp1", key) + "|" + held("nyc3", key) + "|" + held("fra1", key);
  }
  Group& stores() { return group_->stores(); }
  std::vector<ReviewItem> review(const ReviewQuery& query = {}) {
    return run(repair::review(context_, stores(), query)).value().items;
  }
  Result<void> resolve(const std::string& id, ReviewAction action) {
    return run(repair::resolve(context_, *group_, stores(), id, action));
  }
  void set_paused(const std::string& store, bool is_paused) {
    ASSERT_TRUE(run(is_paused ? stores().pause(store) : stores().resume(store)));
  }
  TargetStatus status(const std::string& target) {
    const GroupStatus all = group_->status();
    const auto found = std::ranges::find(all.targets, target, &TargetStatus::name);
    if (found == all.targets.end()) throw std::out_of_range(target + " is no target");
    return *found;
  }
  Result<MoveReport> move(const MoveOptions& options) {
    return run(group_->move_primary(context_, options));
  }
  static std::vector<std::string> keys_of(const MoveReport& report) {
    std::vector<std::string> keys;
    for (const WriteAtRisk& write : report.at_risk) keys.push_back(write.key);
    return keys;
  }
  bool has_happened(EventType type) {
    const std::vector<Event> events = group_->events().recent();
    return std::ranges::find(events, type, &Event::type) != events.end();
  }

  SimWorld world_{1};
  Context context_{world_};
  kv::SimEngine engine_{[this] { return world_.random(); }};
  StoreRegistry registry_;
  std::vector<std::string> names_ = kStores;  ///< the stores of the next open
  std::map<std::string, Outage> outages_;
  PrimaryReplicaOptions options_;
  std::map<std::string, TargetRole> roles_;
  bool is_primary_hidden_ = false;  ///< makes the primary unreachable from the next open on
  Duration settling_ = 3s;          ///< time to wait after each open
  Mode mode_ = Mode::async;
  OnInsufficientAcks on_insufficient_acks_ = OnInsufficientAcks::fail;
  DivergedWrites diverged_writes_ = DivergedWrites::review;
  ConflictPolicy policy_ = ConflictPolicy::last_write_wins;
  Duration check_interval_ = 1s;
  Duration keep_versions_{};
  Detection detection_;
  std::map<std::string, Requests> requests_;
  std::unique_ptr<LocalCoordinator> coordinator_;
  std::unique_ptr<PrimaryReplica> group_;
};

}  // namespace godwit::group
