#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "store/store.h"
#include "world/context.h"

namespace godwit::sim {

/// What stands between a process and a region.
struct Border {
  const bool* away = nullptr;
  /// Something is asked of it, or sent to it.
  std::function<void()> on_call = [] {};
  /// An object was put, or will be when a late write lands.
  std::function<void(const std::string& key, const Metadata& metadata)> on_put = [](auto&&...) {};
  /// How late this write lands, if its answer is lost; drawn.
  std::function<std::optional<Duration>()> lateness;
  std::function<void(asio::awaitable<void> landing)> land;
  Duration way_of_part{};  ///< that a part of an object takes until it is handed out
  /// Outlives the process.
  Store* region = nullptr;
};

/// A store that can be out of reach, sees what is asked of it, and may be late.
[[nodiscard]] std::unique_ptr<Store> with_border(std::unique_ptr<Store> inner, Border border);

// Behind the back of the processes.

[[nodiscard]] asio::awaitable<void> remove_all(Context context, Store& region);
enum class Copied : std::uint8_t { all, bytes };
[[nodiscard]] asio::awaitable<void> copy_all(Context context, Store& from, Store& to, Copied what);
/// MD5 of the bytes, whatever parts they came in; else why there are none.
[[nodiscard]] asio::awaitable<std::string> digest_at(Context context, Store& store,
                                                     std::string key);

}  // namespace godwit::sim
