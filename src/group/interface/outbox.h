#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "store/store.h"

namespace godwit::group {

/// The destinations that want to learn of a write, each with bytes that its Notice repeats. A name
/// has no '/'. WriteParams::subscriptions holds the packed form (base/described.h).
using Subscriptions = std::map<std::string, std::string>;

/// A committed change of a key.
struct Notice {
  std::string destination;
  std::string subscription;
  ListEntry version;        ///< the object or delete marker, with its label
  bool is_removal = false;  ///< the write has removed `version` instead of adding it
  WallTime time{};
  std::string sequence;  ///< hexadecimal; sorts in the order of the key's writes
};

struct Backlog {
  std::uint64_t waiting = 0;
  std::uint64_t dropped = 0;  ///< by this process, because the backlog or the store was full
};

/// The replicated queue of the changes that subscribers have not yet received.
/// Thread safety: engine executor only.
class Outbox {
 public:
  using Send = std::function<Task<void>(const Context&, const Notice&)>;

  virtual ~Outbox() = default;

  /// While this node has the primary, passes each notice to `send` until that succeeds. The notices
  /// of one key and destination are sent one at a time, in order. Returns when `context` ends,
  /// which must precede the closing of the group.
  [[nodiscard]] virtual asio::awaitable<void> run(Context context, Send send) = 0;
  /// Returns the backlog of each destination. Only the primary's node counts waiting notices.
  [[nodiscard]] virtual std::map<std::string, Backlog> backlogs() const = 0;
};

}  // namespace godwit::group
