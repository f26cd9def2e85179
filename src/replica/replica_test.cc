#include "replica/replica.h"

#include <fmt/core.h>
#include <gmock/gmock.h>

#include <list>

#include "godwit/log.h"
#include "replica/decide/attributes.h"
#include "store/objects.h"
#include "support/process_store.h"
#include "support/run_task.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"

namespace godwit::log::replica_test {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;

/// The contents of a key: the current one, or "" for none, and then the older versions in order.
using Versions = std::vector<std::string>;
using Objects = std::map<std::string, std::string>;

constexpr Bytes kInlineSize = 20;
const std::string kLarge(kInlineSize, '.');

enum class Verb : std::uint8_t { put, put_version, erase, erase_with_version, promote };

/// Returns the state after a write. This is the reference model.
Versions after(Versions versions, Verb verb, const std::string& content) {
  const bool keeps = verb == Verb::put_version || verb == Verb::erase_with_version;
  if (keeps && !versions[0].empty()) versions.push_back(versions[0]);
  versions[0] = verb <= Verb::put_version ? content : "";
  if (verb == Verb::promote && versions.size() > 1) {
    versions[0] = versions.back();
    versions.pop_back();
  }
  return versions;
}

/// A process with a replica. Decides its entries as a group of one store would.
struct Node {
  Node(World& world, Store& shared, TaskGroup& late) : store(world, shared, late), context(world) {}

  Task<std::vector<format::Row>> older_rows(const std::string& key) {
    const std::string prefix = key + '\0';
    const RowKey first{format::VERSION, ""};
    co_return co_await replica->catalog().scan(context, prefix, first, 1000);
  }

  Task<void> write(std::string key, Verb verb, std::string content = {}) {
    std::vector<StagedBody> bodies;
    format::Row current;
    if (verb <= Verb::put_version) {
      const Metadata metadata{.user = {{"size", std::to_string(content.size())}}};
      *current.mutable_attributes() = attributes_of(metadata);
      transfer::PrefetchedBody bytes{.begun = content, .is_whole = true};
      const Destination to{key, metadata, replica->new_id(key)};
      GODWIT_CO_TRY(StagedBody staged, co_await replica->stage(context, to, bytes));
      *current.mutable_body() = staged.body;
      bodies.push_back(std::move(staged));
    }
    format::Entry entry;
    GODWIT_CO_TRY(auto replaced, co_await replica->catalog().find(context, {.key = key}));
    GODWIT_CO_TRY(const std::vector<format::Row> older, co_await older_rows(key));
    if (replaced && (verb == Verb::put_version || verb == Verb::erase_with_version)) {
      replaced->set_table(format::VERSION);
      replaced->set_subkey(fmt::format("{:04}", older.size()));
      *entry.add_rows() = *replaced;
    } else if (verb == Verb::promote && !older.empty()) {
      format::Row& tombstone = *entry.add_rows() = current = older.back();
      tombstone.clear_body();
      tombstone.set_is_tombstone(true);
      current.clear_subkey();
    }
    current.set_table(format::OBJECT);
    current.set_key(key);
    current.set_is_tombstone(!current.has_body());
    *entry.add_rows() = current;
    const auto decision = [&entry](Draft& draft) -> Result<void> {
      for (const format::Row& row : entry.rows()) draft.put(row);
      return {};
    };
    co_return co_await replica->write(context, decision, std::move(bodies));
  }

  Task<std::string> read(RowKey key, std::optional<ByteRange> range = {}) {
    const RowFinder find = [&key](const Rows& rows) { return rows.find(key); };
    auto object = co_await replica->get(context, find, range);
    if (!object && object.error().code() == Code::not_found) co_return "";
    if (!object) co_return fail(std::move(object).error());
    co_return co_await read_all(*object->content.body, kMiB);
  }

  Task<Versions> versions(std::string key) {
    Versions found;
    GODWIT_CO_TRY(found.emplace_back(), co_await read({.key = key}));
    GODWIT_CO_TRY(const std::vector<format::Row> older, co_await older_rows(key));
    for (const format::Row& row : older) {
      GODWIT_CO_TRY(found.emplace_back(), co_await read({format::VERSION, key, row.subkey()}));
    }
    co_return found;
  }

  test::ProcessStore store;
  Context context;
  std::unique_ptr<kv::Database> database;
  std::unique_ptr<Replica> replica;
};

/// An empty store, and the machine that serves it.
class Machine {
 public:
  explicit Machine(std::uint64_t seed = 1) : world(seed) {}
  Machine(Machine&&) = delete;
  ~Machine() {
    for (Node& node : nodes_) std::ignore = finish(kill(node));
    EXPECT_TRUE(world.run(late_.join()));
  }

  template <class T>
  Result<T> finish(Task<T> task) {
    return test::run_task(world, std::move(task));
  }

  Node& add_node() { return nodes_.emplace_back(world, *store, late_); }

  Node& last_node() { return nodes_.back(); }

  Task<void> start(Node& node) {
    GODWIT_CO_TRY(node.database, engine.open(std::to_string(disk), {}));
    auto replica = co_await Replica::open(context, {node.store, *node.database, failures}, options);
    if (!replica) node.database.reset();
    GODWIT_CO_TRY(node.replica, std::move(replica));
    GODWIT_CO_CHECK(co_await node.replica->lead_alone(context));
    if (!awaits_adoption) co_return Result<void>();
    std::ignore = co_await node.replica->importer().wait_until_adopted(context.with_timeout(1min));
    co_return Result<void>();
  }

  Node& start() {
    Node& node = add_node();
    finish(start(node)).value();
    return node;
  }

  static Task<void> close(Node& node, Duration timeout = 1h) {
    Result<void> closed;
    if (node.replica) closed = co_await node.replica->close(node.context.with_timeout(timeout));
    node.replica.reset();
    node.database.reset();
    co_return closed;
  }

  static Task<void> kill(Node& node) {
    node.store.conditions.is_dead = true;
    return close(node, {});
  }

  /// Returns the store's objects below `prefix`, as another program sees them.
  Objects objects(std::string_view prefix = "k") {
    Objects found;
    const auto listing = store->list({.prefix = std::string(prefix)});
    for (const auto page = finish(listing->next(context)).value(); const ListEntry& entry : page) {
      const GetResult object = finish(store->get(context, entry.key, {})).value();
      found[entry.key] = finish(read_all(*object.body, kMiB)).value();
    }
    return found;
  }

  void overwrite(const std::string& key, const std::string& content,
                 const Metadata& metadata = {}) {
    ViewBody bytes(as_bytes(content));
    finish(store->put(context, key, {&bytes, content.size()}, {.metadata = metadata})).value();
  }

  SimWorld world;
  Context context{world};
  std::unique_ptr<Store> store = make_memory_store(world, "store");
  kv::SimEngine engine{[this] { return world.random(); }};
  bool awaits_adoption = true;
  int disk = 0;  ///< A new number gives the next process an empty catalog.
  FailureLog failures{world, null_log()};
  ReplicaOptions options{.group = "g",
                         .store = "s",
                         .max_inline_size = kInlineSize,
                         .segments_per_checkpoint = 5,
                         .reserve_size = 10};

 private:
  TaskGroup late_{world.executor()};
  std::list<Node> nodes_;
};

class ReplicaTest : public testing::Test, protected Machine {
 protected:
  void write(Node& node, const std::string& key, Verb verb, const std::string& content = {}) {
    finish(node.write(key, verb, content)).value();
    finish(node.replica->installer().wait_until_installed(context, key)).value();
  }
};

TEST_F(ReplicaTest, a_new_key_costs_two_writes_whatever_its_size) {
  Node& node = start();
  for (const std::string& content : {std::string("small"), kLarge + "large"}) {
    const std::size_t before = node.store.puts;
    write(node, "k" + content, Verb::put, content);
    EXPECT_EQ(node.store.puts - before, 2);
    EXPECT_EQ(objects().at("k" + content), content);
    EXPECT_EQ(finish(node.read({.key = "k" + content}, ByteRange{1, 3})), content.substr(1, 3));
  }
  EXPECT_EQ(finish(store->head(context, "ksmall"))->metadata.user.at("size"), "5");
}

TEST_F(ReplicaTest, quick_overwrites_share_an_install) {
  options.segments_per_checkpoint = 100;
  Node& node = start();
  const std::size_t before = node.store.puts;
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(finish(node.write("k", Verb::put, std::to_string(i))));
  ASSERT_TRUE(finish(node.replica->installer().wait_until_idle(context)));
  EXPECT_LT(node.store.puts - before, 50 + 10);
  EXPECT_THAT(objects(), ElementsAre(Pair("k", "49")));
}

TEST_F(ReplicaTest, a_new_process_needs_no_request_per_object) {
  options.segments_per_checkpoint = 1;
  Node& first = start();
  for (int i = 0; i < 300; ++i) write(first, fmt::format("k{:03}", i), Verb::put, "content");
  ASSERT_TRUE(finish(close(first)));
  ++disk;
  const MonoTime before = world.mono_now();
  Node& second = start();
  EXPECT_LT(world.mono_now() - before, 300ms);  // A request takes 10 ms on average.
  EXPECT_EQ(finish(second.replica->catalog().scan(context, "k", {}, 1000))->size(), 300);
}

TEST_F(ReplicaTest, a_refused_name_counts_as_installed_and_is_tried_again) {
  Node& node = start();
  node.store.conditions.refused_key = "k";
  write(node, "k", Verb::put, "small");
  ASSERT_TRUE(finish(node.replica->installer().wait_until_idle(context)));
  EXPECT_EQ(node.replica->installer().refusals().size(), 1);
  EXPECT_THAT(objects(kSpareKeys), ElementsAre(Pair(testing::_, "small")));
  EXPECT_EQ(finish(node.read({.key = "k"})), "small");

  node.store.conditions.refused_key.clear();
  ASSERT_TRUE(finish(context.sleep(11min)));
  EXPECT_THAT(objects(), ElementsAre(Pair("k", "small")));
  EXPECT_THAT(objects(kSpareKeys), IsEmpty());
}

TEST_F(ReplicaTest, the_object_of_another_program_is_archived_before_its_name_is_used) {
  options.installer.has_other_writers = true;
  Node& first = start();
  overwrite("k", "theirs");
  write(first, "k", Verb::put, "ours");
  ASSERT_TRUE(finish(close(first)));
  EXPECT_THAT(objects(), ElementsAre(Pair("k", "ours")));
  ++disk;
  Node& second = start();
  const auto items = finish(second.replica->catalog().scan(context, "", {format::REVIEW, ""}, 9));
  ASSERT_EQ(items->size(), 1);
  EXPECT_EQ(finish(second.read({format::REVIEW, "k", items->front().subkey()})), "theirs");
}

TEST_F(ReplicaTest, a_changed_object_is_imported_although_it_keeps_its_id) {
  Node& node = start();
  write(node, "k", Verb::put, kLarge + "a");
  overwrite("k", kLarge + "b", finish(store->head(context, "k"))->metadata);
  EXPECT_EQ(finish(node.read({.key = "k"})), kLarge + "b");
}

TEST_F(ReplicaTest, an_edit_of_a_file_is_imported_although_the_catalog_is_lost) {
  options.installer.has_other_writers = true;
  options.segments_per_checkpoint = 100;
  Node& first = start();
  write(first, "k", Verb::put, kLarge + "a");
  ASSERT_TRUE(finish(close(first)));
  overwrite("k", kLarge + "b", finish(store->head(context, "k"))->metadata);
  ++disk;
  Node& second = add_node();
  second.store.claims.no_late_writes = true;
  finish(start(second)).value();
  ASSERT_TRUE(finish(context.sleep(5s)));
  EXPECT_EQ(finish(second.read({.key = "k"})), kLarge + "b");
}

TEST_F(ReplicaTest, a_part_of_an_upload_does_not_displace_an_unknown_object) {
  std::ignore = finish(kill(start()));
  overwrite("k", "theirs");
  Node& node = start();
  ASSERT_TRUE(finish(node.replica->write(context, [](Draft& draft) -> Result<void> {
    format::Row part;
    part.set_table(format::PART);
    part.set_key(".godwit/parts/1");
    part.set_owner("k");
    part.mutable_body()->set_id("id");
    draft.put(std::move(part));
    return {};
  })));
  ASSERT_TRUE(finish(context.sleep(5min)));
  EXPECT_THAT(objects(), ElementsAre(Pair("k", "theirs")));
}

TEST_F(ReplicaTest, an_install_that_does_not_fit_keeps_no_replaced_spare) {
  Node& node = start();
  write(node, "k", Verb::put, "first");
  node.store.conditions.full_key = "k";
  for (const char* const version : {"second", "third"})
    ASSERT_TRUE(finish(node.write("k", Verb::put, kLarge + version)));
  ASSERT_TRUE(finish(context.sleep(5min)));
  EXPECT_THAT(objects(kSpareKeys), ElementsAre(Pair(testing::_, kLarge + "third")));
}

TEST_F(ReplicaTest, a_process_that_closes_before_its_late_requests_end_leaves_a_scan) {
  Node& first = start();
  first.replica->installer().record_failure(Error(Code::timed_out, "lost").with(Outcome::unknown));
  ASSERT_TRUE(finish(close(first)));
  ASSERT_TRUE(finish(context.sleep(1h)));
  ++disk;
  EXPECT_TRUE(start().replica->is_scan_due());
}

TEST_F(ReplicaTest, a_start_knows_the_keys_whose_writes_may_not_have_committed) {
  options.segments_per_checkpoint = 100;
  Node& first = start();
  write(first, "k1", Verb::put, "committed");
  first.replica->journal().commit(0);
  first.context = context.with_timeout(1s);
  ASSERT_FALSE(finish(first.write("k2", Verb::put, "in flight")));
  std::ignore = finish(kill(first));
  for (int restart = 0; restart < 2; ++restart) {
    Node& next = add_node();
    next.database = engine.open(std::to_string(disk), {}).value();
    const Replica::Resources resources{next.store, *next.database, failures};
    next.replica = finish(Replica::open(context, resources, options)).value();
    EXPECT_THAT(next.replica->journal().unconfirmed(), ElementsAre("k2"));
    std::ignore = finish(kill(next));
  }
}

TEST_F(ReplicaTest, short_processes_renew_an_old_log) {
  ASSERT_TRUE(finish(close(start())));
  const Objects old = objects(kCheckpointKeys);
  ASSERT_TRUE(finish(context.sleep(std::chrono::days(8))));
  ASSERT_TRUE(finish(close(start())));
  for (const auto& [name, bytes] : objects(kCheckpointKeys)) EXPECT_FALSE(old.contains(name));
}

TEST_F(ReplicaTest, a_lost_body_is_an_error) {
  Node& node = start();
  write(node, "k", Verb::put, kLarge);
  ASSERT_TRUE(finish(remove_one(context, *store, "k")));
  EXPECT_EQ(finish(node.read({.key = "k"})).error().code(), Code::corrupted);
}

TEST_F(ReplicaTest, a_displaced_process_changes_no_object) {
  Node& first = start();
  write(first, "k", Verb::put, "first");
  ++disk;
  write(start(), "k", Verb::put, "second");
  ASSERT_TRUE(finish(context.sleep(kHandoverTime)));
  EXPECT_FALSE(finish(first.write("k2", Verb::put, kLarge + "stale")));
  EXPECT_FALSE(finish(first.write("k", Verb::erase)));
  EXPECT_FALSE(finish(close(first)));
  EXPECT_THAT(objects(), ElementsAre(Pair("k", "second")));
}

TEST_F(ReplicaTest, a_displaced_process_cancels_a_slow_upload_to_a_name) {
  Node& first = add_node();
  first.store.claims.put_if_absent = false;
  finish(start(first)).value();
  first.store.conditions.put_delay = 5min;
  TaskGroup slow(world.executor());
  Result<void> stale;
  slow.spawn(store_result(first.write("k", Verb::put, kLarge + "stale"), stale));
  ++disk;
  write(start(), "k", Verb::put, "second");
  ASSERT_TRUE(world.run(slow.join()));
  EXPECT_FALSE(stale);
  EXPECT_THAT(objects(), ElementsAre(Pair("k", "second")));
}

TEST_F(ReplicaTest, a_large_write_succeeds_although_an_unknown_object_has_its_name) {
  Node& node = start();
  overwrite("k", "orphan");
  write(node, "k", Verb::put, kLarge + "ours");
  EXPECT_THAT(objects(), ElementsAre(Pair("k", kLarge + "ours")));
}

asio::awaitable<void> overwrite_often(Node& node) {
  for (int i = 0; i < 200; ++i) EXPECT_TRUE(co_await node.write("k", Verb::put, std::to_string(i)));
}

TEST_F(ReplicaTest, a_key_that_keeps_changing_is_installed_and_leaves_nothing_behind) {
  Node& node = start();
  node.store.conditions.put_delay = 50ms;
  TaskGroup clients(world.executor());
  for (int i = 0; i < 4; ++i) clients.spawn(overwrite_often(node));
  ASSERT_TRUE(finish(context.sleep(5s)));
  EXPECT_TRUE(
      finish(node.replica->installer().wait_until_installed(context.with_timeout(1s), "k")));
  EXPECT_LT(finish(node.replica->catalog().pending(context))->size(), 50);
  ASSERT_TRUE(world.run(clients.join()));
}

TEST_F(ReplicaTest, a_log_that_is_behind_its_catalog_is_written_anew) {
  Node& first = start();
  write(first, "k", Verb::put, "a");
  std::ignore = finish(kill(first));
  ASSERT_TRUE(finish(remove_one(context, *store, objects(kSegmentKeys).rbegin()->first)));
  ASSERT_TRUE(finish(close(start())));
  ++disk;
  EXPECT_EQ(finish(start().read({.key = "k"})), "a");
}

TEST_F(ReplicaTest, a_deleted_log_is_written_anew_from_the_catalog_and_else_fails_closed) {
  const auto delete_log = [this] {
    for (const std::string_view folder : {kSegmentKeys, kCheckpointKeys}) {
      for (const auto& [name, content] : objects(folder))
        finish(remove_one(context, *store, name)).value();
    }
  };
  Node& first = start();
  write(first, "k", Verb::put, "a");
  write(first, "k", Verb::put_version, "b");
  delete_log();
  ASSERT_TRUE(finish(first.replica->check_store(context, 5s)));
  EXPECT_TRUE(first.replica->is_scan_due());
  ASSERT_TRUE(finish(close(first)));
  for (const int next_disk : {1, 1, 2}) {
    if (std::exchange(disk, next_disk) == next_disk) delete_log();
    Node& node = start();
    EXPECT_EQ(finish(node.versions("k")), (Versions{"b", "a"}));
    ASSERT_TRUE(finish(close(node)));
  }
  delete_log();
  ++disk;
  EXPECT_EQ(finish(start(add_node())).error().code(), Code::corrupted);
}

TEST_F(ReplicaTest, a_stale_catalog_never_replaces_a_damaged_log) {
  ASSERT_TRUE(finish(close(start())));
  disk = 1;
  Node& other = start();
  for (const char* const content : {"a", "b"}) write(other, "k", Verb::put, content);
  ASSERT_TRUE(finish(close(other)));
  for (const auto& [name, content] : objects(kCheckpointKeys)) overwrite(name, "damaged");
  disk = 0;
  EXPECT_EQ(finish(start(add_node())).error().code(), Code::corrupted);
}

TEST_F(ReplicaTest, adoption_imports_every_object_and_undoes_no_delete) {
  awaits_adoption = false;
  for (int i = 0; i < 2500; ++i) overwrite(fmt::format("k{:04}", i), "theirs");
  Node& node = start();
  Importer& importer = node.replica->importer();
  ASSERT_TRUE(importer.is_adopting());
  ASSERT_TRUE(finish(importer.adopt_early(context, "k1999")));
  ASSERT_TRUE(finish(node.write("k1999", Verb::erase)));
  ASSERT_TRUE(finish(importer.wait_until_adopted(context)));
  EXPECT_EQ(finish(node.replica->catalog().usage(context, ""))->objects, 2499);
  EXPECT_EQ(finish(node.read({.key = "k2499"})), "theirs");
  EXPECT_EQ(finish(node.read({.key = "k1999"})), "");
}

/// A store with many rows, whose full layers are large and therefore rare.
class ManyRows : public ReplicaTest {
 protected:
  ManyRows() {
    for (int i = 0; i < 5000; ++i) overwrite(key(i), "theirs");
    options.segments_per_checkpoint = 1;
  }

  static std::string key(int number) { return fmt::format("k{:04}", number); }

  void overwrite_in_one_process(int first, int end) {
    Node& node = start();
    for (int i = first; i < end; ++i) write(node, key(i), Verb::put, "ours");
    finish(close(node)).value();
    ++disk;
  }

  /// Returns the number of keys that a process with an empty disk finds overwritten.
  int count_overwritten() {
    Node& node = start();
    int count = 0;
    while (finish(node.read({.key = key(count)})) == "ours") ++count;
    EXPECT_EQ(finish(node.read({.key = key(count)})), "theirs");
    return count;
  }

  format::Manifest newest_checkpoint() {
    LogObjects log(*store, Fencing::seals);
    const std::vector<Place> checkpoints = finish(list_checkpoints(context, log)).value();
    EXPECT_EQ(checkpoints.size(), 2);
    return finish(read_manifest(context, log, checkpoints.front())).value();
  }
};

TEST_F(ManyRows, deltas_merge_and_let_the_segments_go) {
  overwrite_in_one_process(0, 100);
  EXPECT_LE(objects(kCheckpointKeys).size(), 12);
  EXPECT_LE(objects(kSegmentKeys).size(), 20);
  EXPECT_EQ(count_overwritten(), 100);
}

TEST_F(ManyRows, any_object_of_a_checkpoint_may_be_damaged) {
  overwrite_in_one_process(0, 100);
  overwrite_in_one_process(100, 110);
  const Objects log = objects(".godwit/");
  for (const auto& [damaged, bytes] : objects(kCheckpointKeys)) {
    overwrite(damaged, "damaged");
    EXPECT_EQ(count_overwritten(), 110) << damaged;
    std::ignore = finish(kill(last_node()));
    ++disk;
    for (const auto& [name, content] : objects(".godwit/"))
      finish(remove_one(context, *store, name)).value();
    for (const auto& [name, content] : log) overwrite(name, content);
  }
}

TEST_F(ManyRows, writes_during_a_full_layer_survive_although_their_segments_go) {
  Node& node = start();
  world.disk().faults("/").longest_delay = 20ms;  // Reading a block takes time.
  const auto interruptions = [this] {
    return std::map(world.marks())["deltas interrupt a full layer"];
  };
  const auto before = interruptions();
  int written = 0;
  while (interruptions() == before && written < 4000)
    write(node, key(written++), Verb::put, "ours");
  EXPECT_GT(interruptions(), before);
  for (const int end = written + 5; written < end;) write(node, key(written++), Verb::put, "ours");
  std::ignore = finish(kill(node));
  ++disk;
  EXPECT_EQ(count_overwritten(), written);
}

TEST_F(ManyRows, a_damaged_checkpoint_is_replaced_at_once) {
  overwrite_in_one_process(0, 10);
  const std::string part = part_key(from_message(newest_checkpoint().layers(0).place()), 0);
  overwrite(part, "damaged");
  start();
  ASSERT_TRUE(finish(context.sleep(1min)));
  EXPECT_FALSE(objects(kCheckpointKeys).contains(part));
}

TEST_F(ManyRows, a_short_job_writes_no_full_layer) {
  overwrite_in_one_process(0, 10);
  const Place full = from_message(newest_checkpoint().layers(0).place());
  overwrite_in_one_process(10, 20);
  EXPECT_EQ(from_message(newest_checkpoint().layers(0).place()), full);
  EXPECT_EQ(count_overwritten(), 20);
}

class SlowInstalls : public ReplicaTest {
 protected:
  /// Returns a process that has acknowledged `count` inline bodies, and installed none.
  Node& start_with_backlog(int count, Bytes size) {
    options.max_inline_size = size;
    Node& node = start();
    node.store.conditions = {.put_delay = 1h, .slow_prefix = "k"};
    const std::string content(size, 'x');
    TaskGroup clients(world.executor());
    std::array<Result<void>, 10> results;
    for (int key = 0; key < count;) {
      for (Result<void>& result : results)
        clients.spawn(
            store_result(node.write(fmt::format("k{:04}", key++), Verb::put, content), result));
      EXPECT_TRUE(world.run(clients.join()));
      EXPECT_TRUE(std::ranges::all_of(results, &Result<void>::has_value));
    }
    return node;
  }
};

TEST_F(SlowInstalls, do_not_lengthen_the_replay_and_read_each_segment_once) {
  Node& first = start_with_backlog(500, 10);
  ASSERT_TRUE(finish(context.sleep(5s)));  // The last checkpoint ends.
  ASSERT_FALSE(finish(kill(first)));
  const std::size_t segments = objects(kSegmentKeys).size();
  options.installer.max_concurrent_keys = 8;
  ++disk;
  Node& second = start();
  EXPECT_LT(second.store.gets, segments / 2);
  ASSERT_TRUE(finish(second.replica->installer().wait_for_backlog(context, 0)));
  EXPECT_EQ(objects().size(), 500);
  EXPECT_LT(second.store.gets, segments * 3 / 2);
}

TEST_F(SlowInstalls, keep_no_checkpoint_from_following_16_mib) {
  options.segments_per_checkpoint = 1'000'000;
  start_with_backlog(270, 64 * kKiB);
  ASSERT_TRUE(finish(context.sleep(1s)));
  EXPECT_EQ(objects(kCheckpointKeys).size(), 3);  // the first manifest, and another with one part
}

TEST_F(ReplicaTest, a_quiet_log_forgets_deleted_data_within_a_day) {
  options.segments_per_checkpoint = 100;
  Node& node = start();
  write(node, "k", Verb::put, "secret");
  write(node, "k", Verb::erase);
  const auto has_secret = testing::Contains(Pair(testing::_, testing::HasSubstr("secret")));
  EXPECT_THAT(objects(kSegmentKeys), has_secret);
  ASSERT_TRUE(finish(context.sleep(25h)));
  EXPECT_THAT(objects(kSegmentKeys), testing::Not(has_secret));
}

TEST_F(ReplicaTest, a_displaced_process_stops_reading_at_its_next_check) {
  Node& first = start();
  write(first, "k", Verb::put, "old");
  ++disk;
  write(start(), "k", Verb::put, "new");
  ASSERT_TRUE(finish(context.sleep(kInstallCheckLifetime)));
  EXPECT_FALSE(finish(first.replica->check_store(context, 1min)));
  EXPECT_EQ(finish(first.read({.key = "k"})).error().code(), Code::unavailable);
}

TEST_F(ReplicaTest, a_stream_to_a_name_of_another_program_goes_to_a_spare) {
  Node& node = start();
  overwrite("k", "theirs");
  const auto stage = [&]() -> Task<bool> {
    ViewBody rest(as_bytes(kLarge));
    transfer::PrefetchedBody bytes{.rest = {.body = &rest, .size = kLarge.size()}};
    const std::string key = "k";
    const Metadata none;
    const Destination to{key, none, node.replica->new_id(key)};
    GODWIT_CO_TRY(const StagedBody staged, co_await node.replica->stage(context, to, bytes));
    co_return staged.location.has_spare_object();
  };
  EXPECT_EQ(finish(stage()), true);
  EXPECT_THAT(objects(), ElementsAre(Pair("k", "theirs")));
}

TEST_F(ReplicaTest, a_slow_upload_under_its_name_delays_no_other_install) {
  options.installer.max_concurrent_keys = 1;
  Node& node = start();
  node.store.conditions = {.put_delay = 1h, .slow_prefix = "k1"};
  TaskGroup uploads(world.executor());
  Result<void> uploaded;
  uploads.spawn(store_result(node.write("k1", Verb::put, kLarge + "slow"), uploaded));
  ASSERT_TRUE(finish(context.sleep(1s)));
  ASSERT_TRUE(finish(node.write("k1", Verb::put, "quick")));
  ASSERT_TRUE(finish(context.sleep(1s)));
  const MonoTime before = world.mono_now();
  write(node, "k2", Verb::put, "other");
  EXPECT_LT(world.mono_now() - before, 1s);
  EXPECT_TRUE(world.run(uploads.join()) && uploaded);
}

/// Clients write through a series of processes, which die at random.
class Workload {
 public:
  explicit Workload(std::uint64_t seed) : machine_(seed) {
    machine_.options.installer.has_other_writers = has_other_writers_;
  }

  std::size_t run() {
    for (int life = 0; life < 8 && !testing::Test::HasFailure(); ++life)
      EXPECT_TRUE(machine_.world.run(live()));
    Node& last = add_node();
    if (!machine_.finish(machine_.start(last))) machine_.finish(machine_.start(last)).value();
    for (const auto& [key, states] : possible_) EXPECT_TRUE(machine_.world.run(check(last, key)));
    machine_.finish(machine_.context.sleep(5min)).value();
    const std::size_t spares = machine_.objects(kSpareKeys).size();
    machine_.finish(last.replica->sweep_spares(last.context)).value();
    machine_.finish(last.replica->installer().wait_until_idle(last.context)).value();
    EXPECT_LE(spares - machine_.objects(kSpareKeys).size(), 3) << "only a crash may leave a spare";
    expect_tidy_store(last);
    return acknowledged_;
  }

 private:
  std::uint64_t below(std::uint64_t limit) { return machine_.world.random() % limit; }

  Node& add_node() {
    Node& node = machine_.add_node();
    Capabilities& claims = node.store.claims;
    claims.server_side_copy = has_copies_;
    claims.put_if_match = claims.remove_if_match = has_conditions_;
    claims.put_if_absent = has_conditions_;
    return node;
  }

  /// Reads a key, whose state must be a possible one, and is certain from then on.
  asio::awaitable<void> check(Node& node, std::string key) {
    const Result<Versions> found = co_await node.versions(key);
    if (!found) {
      EXPECT_TRUE(node.store.conditions.is_dead) << key << ": " << found.error().to_string();
      co_return;
    }
    EXPECT_THAT(possible_[key], testing::Contains(*found)) << key;
    possible_[key] = {*found};
    seen_.insert(found->front());
  }

  asio::awaitable<void> use(Node& node, std::string key) {
    co_await check(node, key);
    while (!node.store.conditions.is_dead && !testing::Test::HasFailure() && below(12) != 0) {
      const auto verb = static_cast<Verb>(below(5));
      const std::string content = (below(2) == 0 ? kLarge : "") + std::to_string(++writes_);
      const Versions next = after(possible_[key].front(), verb, content);
      const Result<void> written = co_await node.write(key, verb, content);
      if (!written && written.error().outcome() != Outcome::not_applied) {
        possible_[key].push_back(next);
        co_return;
      }
      if (written) possible_[key] = {next};
      acknowledged_ += written ? 1U : 0U;
      co_await check(node, key);
      std::ignore = co_await node.context.sleep(kPauses[below(kPauses.size())]);
    }
  }

  asio::awaitable<void> die_later(Node& node, Context until_done) {
    if (co_await until_done.sleep(kPauses[below(kPauses.size())] * below(100) / 10))
      node.store.conditions.is_dead = true;
  }

  asio::awaitable<void> live() {
    Node& node = add_node();
    node.store.conditions.timeouts_per_mille = below(2) == 0 ? 30 : 0;
    if (auto started = co_await machine_.start(node); !started) {
      // The late claim of a failed start can displace the next process.
      EXPECT_THAT(started.error().code(),
                  testing::AnyOf(Code::timed_out, Code::precondition_failed))
          << started.error().to_string();
      co_return;
    }
    CancelSource done;
    TaskGroup killer(machine_.world.executor());
    if (below(2) == 0) killer.spawn(die_later(node, node.context.with_cancel(done.token())));
    TaskGroup clients(machine_.world.executor());
    for (const auto& [key, states] : possible_) clients.spawn(use(node, key));
    co_await clients.join();
    done.cancel();
    co_await killer.join();
    if (node.store.conditions.is_dead) {
      std::ignore = co_await Machine::kill(node);
    } else {
      std::ignore = co_await Machine::close(node);
    }
    if (below(3) == 0) ++machine_.disk;
    machine_.engine.crash(below(2) == 0 ? Crash::power : Crash::process);
    machine_.engine.restart();
  }

  /// Expects the current bodies under their names, and one spare for each other body.
  void expect_tidy_store(Node& node) {
    Objects plain;
    std::multiset<std::string> older;
    for (const auto& [key, states] : possible_) {
      if (!states[0][0].empty()) plain[key] = states[0][0];
      older.insert(states[0].begin() + 1, states[0].end());
    }
    const auto items =
        machine_.finish(node.replica->catalog().scan(node.context, "", {format::REVIEW, ""}, 1000));
    Objects found = machine_.objects();
    // Only a scan will find a body that a dead process has staged under a name without a row.
    std::erase_if(found, [&](const auto& object) {
      return !plain.contains(object.first) && !seen_.contains(object.second);
    });
    EXPECT_EQ(found, plain);
    std::multiset<std::string> spares;
    for (const auto& [name, content] : machine_.objects(kSpareKeys)) spares.insert(content);
    EXPECT_TRUE(std::ranges::includes(spares, older));
    EXPECT_LE(spares.size(), older.size() + items->size());
  }

  static constexpr std::array<Duration, 6> kPauses{0ms, 0ms, 5ms, 50ms, 2s, 40s};

  Machine machine_;
  const bool has_other_writers_ = below(3) == 0;
  const bool has_copies_ = below(4) != 0;
  const bool has_conditions_ = below(2) == 0;
  std::map<std::string, std::vector<Versions>> possible_{
      {"k1", {{""}}}, {"k2", {{""}}}, {"k3", {{""}}}};
  std::set<std::string> seen_;  ///< the contents that a read has returned
  std::size_t writes_ = 0;
  std::size_t acknowledged_ = 0;
};

TEST(ReplicaSimulation, no_crash_or_late_request_loses_a_version_and_the_store_ends_tidy) {
  const char* const wanted = std::getenv("GODWIT_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::stoul(wanted) : 10;
  std::size_t acknowledged = 0;
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    acknowledged += Workload(seed).run();
  }
  EXPECT_TRUE(HasFailure() || acknowledged > 50 * seeds);
}

}  // namespace godwit::log::replica_test
