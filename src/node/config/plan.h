#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "crdt/merge.h"
#include "node/config/group_config.h"
#include "store/spec.h"
#include "world/disk.h"

namespace godwit::node {

/// A named store of a group, with its parsed URL.
struct Member {
  std::string name;
  StoreSpec spec;
  std::shared_ptr<CustomStore> items;  ///< an application-defined store; `spec` then only names it
  std::string catalog = {};            ///< see `StoreConfig::catalog`
};

/// A validated config, in the form that the lower layers use.
struct Plan {
  std::vector<Member> members;  ///< this node's stores, in the order of the config
  std::string data_dir;         ///< absolute
  std::optional<Member> witness;
};

/// Returns an invalid_argument error. `what` starts with the config field, if there is one.
[[nodiscard]] inline std::unexpected<Error> invalid_config(const std::string& what,
                                                           const std::string& hint = {}) {
  return fail(Error(Code::invalid_argument, what).with_hint(hint));
}

/// Returns the error "`setting` `predicate`", as in "call_timeout is negative".
[[nodiscard]] inline std::unexpected<Error> invalid_setting(const std::string& setting,
                                                            const std::string& predicate,
                                                            const std::string& hint = {}) {
  return fail(invalid_config(setting + " " + predicate, hint).error().with_setting(setting));
}

/// Returns the error "`setting`: `problem`".
[[nodiscard]] inline std::unexpected<Error> invalid_value(const std::string& setting,
                                                          const std::string& problem,
                                                          const std::string& hint = {}) {
  return fail(invalid_config(problem, hint).error().with_context(setting).with_setting(setting));
}

/// Prefixes the error of `result`, if any, with the config field or the store that it concerns.
template <class T>
[[nodiscard]] Result<T> in_field(const std::string& field, Result<T> result) {
  if (result) return result;
  return fail(std::move(result).error().with_context(field).with_setting(field));
}

// These two functions validate a target of an open group. Errors: invalid_argument, naming the
// field.
[[nodiscard]] Result<void> check_workers(const std::string& target, std::size_t workers);
[[nodiscard]] Result<Member> member_of(const StoreConfig& target);
/// Parses a store URL from a config. Paths are relative to the working directory.
/// Errors: invalid_argument, with the closest known scheme.
[[nodiscard]] Result<StoreSpec> parse_url(const std::string& url);

/// The write and read quorums of a leaderless group.
struct Quorums {
  std::size_t write = 1;
  std::size_t read = 1;
};
[[nodiscard]] Quorums quorums_of(const GroupConfig& config);

/// Validates a config. Errors: invalid_argument, naming the field and suggesting a spelling.
[[nodiscard]] Result<Plan> make_plan(const GroupConfig& config);

/// Checks that a store and `data_dir` do not overlap, after resolving symbolic links. Otherwise a
/// put could overwrite a catalog, and a sync could copy or delete one. Performs blocking I/O.
/// Errors: invalid_argument, with a remedy.
[[nodiscard]] Result<void> check_data_dir(Disk& disk, const Member& member,
                                          const std::string& data_dir);

/// The file in a data_dir that a library locks in order to own the group.
inline constexpr const char* kOwnerLock = "/owner.lock";

/// Checks and creates the data directory. Performs blocking I/O.
[[nodiscard]] Result<void> prepare_data_dir(Disk& disk, const Plan& plan);

}  // namespace godwit::node
