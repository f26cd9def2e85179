#pragma once

#include <cstddef>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "godwit/status.h"
#include "world/world.h"

namespace godwit::library {

/// Decides in which order a MultiMasterDB tries its nodes, which are identified by their positions.
/// Performs no I/O. Thread safety: none.
class NodeOrder {
 public:
  static constexpr Duration kCheckInterval = std::chrono::seconds(5);
  static constexpr std::size_t kMaxKeys = 100'000;

  struct Attempt {
    std::size_t node = 0;
    /// Absent for the last node that seems to work, which gets the full call timeout.
    std::optional<Duration> timeout = {};
  };

  NodeOrder(std::size_t count, std::size_t home) : nodes_(count), home_(home) {}

  /// Returns true if some node may lack writes, so that `order` needs a fresh `observe`.
  [[nodiscard]] bool needs_status() const;
  void observe(std::size_t node, const TargetStatus& status, MonoTime now);
  /// Returns all nodes, best first. Prefers `first`, or else the node of the last write of `key`.
  [[nodiscard]] std::vector<Attempt> order(std::string_view key, std::optional<std::size_t> first,
                                           MonoTime now) const;

  void record_success(std::size_t node) { nodes_.at(node).failed_at.reset(); }
  void record_failure(std::size_t node, MonoTime now);
  void record_write(std::string_view key, std::size_t node);

 private:
  struct Node {
    bool may_lag = true;
    bool is_unwell = false;
    std::optional<MonoTime> failed_at;

    [[nodiscard]] bool is_suspect(MonoTime now) const;
  };
  struct LastWrite {
    std::string key;
    std::size_t node = 0;
  };

  std::vector<Node> nodes_;
  std::size_t home_;
  std::list<LastWrite> writes_;  ///< oldest first
  std::unordered_map<std::string_view, std::list<LastWrite>::iterator> write_of_;
};

}  // namespace godwit::library
