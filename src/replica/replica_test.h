#pragma once

#include <fmt/core.h>
#include <gmock/gmock.h>

#include <list>

#include "godwit/log.h"
#include "replica/decide/attributes.h"
#include "replica/replica.h"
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

inline constexpr Bytes kInlineSize = 20;
inline const std::string kLarge(kInlineSize, '.');

enum class Verb : std::uint8_t { put, put_version, erase, erase_with_version, promote };

/// Returns the state after a write. This is the reference model.
inline Versions after(Versions versions, Verb verb, const std::string& content) {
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
    if (wrap_database) node.database = wrap_database(std::move(node.database));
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
  std::function<std::unique_ptr<kv::Database>(std::unique_ptr<kv::Database>)> wrap_database;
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

}  // namespace godwit::log::replica_test
