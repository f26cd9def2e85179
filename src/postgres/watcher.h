#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "postgres/connection.h"
#include "postgres/view.h"

namespace godwit::postgres {

/// Looks again and again how one server is, over a session of its own. Thread-safety: one thread.
class Watcher {
 public:
  /// Whether a primary is also asked who follows it.
  enum class Followers : std::uint8_t { left_out, named };
  Watcher(const Address& address, Followers followers) : address_(address), followers_(followers) {}

  struct Look {
    Sight sight;
    /// Where the timelines before that of a new primary have ended; empty where it may not be read.
    std::map<std::uint32_t, std::uint64_t> ends;
  };
  /// Failure: as `Connection::open` and `run`. `reached`: how far it came.
  [[nodiscard]] Result<Look> look(const Patience& patience, Reached& reached);

 private:
  [[nodiscard]] Result<Look> ask(const Patience& patience);
  [[nodiscard]] Result<std::vector<Follower>> read_followers(const Patience& patience);
  [[nodiscard]] std::map<std::uint32_t, std::uint64_t> read_ends(std::uint32_t timeline,
                                                                 const Patience& patience);

  const Address& address_;
  const Followers followers_;
  std::unique_ptr<Connection> connection_;
  /// Of this session: a standby's timeline only grows, though it does not always say so.
  std::uint32_t timeline_ = 0;
  std::optional<std::uint32_t> read_history_of_;
};

/// "1\t0/40262A8\tno recovery target specified": a line for each timeline before.
[[nodiscard]] std::map<std::uint32_t, std::uint64_t> parse_timeline_history(std::string_view text);

}  // namespace godwit::postgres
