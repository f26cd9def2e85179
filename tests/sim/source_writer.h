#pragma once

#include <memory>
#include <string>

#include "sim/history.h"
#include "sim/scenario.h"
#include "store/store.h"
#include "support/sim/sim_world.h"

namespace godwit::sim {

/// Changes the source store. Runs outside the process under test and is not subject to faults.
class SourceWriter {
 public:
  /// `memory` is the source store, or null if the source is the directory `root`.
  SourceWriter(SimWorld& world, const Workload& workload, Store* memory, std::string root,
               History& history);

  /// Makes one random change to one object.
  [[nodiscard]] asio::awaitable<void> change();
  /// Like `change`, but synchronous, for changing a directory from within a disk call.
  void change_file();

 private:
  [[nodiscard]] std::uint64_t below(std::uint64_t bound) { return world_.random() % bound; }
  [[nodiscard]] std::string draw_key();
  [[nodiscard]] ObjectState draw_version(const std::string& key);
  [[nodiscard]] bool strikes(double share);
  [[nodiscard]] asio::awaitable<void> change_memory();
  [[nodiscard]] Task<PutResult> put_in_parts(std::string key, ObjectState version);
  [[nodiscard]] Task<PutResult> put_whole(std::string key, ObjectState version);
  [[nodiscard]] Result<void> remove(const std::string& key);
  [[nodiscard]] Result<void> replace(const std::string& key, const ObjectState& version);
  [[nodiscard]] Result<void> edit(const std::string& key, const ObjectState& version);
  [[nodiscard]] Result<void> fill(File& file, const ObjectState& version);
  [[nodiscard]] Result<void> sync_names(const std::string& key);

  SimWorld& world_;
  const Workload& workload_;
  Store* memory_;
  std::string root_;
  History& history_;
  WallTime last_modified_{};
};

}  // namespace godwit::sim
