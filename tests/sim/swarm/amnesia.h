#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "sim/disk_image.h"
#include "sim/swarm/workload.h"

namespace godwit::swarm {

/// Makes one store forget data that it has acknowledged, while it keeps responding: a tool deletes
/// its `.godwit/`, or an operator restores an earlier snapshot of the store or of its machine.
///
/// The fault strikes a healthy group under load, so every acknowledged write has a copy in another
/// store. In an `async` group, the clients first pause until that is true. The group has therefore
/// lost no more than it tolerates, and the judge holds it to all its usual promises: no client may
/// see the older state, and the store must become equal to the others again without an operator.
class Amnesia {
 public:
  /// Waits until the targets have caught up.
  using CatchUp = std::function<asio::awaitable<bool>()>;

  /// All arguments must outlive this object.
  Amnesia(World& world, const Plan& plan, sim::Cluster& cluster, Workload& workload, Story& story)
      : context_(world), plan_(plan), cluster_(cluster), workload_(workload), story_(story) {}

  /// Takes a snapshot, injects the fault, restarts the node if it was stopped, and runs clients
  /// throughout. REQUIRES: the plan forgets data, and the group has recovered from earlier faults.
  [[nodiscard]] asio::awaitable<void> run(CatchUp catch_up);

  /// Returns the time of the fault, or `Duration::max()`.
  [[nodiscard]] Duration time() const { return time_; }
  [[nodiscard]] bool has_struck() const { return time_ != Duration::max(); }
  [[nodiscard]] const std::string& victim() const { return victim_; }

 private:
  struct ObjectImage {
    ObjectInfo info;
    std::string bytes;
  };
  /// The contents of a store: its files if it is a directory, and otherwise its objects.
  struct StoreImage {
    sim::DiskImage files;
    std::map<std::string, ObjectImage> objects;
  };
  struct Snapshot {
    StoreImage store;
    sim::DiskImage data_dir;
    kv::SimEngine catalogs;
  };

  [[nodiscard]] asio::awaitable<void> take_snapshot();
  [[nodiscard]] asio::awaitable<void> strike();
  [[nodiscard]] asio::awaitable<bool> delete_own_folder();
  [[nodiscard]] asio::awaitable<StoreImage> read_store();
  [[nodiscard]] asio::awaitable<bool> write_store(const StoreImage& image);
  [[nodiscard]] asio::awaitable<void> sleep(Duration duration);
  [[nodiscard]] Duration now() const { return context_.world().mono_now().time_since_epoch(); }

  const Context context_;
  const Plan& plan_;
  sim::Cluster& cluster_;
  Workload& workload_;
  Story& story_;
  Dice dice_{plan_.seed, "amnesia"};
  std::string victim_;
  std::optional<Snapshot> snapshot_;
  Duration time_ = Duration::max();
};

}  // namespace godwit::swarm
