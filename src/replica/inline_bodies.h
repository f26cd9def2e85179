#pragma once

#include <deque>
#include <map>
#include <string>

#include "replica/log/log.pb.h"
#include "replica/log/log_objects.h"
#include "world/key_locks.h"

namespace godwit::log {

/// Reads the bodies that are in segments, mostly from memory.
/// Thread safety: engine executor only; calls may run concurrently.
class InlineBodies {
 public:
  /// Both arguments must outlive this object.
  InlineBodies(World& world, LogObjects& log) : log_(log), loading_(world) {}

  /// Keeps a new body for its install, if there is room.
  void keep(const std::string& id, std::string bytes);
  void evict(const std::string& id);

  /// Returns the unverified bytes of `body`. Installs follow the order of the log, so the
  /// neighbours of a body that had no room stay in memory for a while. REQUIRES: `body` has a spare
  /// segment. Errors: not_found or corrupted if the log has lost the body; the store's.
  [[nodiscard]] Task<std::string> read(const Context& context, const format::Location& body);

 private:
  struct Shelf {
    std::map<std::string, std::string> bodies;  ///< by ID
    Bytes size = 0;
  };

  [[nodiscard]] const std::string* find(const std::string& id) const;
  [[nodiscard]] Task<void> load(const Context& context, const Place& segment);

  LogObjects& log_;
  Shelf kept_;
  std::deque<Shelf> loaded_;  ///< the last objects that were read, oldest first
  KeyLocks loading_;
};

}  // namespace godwit::log
