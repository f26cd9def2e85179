#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "group/replica_set.h"
#include "replica/format/catalog_dump.h"

namespace godwit::group {

/// Carries the catalogs from one process without a lasting disk to the next. At its close, such a
/// process writes a *dump* of all catalogs to each store that it reaches, and then *seals* those
/// stores with markers that name the dump. Every process unseals a store before it writes there.
///
/// The next process restores the newest catalog of each store. If it reaches exactly the stores
/// that got the newest dump, and all are still sealed, it resumes as after a restart. Otherwise the
/// catalogs are outdated, like those of a restored `data_dir`: they get new replica IDs, so that no
/// write ID is reused, and are compared with their stores. They still know their deletes:
///
///   run 1  deletes `old` while B is down, and leaves its dump in A.
///   run 2  reaches only A, resumes, writes `new`, and is killed.
///   run 3  finds A unsealed. Its scans import `new` from A, and `old` is deleted from B.
///
/// See tests/model/dumps. Thread safety: engine executor only; one call at a time.
class CatalogDumps {
 public:
  /// Both arguments must outlive this object.
  CatalogDumps(kv::Engine& engine, ReplicaSet& replicas) : engine_(engine), replicas_(replicas) {}

  /// Fills the catalogs of an empty `data_dir` from the dumps in `stores`. Call before the replicas
  /// open. Skips stores that fail. Errors: disk and catalog errors.
  [[nodiscard]] Task<void> restore(const Context& context, const std::vector<ReplicaStore>& stores);
  /// Accepts the restored catalogs as current if the markers agree. Call after the replicas have
  /// opened, and before StartupCheck. Errors: catalog errors.
  [[nodiscard]] Task<void> resume(const Context& context);

  /// Returns the stores that have not responded to `restore` in time.
  [[nodiscard]] const std::set<std::string>& silent_stores() const { return silent_; }

  /// Asks for a dump even if the stores had none.
  void request() { is_wanted_ = true; }
  /// Returns true if this process began with an empty disk, and has found or was asked for a dump.
  [[nodiscard]] bool is_due() const { return has_started_ && is_wanted_; }
  /// Writes the dump. Only logs the errors of stores, because the next process can scan them.
  /// REQUIRES: `is_due`; the group's tasks have ended.
  /// Errors: limit_exceeded if the catalogs are too large; catalog errors.
  [[nodiscard]] Task<void> save(const Context& context);

 private:
  /// What `restore` has learned about one store.
  struct Origin {
    replica::OwnDump own = replica::OwnDump::unread;
    replica::DumpId held = 0;             ///< the dump in the store
    replica::DumpedCatalog catalog = {};  ///< the newest in any dump; without rows once restored
  };

  [[nodiscard]] asio::awaitable<void> fetch(const Context& context, const ReplicaStore& from);
  [[nodiscard]] bool needs_scan(const Member& member, WallTime now) const;
  [[nodiscard]] Task<std::string> encode(const Context& context, replica::CatalogDump dump) const;

  kv::Engine& engine_;
  ReplicaSet& replicas_;
  std::map<std::string, Origin> origins_;  ///< by store; empty unless the disk was empty
  replica::CatalogDump newest_;            ///< without its catalogs
  std::set<std::string> silent_;
  bool has_started_ = false;  ///< `resume` has run on an empty disk
  bool is_wanted_ = false;
};

}  // namespace godwit::group
