#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "store/store.h"
#include "world/context.h"

namespace godwit::sim {

/// Callbacks and fault settings of the wrapper through which a process accesses a region's store.
struct Border {
  const bool* away = nullptr;
  /// While true, puts and deletes wait, as on a stalled disk. Null: never.
  const bool* stalls = nullptr;
  /// The prefixes of the keys that the store does not write, each with its error. Null: none.
  const std::map<std::string, Code>* rejected_keys = nullptr;
  /// Called on every request to the store.
  std::function<void()> on_call = [] {};
  /// Called when an object is written, or when a write is scheduled to take effect after a delay.
  std::function<void(const std::string& key, const Metadata& metadata)> on_put = [](auto&&...) {};
  /// Called after keys have been deleted.
  std::function<void()> on_remove = [] {};
  /// Draws the delay of a write whose response is lost. Returns nullopt for a normal write.
  std::function<std::optional<Duration>()> lateness;
  std::function<void(asio::awaitable<void> landing)> land;
  /// The underlying store, which outlives the process.
  Store* region = nullptr;
  /// The clock of late writes, which arrive even while the process is frozen.
  World* world = nullptr;
};

/// Wraps a store to simulate outages and late writes, and to observe requests.
[[nodiscard]] std::unique_ptr<Store> with_border(std::unique_ptr<Store> inner, Border border);
/// Wraps a store so that each head, get, put, copy and delete takes `round_trip`, plus a random
/// time of up to 20 ms. A call that is interrupted on its way back has an unknown outcome.
[[nodiscard]] std::unique_ptr<Store> with_latency(std::unique_ptr<Store> inner,
                                                  Duration round_trip);

// Direct store access that bypasses the simulated processes.

[[nodiscard]] asio::awaitable<void> remove_all(Context context, Store& region);
[[nodiscard]] asio::awaitable<std::vector<ListEntry>> list_all(Context context, Store& store,
                                                               std::string prefix = {});
enum class Copied : std::uint8_t { all, bytes };
[[nodiscard]] asio::awaitable<void> copy_all(Context context, Store& from, Store& to, Copied what);
/// Returns the MD5 of the whole object regardless of its parts, or the reason it is unreadable.
[[nodiscard]] asio::awaitable<std::string> digest_at(Context context, Store& store,
                                                     std::string key);

}  // namespace godwit::sim
