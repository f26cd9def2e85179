#pragma once

#include <map>
#include <mutex>

#include "node/stores/catalog_home.h"

namespace godwit::node {

/// The engine through which a group opens its catalogs, each in its configured place. Thread-safe.
class CatalogOpener final : public kv::Engine {
 public:
  /// `log` must outlive the catalogs.
  explicit CatalogOpener(LogSink& log) : log_(log) {}

  /// Sets the place of a catalog. Call before the group opens the store's replica.
  void place(const CatalogHome& home) {
    const std::scoped_lock lock(mutex_);
    homes_.erase(home.directory);
    homes_.emplace(home.directory, home);
  }
  /// Fails the commits that wait for a lost database, so that the group can close.
  void stop_waiting() { stop_.request_stop(); }

  /// Calls `open_catalog`. REQUIRES: `place` was called for `directory`.
  [[nodiscard]] Result<std::unique_ptr<kv::Database>> open(
      const std::string& directory, const kv::DatabaseOptions& /*options*/) override {
    std::unique_lock lock(mutex_);
    GODWIT_ASSERT(homes_.contains(directory));
    const CatalogHome home = homes_.at(directory);
    lock.unlock();
    return open_catalog(home, stop_.get_token(), log_);
  }

 private:
  LogSink& log_;
  std::stop_source stop_;
  std::mutex mutex_;
  std::map<std::string, CatalogHome> homes_;  ///< by directory
};

}  // namespace godwit::node
