#pragma once

#include <map>
#include <string>
#include <vector>

#include "store/store.h"
#include "world/context.h"

namespace godwit::sim {

/// Checks that stores retain overwritten object versions for the configured time. Run the checks
/// after all stores converge. Each check returns descriptions of the violations.
class OlderVersions {
 public:
  using Broken = std::vector<std::string>;

  /// `keep` is how long stores must retain an overwritten object. If zero, nothing is checked.
  OlderVersions(World& world, Duration keep) : context_(world), keep_(keep) {}

  /// Records an acknowledged put. The body must be unique.
  void note(std::string key, std::string body, MonoTime begun);

  /// Checks that the body of each put younger than `keep` still exists: as the current object, as a
  /// retained version in every store, or among some store's archived conflict losers.
  [[nodiscard]] asio::awaitable<Broken> check_kept(std::vector<Store*> stores);
  /// Waits until all older versions have expired, then checks that none remains.
  [[nodiscard]] asio::awaitable<Broken> check_expiry(std::vector<Store*> stores);

 private:
  struct Put {
    std::string key;
    std::string body;
    MonoTime begun{};
  };
  /// Maps each object body under a prefix to its key.
  using Keys = std::multimap<std::string, std::string>;

  [[nodiscard]] asio::awaitable<Keys> read_below(Store& store, std::string prefix);

  Context context_;
  Duration keep_;
  std::vector<Put> puts_;
};

}  // namespace godwit::sim
