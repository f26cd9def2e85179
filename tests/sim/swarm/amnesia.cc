#include "sim/swarm/amnesia.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "store/objects.h"
#include "support/store_calls.h"

namespace godwit::swarm {

using namespace std::chrono_literals;

asio::awaitable<void> Amnesia::run(CatchUp catch_up) {
  const sim::Cluster::Names& members = cluster_.nodes().front().config;
  std::vector<std::string> targets(members.begin(), members.end());
  std::erase(targets, cluster_.primary());
  victim_ = dice_.chance(60) || targets.empty() ? cluster_.primary() : dice_.any_of(targets);

  TaskGroup clients(context_.world().executor());
  clients.spawn(workload_.run_for(4s));
  co_await sleep(2s);
  co_await take_snapshot();
  co_await clients.join();
  // An old snapshot precedes a health check, and a recent one usually does not.
  if (dice_.chance(50)) co_await sleep(dice_.between(35s, 70s));

  const Duration downtime = dice_.between(0s, 8s);
  const bool pauses = plan_.mode == Mode::async;
  clients.spawn(workload_.run_for(pauses ? 3s : 7s + downtime));
  co_await sleep(3s);
  if (pauses) {
    co_await clients.join();
    if (!co_await catch_up()) co_return;
  }
  co_await strike();
  if (pauses) clients.spawn(workload_.run_for(4s + downtime));
  co_await sleep(downtime);
  if (sim::Cluster::Node& node = cluster_.node_of(victim_); !node.is_up) {
    story_.add("start of " + node.name);
    co_await cluster_.start(node);
  }
  co_await clients.join();
}

asio::awaitable<void> Amnesia::take_snapshot() {
  sim::Cluster::Node& node = cluster_.node_of(victim_);
  if (!plan_.has(Ingredient::folder_deleted)) story_.add("a snapshot of " + victim_);
  StoreImage store = co_await read_store();
  snapshot_ = {std::move(store), sim::read_image(sim::disk_of(node), sim::data_dir_of(node)),
               node.engine};
  snapshot_->catalogs.crash(Crash::process);
}

asio::awaitable<void> Amnesia::strike() {
  sim::Cluster::Node& node = cluster_.node_of(victim_);
  time_ = now();
  const bool is_machine = plan_.has(Ingredient::machine_restored);
  const bool is_graceful = dice_.chance(50);
  const char* const role = victim_ == cluster_.primary() ? "the primary" : "a target";
  if (is_machine || !plan_.has(Ingredient::while_running)) {
    story_.add(fmt::format("{} of {}", is_graceful ? "stop" : "kill", node.name));
    if (is_graceful) {
      co_await cluster_.stop(node);
    } else {
      co_await cluster_.kill(node, Crash::process);
    }
  }
  const bool deletes = plan_.has(Ingredient::folder_deleted);
  auto change = deletes ? delete_own_folder() : write_store(snapshot_->store);
  const bool has_changed = co_await std::move(change);
  if (is_machine) {
    sim::write_image(sim::disk_of(node), sim::data_dir_of(node), snapshot_->data_dir);
    node.engine = snapshot_->catalogs;
  }
  const std::string event = fmt::format("the {} of {} {}{}", is_machine ? "machine" : "store", role,
                                        deletes ? "loses .godwit/" : "goes back to a snapshot",
                                        node.is_up ? " while running" : "");
  story_.add(fmt::format("{}: {}", victim_, event));
  if (has_changed) context_.world().mark(event);
}

asio::awaitable<bool> Amnesia::delete_own_folder() {
  StoreImage image = co_await read_store();
  const auto is_own = [](const auto& entry) { return (entry.first + "/").starts_with(kOwnKeys); };
  std::erase_if(image.files, is_own);
  std::erase_if(image.objects, is_own);
  co_return co_await write_store(image);
}

/// A store in memory never suspends its caller, so the image is that of one instant.
asio::awaitable<Amnesia::StoreImage> Amnesia::read_store() {
  StoreImage image;
  if (const auto folder = sim::folder_of(cluster_.options(), victim_)) {
    image.files = sim::read_image(sim::disk_of(cluster_.node_of(victim_)), *folder);
    co_return image;
  }
  Store& store = cluster_.store(victim_);
  const auto listing = store.list({.page_size = 1'000'000});
  const std::vector<ListEntry> entries = (co_await listing->next(context_)).value();
  for (const ListEntry& entry : entries) {
    ObjectImage& object = image.objects[entry.key];
    object.info = (co_await store.head(context_, entry.key)).value();
    object.bytes = (co_await test::read_object(context_, store, entry.key)).value();
  }
  co_return image;
}

/// Writes only the objects that differ, as the restore of a hosted bucket to a point in time does.
/// Returns true if there were any.
asio::awaitable<bool> Amnesia::write_store(const StoreImage& image) {
  if (const auto folder = sim::folder_of(cluster_.options(), victim_))
    co_return sim::write_image(sim::disk_of(cluster_.node_of(victim_)), *folder, image.files);
  Store& store = cluster_.store(victim_);
  StoreImage before = co_await read_store();
  bool has_changed = false;
  for (const auto& [key, object] : image.objects) {
    const auto current = before.objects.extract(key);
    if (current && current.mapped().bytes == object.bytes &&
        current.mapped().info.modified == object.info.modified)
      continue;
    PutOptions options;
    options.metadata = object.info.metadata;
    (co_await test::put_object(context_, store, key, object.bytes, options)).value();
    has_changed = true;
  }
  for (const auto& [key, object] : before.objects)
    (co_await remove_one(context_, store, key)).value();
  co_return has_changed || !before.objects.empty();
}

asio::awaitable<void> Amnesia::sleep(Duration duration) {
  (co_await context_.sleep(duration)).value();
}

}  // namespace godwit::swarm
