#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "group/group_interface.h"
#include "store/store.h"

/// Data that godwit did not write: the objects of a pre-filled store, and of a direct writer.
namespace godwit::sim {

using ReportViolation = std::function<void(const std::string&)>;

/// Returns the body of an object, bypassing godwit. Returns "" if the key is absent.
[[nodiscard]] asio::awaitable<std::string> read_directly(Context context, Store& store,
                                                         std::string key);
/// Puts an object, bypassing godwit. An empty `body` deletes the key.
[[nodiscard]] asio::awaitable<void> write_directly(Context context, Store& store, std::string key,
                                                   std::string body);

/// Objects that the first primary holds before godwit starts, and that no client changes. A read or
/// a listing may fail during initial sync, but must never report such an object as absent.
class PrefilledObjects {
 public:
  PrefilledObjects(std::uint64_t count, ReportViolation report);

  [[nodiscard]] asio::awaitable<void> fill(Context context, Store& store) const;
  /// Reads a random object through `group`, or lists all objects, and checks the response.
  [[nodiscard]] asio::awaitable<void> check_read(Context context, group::GroupInterface& group,
                                                 ReadOptions options) const;
  /// Checks that every store holds every object. REQUIRES: the stores have converged.
  [[nodiscard]] asio::awaitable<void> check_copies(Context context,
                                                   std::vector<Store*> stores) const;

 private:
  std::vector<std::string> keys_;  ///< each key is also the body of its object
  const ReportViolation report_;
};

/// A tool that writes directly to one store, under keys that no client uses. godwit must replicate
/// the tool's changes, and must never revert them.
class DirectWriter {
 public:
  DirectWriter(World& world, Store& store, ReportViolation report)
      : context_(world), store_(store), report_(std::move(report)) {}

  /// Checks that a random key is as the tool left it, then writes a new, unique body to the key.
  /// With probability `delete_share`, deletes the key instead.
  [[nodiscard]] asio::awaitable<void> change_a_key(double delete_share);
  /// Deletes everything below `.godwit/`, as `rclone sync` and `rsync --delete` do.
  [[nodiscard]] asio::awaitable<void> delete_godwit_folder();
  /// Checks that every store holds the tool's last changes. REQUIRES: the stores have converged.
  [[nodiscard]] asio::awaitable<void> check_copies(std::vector<Store*> stores);

 private:
  [[nodiscard]] asio::awaitable<void> check_key(Store& store, std::string key);

  const Context context_;
  Store& store_;
  const ReportViolation report_;
  std::map<std::string, std::string> bodies_;  ///< the last body of each key; "" if deleted
  std::uint64_t writes_ = 0;
};

}  // namespace godwit::sim
