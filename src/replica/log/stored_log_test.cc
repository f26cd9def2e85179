#include <fmt/core.h>
#include <gmock/gmock.h>

#include <list>

#include "replica/log/frame.h"
#include "replica/log/run.h"
#include "store/file/file_store.h"
#include "store/memory/memory_store.h"
#include "store/objects.h"
#include "support/process_store.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"

namespace godwit::log {
namespace {

using namespace std::chrono_literals;
using test::ProcessStore;
using testing::ElementsAre;
using Keys = std::set<std::string>;

/// A process whose catalog is a set of keys in memory.
class Process final : RowLoader {
 public:
  Process(World& world, Store& shared, Fencing fencing, TaskGroup& late)
      : store(world, shared, late), objects(store, fencing), context_(world) {}

  ProcessStore store;
  LogObjects objects;
  std::unique_ptr<Run> run;
  Keys keys;
  bool was_closed = false;

  Task<void> open() {
    GODWIT_CO_TRY(Run::Opened opened, co_await Run::open(context_, context_, objects, *this));
    run = std::move(opened.run);
    was_closed = opened.tail.is_closed();
    replay(opened.tail);
    co_return Result<void>();
  }

  Task<void> read() {
    LogReader reader(objects, *this);
    GODWIT_CO_TRY(const Tail tail, co_await reader.read(context_));
    replay(tail);
    co_return Result<void>();
  }

  Task<void> write(std::string key, Bytes inline_size = 0) {
    format::Entry entry;
    entry.add_rows()->set_key(key);
    const std::string bytes(inline_size, 'x');
    const std::array bodies{InlineBody{key, bytes}};
    GODWIT_CO_TRY(const Place place, run->add(std::move(entry), bodies));
    unapplied_.insert(place);
    GODWIT_CO_CHECK(co_await run->wait(context_, place));
    unapplied_.erase(unapplied_.find(place));
    changed_.insert(key);
    keys.insert(std::move(key));
    co_return Result<void>();
  }

  enum class Extent : std::uint8_t { full, delta };

  Task<void> checkpoint(Extent extent = Extent::full) {
    format::Manifest manifest;
    const Place replay_from = unapplied_.empty() ? run->durable().next() : *unapplied_.begin();
    *manifest.mutable_replay_from() = to_message(replay_from);
    const std::optional<format::Manifest> base = std::exchange(last_checkpoint_, {});
    Keys rest = std::exchange(changed_, {});
    if (extent == Extent::delta && base) {
      *manifest.mutable_layers() = base->layers();
    } else {
      rest = keys;
    }
    const BlockSource rows = [&]() -> Task<format::Block> {
      format::Block block;
      while (!rest.empty() && block.rows_size() < 50)
        block.add_rows()->mutable_row()->set_key(rest.extract(rest.begin()).value());
      co_return block;
    };
    GODWIT_CO_CHECK(co_await run->begin_checkpoint(context_, manifest));
    GODWIT_CO_CHECK(co_await write_layer(context_, objects, manifest, rows));
    GODWIT_CO_CHECK(co_await run->end_checkpoint(context_, manifest));
    last_checkpoint_ = manifest;
    GODWIT_CO_CHECK(co_await collect(context_, objects, manifest));
    co_return Result<void>();
  }

 private:
  Task<bool> begin(const format::Manifest& /*checkpoint*/) override {
    keys.clear();
    co_return true;
  }
  Task<void> add(format::Block block) override {
    for (const format::StoredRow& row : block.rows()) keys.insert(row.row().key());
    co_return Result<void>();
  }
  void replay(const Tail& tail) {
    for (const format::Segment& segment : tail.segments) {
      for (const format::Entry& entry : segment.entries()) keys.insert(entry.rows(0).key());
    }
  }

  Context context_;
  std::multiset<Place> unapplied_;
  Keys changed_;
  std::optional<format::Manifest> last_checkpoint_;
};

std::unique_ptr<Store> open_store(World& world, Fencing fencing) {
  if (fencing != Fencing::revocations) return make_memory_store(world, "store");
  return file::file_scheme().open(world, parse_store_url("file:///d", "/").value()).value();
}

/// A store with an empty log, and the processes that use it.
class Site {
 public:
  Site(Fencing fencing, std::uint64_t seed)
      : world(seed), store(open_store(world, fencing)), fencing_(fencing) {
    EXPECT_TRUE(finish(create_log(context, objects)));
  }
  Site(Site&&) = delete;
  ~Site() {
    for (Process& process : processes_) {
      process.store.conditions.is_dead = true;
      if (process.run) std::ignore = finish(process.run->close());
    }
    EXPECT_TRUE(world.run(tasks.join()));
  }

  template <class T>
  Result<T> finish(Task<T> task) {
    return test::run_task(world, std::move(task));
  }

  Process& add_process() { return processes_.emplace_back(world, *store, fencing_, tasks); }

  Process& open() {
    Process& process = add_process();
    finish(process.open()).value();
    return process;
  }

  /// Returns the keys that a new process with an empty disk finds.
  Result<Keys> read() {
    Process& process = add_process();
    GODWIT_CHECK(finish(process.read()));
    return process.keys;
  }

  std::vector<ListedObject> list(std::string_view folder) {
    return finish(objects.list(context, folder)).value();
  }

  void flip_a_bit(const std::string& key, std::string_view within = {}) {
    std::string bytes = finish(objects.read(context, key, kMaxSegmentSize)).value();
    bytes.at(bytes.find(within, kFrameHeaderSize)) ^= 1;
    finish(objects.write(context, key, bytes)).value();
  }

  SimWorld world;
  Context context{world};
  TaskGroup tasks{world.executor()};
  std::unique_ptr<Store> store;
  LogObjects objects{*store, Fencing::claims};

 private:
  const Fencing fencing_;
  std::list<Process> processes_;
};

class StoredLog : public testing::TestWithParam<Fencing> {
 protected:
  void write(Process& process, std::initializer_list<const char*> keys) {
    for (const char* const key : keys) site_.finish(process.write(key)).value();
  }

  /// Writes `count` entries concurrently, and returns the number of puts.
  std::size_t write_at_once(Process& process, std::size_t count, Bytes inline_size) {
    const std::size_t before = process.store.puts;
    std::vector<Result<void>> results(count);
    for (std::size_t i = 0; i < count; ++i)
      site_.tasks.spawn(store_result(process.write(std::to_string(i), inline_size), results[i]));
    EXPECT_TRUE(site_.world.run(site_.tasks.join()));
    EXPECT_TRUE(std::ranges::all_of(results, &Result<void>::has_value));
    return process.store.puts - before;
  }

  Site site_{GetParam(), 1};
};

constexpr std::array kFencingNames{"seals", "claims", "revocations"};
INSTANTIATE_TEST_SUITE_P(, StoredLog,
                         testing::Values(Fencing::seals, Fencing::claims, Fencing::revocations),
                         [](const auto& test) { return kFencingNames.at(test.index); });

TEST_P(StoredLog, a_new_process_continues_the_log_and_displaces_the_old_one) {
  Process& first = site_.open();
  write(first, {"a"});
  site_.open();  // leaves a run without a segment
  Process& third = site_.open();
  EXPECT_THAT(third.keys, ElementsAre("a"));

  const Error error = site_.finish(first.write("late")).error();
  EXPECT_EQ(error.code(), Code::precondition_failed);
  EXPECT_EQ(site_.finish(first.write("later")).error().outcome(), Outcome::not_applied);
  write(third, {"b"});
  EXPECT_THAT(site_.read().value(), ElementsAre("a", "b"));
}

TEST_P(StoredLog, a_process_that_has_opened_the_log_leaves_it_unclosed) {
  ASSERT_TRUE(site_.finish(site_.open().run->close()));
  site_.open();
  Process& third = site_.open();
  EXPECT_FALSE(third.was_closed);
}

TEST_P(StoredLog, a_run_survives_requests_that_time_out) {
  Process& process = site_.open();
  process.store.conditions.timeouts_per_mille = 100;
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(site_.finish(process.write(std::to_string(i))));
}

TEST_P(StoredLog, opens_without_a_wait_after_a_close) {
  Process& first = site_.open();
  write(first, {"a"});
  ASSERT_TRUE(site_.finish(first.run->close()));
  const MonoTime before = site_.world.mono_now();
  EXPECT_THAT(site_.open().keys, ElementsAre("a"));
  EXPECT_LT(site_.world.mono_now() - before, 1s);
}

TEST_P(StoredLog, a_close_writes_a_segment_that_still_lingers) {
  Process& process = site_.open();
  process.store.conditions.max_delay = 1ms;
  for (const char* const key : {"a", "b"}) {
    format::Entry entry;
    entry.add_rows()->set_key(key);
    ASSERT_TRUE(process.run->add(std::move(entry), {}));
  }
  ASSERT_TRUE(site_.finish(process.run->close()));
  EXPECT_THAT(site_.open().keys, ElementsAre("a", "b"));
}

TEST_P(StoredLog, concurrent_entries_share_a_segment_up_to_its_size) {
  Process& process = site_.open();
  EXPECT_EQ(write_at_once(process, 100, 0), 2);
  EXPECT_EQ(write_at_once(process, 100, 200 * kKiB), 6);
  EXPECT_EQ(site_.read().value().size(), 100);
  EXPECT_EQ(site_.finish(process.write("huge", kMaxSegmentContent)).error().code(),
            Code::limit_exceeded);
  write(process, {"small"});
}

TEST_P(StoredLog, keeps_a_fallback_and_survives_damage_to_any_object_of_them) {
  Process& process = site_.open();
  for (const char* const key : {"a", "b", "c"}) {
    write(process, {key});
    ASSERT_TRUE(site_.finish(process.checkpoint()));
  }
  write(process, {"d"});
  ASSERT_TRUE(site_.finish(process.checkpoint(Process::Extent::delta)));
  write(process, {"e"});

  const auto objects = site_.list(kCheckpointKeys);
  EXPECT_EQ(objects.size(), 5);  // two manifests, two full layers and a delta
  for (const ListedObject& object : objects) {
    site_.flip_a_bit(object.key);
    EXPECT_THAT(site_.read().value(), ElementsAre("a", "b", "c", "d", "e")) << object.key;
    site_.flip_a_bit(object.key);
  }
  for (const ListedObject& object : objects) site_.flip_a_bit(object.key);
  EXPECT_EQ(site_.read().error().code(), Code::corrupted);
}

TEST_P(StoredLog, reports_every_damaged_segment_and_every_missing_one_but_the_last) {
  write(site_.open(), {"a", "b"});
  write(site_.open(), {"c", "d"});
  std::vector<ListedObject> objects = site_.list(kSegmentKeys);
  std::erase_if(objects, [](const ListedObject& object) { return object.place.number == 0; });
  for (const auto& [key, place, modified] : objects) {
    const std::string bytes = site_.finish(site_.objects.read(site_.context, key, kMiB)).value();
    site_.flip_a_bit(key);
    EXPECT_EQ(site_.read().error().code(), Code::corrupted) << key;
    ASSERT_TRUE(site_.finish(remove_one(site_.context, *site_.store, key)));
    EXPECT_EQ(site_.read().has_value(), place == objects.back().place) << key;
    ASSERT_TRUE(site_.finish(site_.objects.write(site_.context, key, bytes)));
  }
}

TEST_P(StoredLog, a_process_that_has_slept_through_the_collection_of_its_run_acknowledges_nothing) {
  Process& sleeper = site_.open();
  write(sleeper, {"a"});
  Process& successor = site_.open();
  ASSERT_TRUE(site_.finish(site_.context.sleep(1h)));
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(site_.finish(successor.checkpoint()));
  ASSERT_EQ(site_.list(kSegmentKeys).front().place.run, successor.run->durable().run);

  EXPECT_FALSE(site_.finish(sleeper.checkpoint()));
  EXPECT_FALSE(site_.finish(sleeper.write("late")));
  EXPECT_THAT(site_.read().value(), ElementsAre("a"));
}

TEST_P(StoredLog, a_recent_seal_outlives_its_segments) {
  Process& first = site_.open();
  write(first, {"a"});
  Process& second = site_.open();
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(site_.finish(second.checkpoint()));
  EXPECT_FALSE(site_.finish(first.write("late")));
}

asio::awaitable<void> write_and_collect(Site& site, Process& writer) {
  std::ignore = co_await site.context.sleep(1s);
  for (const char* const key : {"b", "c", "d"}) {
    EXPECT_TRUE(co_await writer.write(key));
    EXPECT_TRUE(co_await writer.checkpoint());
  }
}

TEST_P(StoredLog, a_slow_opener_does_not_continue_from_a_collected_segment) {
  Process& writer = site_.open();
  write(writer, {"a"});
  Process& opener = site_.add_process();
  opener.store.conditions.put_delay = 3s;
  site_.tasks.spawn(write_and_collect(site_, writer));
  ASSERT_TRUE(site_.finish(opener.open()));
  EXPECT_THAT(opener.keys, ElementsAre("a", "b", "c", "d"));
}

/// The results of all clients.
struct History {
  Keys acknowledged;
  std::size_t writes = 0;
  std::size_t checkpoints = 0;
};

asio::awaitable<void> write_keys(Site& site, Process& process, History& history) {
  for (std::uint64_t left = site.world.random() % 20; left > 0; --left) {
    const std::string key = std::to_string(++history.writes);
    if (!co_await process.write(key)) co_return;
    history.acknowledged.insert(key);
    if (site.world.random() % 8 == 0) std::ignore = co_await site.context.sleep(2min);
  }
}

asio::awaitable<void> live(Site& site, Process& process, History& history) {
  const Keys earlier = history.acknowledged;
  if (auto opened = co_await process.open(); !opened) {
    EXPECT_NE(opened.error().code(), Code::corrupted) << opened.error().to_string();
    co_return;
  }
  EXPECT_TRUE(std::ranges::includes(process.keys, earlier));
  TaskGroup clients(site.world.executor());
  for (int i = 0; i < 2; ++i) clients.spawn(write_keys(site, process, history));
  for (std::uint64_t left = site.world.random() % 5; left > 0; --left) {
    const auto extent =
        site.world.random() % 3 == 0 ? Process::Extent::delta : Process::Extent::full;
    if (co_await process.checkpoint(extent)) ++history.checkpoints;
  }
  process.store.conditions.is_dead = site.world.random() % 4 == 0;
  co_await clients.join();
  std::ignore = co_await process.run->close();
}

asio::awaitable<void> start_processes(Site& site, History& history) {
  constexpr std::array<Duration, 5> kGaps{1ms, 100ms, 3s, 20s, 20min};
  for (int i = 0; i < 12; ++i) {
    Process& process = site.add_process();
    process.store.conditions = {.freezes_per_mille = 4, .timeouts_per_mille = 10};
    site.tasks.spawn(live(site, process, history));
    std::ignore = co_await site.context.sleep(kGaps[site.world.random() % kGaps.size()]);
  }
  co_await site.tasks.join();
}

TEST_P(StoredLog, overlapping_processes_that_freeze_and_die_lose_no_acknowledged_entry) {
  const char* const wanted = std::getenv("GODWIT_SEEDS");
  const int seeds = wanted != nullptr ? std::stoi(wanted) : 20;
  std::size_t acknowledged = 0;
  std::size_t checkpoints = 0;
  for (int seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    Site site(GetParam(), static_cast<std::uint64_t>(seed));
    History history;
    ASSERT_TRUE(site.world.run(start_processes(site, history)));
    EXPECT_TRUE(std::ranges::includes(site.read().value(), history.acknowledged));
    acknowledged += history.acknowledged.size();
    checkpoints += history.checkpoints;
  }
  EXPECT_GT(acknowledged, 20 * seeds);
  EXPECT_GT(checkpoints, 3 * seeds);
}

class AppendedLog : public testing::Test, protected Site {
 protected:
  AppendedLog() : Site(Fencing::revocations, 1) {}
};

TEST_F(AppendedLog, has_one_file_between_two_checkpoints_and_opens_without_a_wait) {
  Process& first = open();
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(finish(first.write(std::to_string(i))));
  EXPECT_EQ(list(kSegmentKeys).size(), 2);  // with the claim
  ASSERT_TRUE(finish(first.checkpoint()));
  ASSERT_TRUE(finish(first.write("last")));
  EXPECT_EQ(list(kSegmentKeys).size(), 3);
  const MonoTime before = world.mono_now();
  EXPECT_EQ(open().keys.size(), 51);
  EXPECT_LT(world.mono_now() - before, 1s);
}

TEST_F(AppendedLog, damage_within_a_file_is_not_the_end_of_the_log) {
  Process& process = open();
  for (const char* const key : {"first", "second", "third"})
    ASSERT_TRUE(finish(process.write(key)));
  flip_a_bit(list(kSegmentKeys).back().key, "second");
  EXPECT_EQ(read().error().code(), Code::corrupted);
}

TEST_F(AppendedLog, an_append_with_a_torn_body_has_not_happened) {
  Process& process = open();
  ASSERT_TRUE(finish(process.write("a")));
  ASSERT_TRUE(finish(process.write("b", 1000)));
  flip_a_bit(list(kSegmentKeys).back().key, "xxxxxxxx");
  EXPECT_THAT(open().keys, ElementsAre("a"));
}

TEST_F(AppendedLog, a_run_notices_at_its_next_append_that_its_file_is_gone) {
  Process& process = open();
  ASSERT_TRUE(finish(process.write("a")));
  ASSERT_TRUE(finish(remove_one(context, *store, list(kSegmentKeys).back().key)));
  ASSERT_TRUE(finish(process.write("b")));
  EXPECT_EQ(finish(process.run->is_intact(context)), false);
}

/// Each process ends at a random call, by a kill or a power loss. Some syncs fail.
TEST(AppendedLogAndPowerLoss, lose_no_entry_that_was_acknowledged_or_read) {
  for (std::uint64_t seed = 1; seed <= 100 && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    Site site(Fencing::revocations, seed);
    SimDisk& disk = site.world.disk();
    disk.faults("/d").sync_error = seed % 2 == 0 ? 0.05 : 0;
    Keys known;
    for (int life = 0, writes = 0; life < 8; ++life) {
      Process& process = site.add_process();
      disk.on_call([&, calls = site.world.random() % 300]() mutable {
        if (calls-- == 0) disk.crash(site.world.random() % 2 == 0 ? Crash::power : Crash::process);
      });
      const Result<void> opened = site.finish(process.open());
      ASSERT_TRUE(opened || opened.error().code() != Code::corrupted) << opened.error().to_string();
      if (opened) {
        EXPECT_TRUE(std::ranges::includes(process.keys, known));
        while (site.finish(process.write(std::to_string(++writes), 2000))) {
        }
        known = process.keys;
        process.store.conditions.is_dead = true;
        std::ignore = site.finish(process.run->close());
      }
      disk.restart();
    }
    disk.on_call(nullptr);
  }
}

TEST(Frame, has_the_documented_header) {
  format::Segment segment;
  *segment.mutable_place() = to_message({{1, 0x0807060504030201}, 2});
  segment.add_inline_bodies()->set_size(3);
  const std::string bytes = encode_segment(segment, "abc");
  using namespace std::string_view_literals;
  EXPECT_EQ(bytes.substr(0, 24), "GWLG\1\0\1\0\1\2\3\4\5\6\7\10\30\0\0\0\3\0\0\0"sv);
  EXPECT_TRUE(bytes.ends_with("abc"));
  EXPECT_TRUE(decode_segments(bytes, {{1, 0x0807060504030201}, 3})->empty());
}

}  // namespace
}  // namespace godwit::log
