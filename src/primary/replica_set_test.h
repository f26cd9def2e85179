#pragma once

#include <fmt/core.h>
#include <gmock/gmock.h>

#include "godwit/log.h"
#include "primary/local_set.h"
#include "replica/decide/history.h"
#include "store/objects.h"
#include "support/process_store.h"
#include "support/run_task.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"

namespace godwit::log::replica_set_test {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;
using Objects = std::map<std::string, std::string>;

inline constexpr Bytes kInlineSize = 20;
inline const std::string kLarge(kInlineSize, '.');

/// One process, and the stores "a", "b" and "c".
class Group : public testing::Test {
 protected:
  ~Group() override {
    if (set) kill();
    EXPECT_TRUE(world.run(tasks.join()));
  }

  template <class T>
  Result<T> finish(Task<T> task) {
    return test::run_task(world, std::move(task));
  }
  void sleep(Duration time) { finish(context.sleep(time)).value(); }

  Store& store(const std::string& name) {
    if (!stores_.contains(name)) stores_[name] = make_memory_store(world, name);
    return *stores_[name];
  }
  test::ProcessStore& view(const std::string& name) { return *views_.at(name); }
  void set_away(const std::string& name, bool is_away) { view(name).conditions.is_dead = is_away; }

  ReplicaSet::Setup connect(const std::string& name) {
    views_[name] = &all_views_.emplace_back(world, store(name), tasks);
    databases_.push_back(engine_.open(fmt::format("{}{}", name, disk), {}).value());
    const ReplicaOptions replica{.group = "g",
                                 .store = name,
                                 .installer = {.submits_changes = policy.on_conflict.has_value()},
                                 .max_inline_size = kInlineSize,
                                 .reserve_size = 10};
    return {view(name), *databases_.back(), {replica}};
  }

  void start(std::initializer_list<const char*> names, const std::string& away = "") {
    std::vector<ReplicaSet::Setup> setups;
    for (const char* const name : names) {
      setups.push_back(connect(name));
      set_away(name, name == away);
    }
    set = std::make_unique<LocalSet>(world, setups, ReplicaSetOptions{policy, failover}, failures_);
    finish(set->start(context)).value();
  }

  void kill() {
    for (const auto& [name, each] : views_) set_away(name, true);
    EXPECT_TRUE(world.run(set->close(context.with_timeout({}))));
    set.reset();
    databases_.clear();
  }

  Task<void> put(std::string key, std::string content, bool is_streamed = false,
                 std::optional<Mode> mode = {}) {
    GODWIT_CO_TRY(const auto leader, co_await set->leader(context));
    ViewBody stream(as_bytes(content));
    transfer::PrefetchedBody bytes{.begun = content, .is_whole = true};
    if (is_streamed) bytes = {.rest = {.body = &stream, .size = content.size(), .s3_etag = true}};
    const Metadata none;
    std::vector<StagedBody> bodies;
    GODWIT_CO_TRY(StagedBody staged,
                  co_await leader->stage(context, key, none, bytes, mode.value_or(policy.mode)));
    format::Row row;
    *row.mutable_body() = staged.body;
    bodies.push_back(std::move(staged));
    const auto decision = [&](Draft& draft) -> Result<void> {
      GODWIT_TRY(KeyHistory history, KeyHistory::load(draft, key));
      GODWIT_CHECK(history.put(row));
      return {};
    };
    GODWIT_CO_CHECK(co_await leader->write(context, decision, bodies, mode.value_or(policy.mode)));
    co_return Result<void>();
  }

  Task<void> remove(std::string key) {
    GODWIT_CO_TRY(const auto leader, co_await set->leader(context));
    const auto decision = [&key](Draft& draft) -> Result<void> {
      GODWIT_TRY(KeyHistory history, KeyHistory::load(draft, key));
      GODWIT_CHECK(history.remove());
      return {};
    };
    std::vector<StagedBody> none;
    GODWIT_CO_CHECK(co_await leader->write(context, decision, none, policy.mode));
    co_return Result<void>();
  }

  void erase_all(const std::string& name, std::string_view prefix) {
    for (const auto& [key, content] : objects(name, prefix))
      finish(remove_one(context, store(name), key)).value();
  }

  Result<std::string> read(RowKey key) {
    GODWIT_TRY(
        const auto object,
        finish(set->replica().get(context, [&key](const Rows& rows) { return rows.find(key); })));
    return finish(read_all(*object.content.body, kGiB));
  }

  /// Returns the contents of the review items, by key.
  Objects review() {
    Objects items;
    const auto rows =
        finish(set->replica().catalog().scan(context, "", {format::REVIEW, ""}, 1000));
    for (const format::Row& row : rows.value())
      items[row.key()] = read(RowKey::of(row)).value_or("lost");
    return items;
  }

  /// Returns the objects of a store, as another program sees them.
  Objects objects(const std::string& name, std::string_view prefix = "k") {
    Objects found;
    const auto listing = store(name).list({.prefix = std::string(prefix)});
    for (const auto page = finish(listing->next(context)).value(); const ListEntry& entry : page) {
      const GetResult object = finish(store(name).get(context, entry.key, {})).value();
      found[entry.key] = finish(read_all(*object.body, kGiB)).value();
    }
    return found;
  }

  void plant(const std::string& name, const std::string& key, const std::string& content) {
    ViewBody bytes(as_bytes(content));
    finish(store(name).put(context, key, {&bytes, content.size()}, {})).value();
  }

  const Feed& feed_of(const std::string& name) {
    return *std::ranges::find(set->current_leader()->feeds(), name,
                              [](const Feed& feed) { return feed.target().name(); });
  }

  SimWorld world{1};
  Context context{world};
  TaskGroup tasks{world.executor()};
  Policy policy{.mode = Mode::semi_sync};
  int disk = 0;  ///< A new number gives the next process empty catalogs.
  FailoverConfig failover;
  std::unique_ptr<LocalSet> set;

 private:
  std::map<std::string, std::unique_ptr<Store>> stores_;
  std::list<test::ProcessStore> all_views_;
  std::map<std::string, test::ProcessStore*> views_;
  kv::SimEngine engine_{[this] { return world.random(); }};
  std::vector<std::unique_ptr<kv::Database>> databases_;
  FailureLog failures_{world, null_log()};
};

}  // namespace godwit::log::replica_set_test
