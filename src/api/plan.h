#pragma once

#include <memory>
#include <string>
#include <vector>

#include "godwit/config.h"
#include "store/spec.h"
#include "version/merge.h"
#include "world/disk.h"

namespace godwit::api {

/// One store of a group, by name.
struct Member {
  std::string name;
  StoreSpec spec;
  std::shared_ptr<ItemStore> items;  ///< the program's own; then `spec` only names it
};

/// A config as the layers below take it.
struct Plan {
  std::vector<Member> members;  ///< of this node, the primary first
  std::string data_dir;         ///< absolute
};

/// Failure of both: invalid_argument, with the field by its name.
[[nodiscard]] Result<void> check_workers(const std::string& target, std::size_t workers);
[[nodiscard]] Result<Member> member_of(const ReplicaTarget& target);
/// As of a config: relative to the working directory. Failure: invalid_argument, with the nearest
/// kind of store.
[[nodiscard]] Result<StoreSpec> parse_url(const std::string& url);

/// Of a leaderless group: how many stores must have a write, and how many must answer a read.
struct Quorums {
  std::size_t write = 1;
  std::size_t read = 1;
};
[[nodiscard]] Quorums quorums_of(const ReplicationConfig& config);

/// Failure: invalid_argument, with the field by its name and the nearest match of a word.
[[nodiscard]] Result<Plan> make_plan(const ReplicationConfig& config);

/// That a store and the directory that catalogs are kept in share no file, under whatever names: a
/// put could replace a catalog, and a comparison copy or remove it. Blocks for a few looks.
/// Failure: invalid_argument, with what to do.
[[nodiscard]] Result<void> check_data_dir(Disk& disk, const Member& member,
                                          const std::string& data_dir);

}  // namespace godwit::api
