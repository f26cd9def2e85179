#include "replica/replica_test.h"

namespace godwit::log::replica_test {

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

TEST_F(ReplicaTest, a_failing_catalog_loses_no_version) {
  constexpr int kKeys = 200;
  Node& node = start();
  for (int i = 0; i < kKeys; ++i) write(node, fmt::format("k{}", i), Verb::put, kLarge + "old");
  std::shared_ptr<void> pause = finish(node.replica->installer().pause(context)).value();
  for (int i = 0; i < kKeys; ++i)
    ASSERT_TRUE(finish(node.write(fmt::format("k{}", i), Verb::put_version, "new")));
  engine.faults().write_error = 0.7;
  pause.reset();
  ASSERT_TRUE(finish(context.sleep(1min)));
  engine.faults().write_error = 0;
  ASSERT_TRUE(finish(context.sleep(20min)));
  for (int i = 0; i < kKeys; ++i)
    EXPECT_EQ(finish(node.versions(fmt::format("k{}", i))), Versions({"new", kLarge + "old"})) << i;
}

/// Passes for a database in PostgreSQL.
class RemoteDatabase final : public kv::Database {
 public:
  explicit RemoteDatabase(std::unique_ptr<kv::Database> inner) : inner_(std::move(inner)) {}

  std::string_view url() const override { return "postgres://test"; }
  Result<std::optional<std::string>> get(std::string_view key) override { return inner_->get(key); }
  Result<void> write(const kv::Batch& batch, kv::Durability /*durability*/) override {
    return inner_->write(batch, kv::Durability::now);
  }
  Result<std::vector<kv::Row>> scan(const kv::Range& range) override { return inner_->scan(range); }

 private:
  const std::unique_ptr<kv::Database> inner_;
};

TEST_F(ReplicaTest, the_next_owner_of_a_remote_catalog_removes_a_staged_object_without_a_scan) {
  wrap_database = [](auto inner) { return std::make_unique<RemoteDatabase>(std::move(inner)); };
  Node& first = start();
  write(first, "k1", Verb::put, kLarge + "committed");
  const Metadata none;
  const Destination to{"k2", none, first.replica->new_id("k2")};
  transfer::PrefetchedBody bytes{.begun = kLarge + "staged", .is_whole = true};
  finish(first.replica->stage(context, to, bytes))
      .value()
      .object->keep();  // The process dies here.
  std::ignore = finish(kill(first));
  ASSERT_EQ(objects().size(), 2);

  Node& second = start();
  EXPECT_FALSE(second.replica->is_scan_due());
  ASSERT_TRUE(finish(context.sleep(5min)));
  EXPECT_THAT(objects(), ElementsAre(Pair("k1", kLarge + "committed")));
  EXPECT_THAT(finish(second.replica->catalog().pending(context)).value(), IsEmpty());
}

TEST_F(ReplicaTest, a_body_that_is_staged_twice_keeps_one_spare) {
  Node& node = start();
  const Metadata none;
  const Destination to{"k", none, node.replica->new_id("k"), /*is_current=*/false};
  for (int merge = 0; merge < 2; ++merge) {
    transfer::PrefetchedBody bytes{.begun = kLarge + "old", .is_whole = true};
    std::vector<StagedBody> bodies;
    bodies.push_back(finish(node.replica->stage(context, to, bytes)).value());
    bodies.front().is_new = false;
    format::Row row;
    row.set_table(format::VERSION);
    row.set_key("k");
    row.set_subkey("1");
    *row.mutable_body() = bodies.front().body;
    const auto decision = [&row](Draft& draft) {
      draft.put(row);
      return Result<void>();
    };
    ASSERT_TRUE(finish(node.replica->write(context, decision, std::move(bodies))));
    ASSERT_TRUE(finish(context.sleep(5s)));
  }
  EXPECT_EQ(objects(kSpareKeys).size(), 1);
  EXPECT_EQ(finish(node.versions("k")), Versions({"", kLarge + "old"}));
}

TEST_F(ReplicaTest, a_hasty_close_leaves_its_undeleted_spares_to_the_next_process) {
  Node& first = start();
  write(first, "k", Verb::put, kLarge + "old");
  first.replica->installer().discard(std::string(kSpareKeys) + "0-0", world.mono_now() + 1h);
  ASSERT_TRUE(finish(close(first)));
  EXPECT_TRUE(start().replica->is_scan_due());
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

TEST_F(ReplicaTest, a_check_fails_as_soon_as_a_write_is_overdue) {
  Node& node = start();
  // The check will have to renew the tenure, for which it waits for the segment.
  ASSERT_TRUE(finish(context.sleep(3s)));
  node.store.conditions.slow_prefix = kSegmentKeys;
  node.store.conditions.put_delay = 20s;
  ASSERT_TRUE(node.replica->journal().note({}));
  ASSERT_TRUE(finish(context.sleep(4s)));
  const MonoTime begun = world.mono_now();
  EXPECT_FALSE(finish(node.replica->check_store(context, 5s)));
  EXPECT_LT(world.mono_now() - begun, 2s);
}

TEST_F(ReplicaTest, a_log_with_a_gap_between_two_checks_is_written_anew) {
  options.segments_per_checkpoint = 100;
  Node& first = start();
  ASSERT_TRUE(finish(first.replica->check_store(context, 5s)));
  write(first, "k1", Verb::put, "a");
  ASSERT_TRUE(finish(remove_one(context, *store, objects(kSegmentKeys).rbegin()->first)));
  write(first, "k2", Verb::put, "b");
  for (const Duration pause : {30s, 300s}) {
    ASSERT_TRUE(finish(context.sleep(pause)));
    ASSERT_TRUE(finish(first.replica->check_store(context, 5s)));
  }
  EXPECT_TRUE(first.replica->is_scan_due());
}

TEST_F(ReplicaTest, an_outdated_view_of_the_installer_takes_no_spare_from_a_needed_body) {
  Node& node = start();
  write(node, "k", Verb::put, kLarge + "old");
  write(node, "k", Verb::put_version, "new");
  ASSERT_TRUE(finish(context.sleep(1s)));
  format::Location unknown;
  unknown.set_key("k");
  unknown.set_id(finish(node.older_rows("k")).value().at(0).body().id());
  ASSERT_TRUE(finish(node.replica->catalog().relocate(context, {&unknown, 1}, {&unknown, 1})));
  EXPECT_EQ(finish(node.versions("k")), (Versions{"new", kLarge + "old"}));
}

TEST_F(ReplicaTest, a_checkpoint_does_not_hide_a_gap) {
  Node& first = start();
  ASSERT_TRUE(finish(first.replica->check_store(context, 5s)));
  write(first, "k", Verb::put, "a");
  ASSERT_TRUE(finish(remove_one(context, *store, objects(kSegmentKeys).rbegin()->first)));
  for (int i = 0; i < 5; ++i) write(first, "k", Verb::put, "b");
  ASSERT_TRUE(finish(context.sleep(1s)));
  ASSERT_TRUE(finish(first.replica->check_store(context, 5s)));
  EXPECT_TRUE(first.replica->is_scan_due());
}

TEST_F(ReplicaTest, many_checkpoints_do_not_postpone_the_retry_of_a_failed_deletion) {
  Node& node = start();
  node.store.conditions.denies_removes = true;
  for (int i = 0; i < 80; ++i) {
    write(node, "k", Verb::put, "a");
    ASSERT_TRUE(finish(context.sleep(100ms)));
  }
  ASSERT_FALSE(failures.persistent().empty());
  node.store.conditions.denies_removes = false;
  ASSERT_TRUE(finish(context.sleep(1min)));
  EXPECT_TRUE(failures.persistent().empty());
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

}  // namespace godwit::log::replica_test
