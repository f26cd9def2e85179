#pragma once

#include <map>
#include <string>
#include <vector>

#include "store/store.h"
#include "world/context.h"

namespace godwit::sim {

/// The oracle of `keep_versions`. Ask it when all stores have everything. Its answers are broken
/// promises, in words.
class OlderVersions {
 public:
  using Broken = std::vector<std::string>;

  /// `keep`: 0 for a group that keeps none. Then nothing is promised.
  OlderVersions(World& world, Duration keep) : context_(world), keep_(keep) {}

  /// A put that was acknowledged. Its body is unlike all others.
  void note(std::string key, std::string body, MonoTime begun);

  /// Each put that is younger than `keep` is the current object, or an older version in every
  /// store, or in the conflict archive of one.
  [[nodiscard]] asio::awaitable<Broken> check_kept(std::vector<Store*> stores);
  /// Waits until the time of all older versions is over. Then none is left.
  [[nodiscard]] asio::awaitable<Broken> check_expiry(std::vector<Store*> stores);

 private:
  struct Put {
    std::string key;
    std::string body;
    MonoTime begun{};
  };
  /// Of each body that a store has below a prefix: its key.
  using Keys = std::multimap<std::string, std::string>;

  [[nodiscard]] asio::awaitable<Keys> read_below(Store& store, std::string prefix);

  Context context_;
  Duration keep_;
  std::vector<Put> puts_;
};

}  // namespace godwit::sim
