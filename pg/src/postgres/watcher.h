#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "postgres/connection.h"
#include "postgres/view.h"

namespace godwit::postgres {

/// Polls one server over a dedicated connection. Not thread-safe.
class Watcher {
 public:
  /// Whether to also ask a primary for its standbys.
  enum class Followers : std::uint8_t { skip, query };
  Watcher(const Address& address, Followers followers) : address_(address), followers_(followers) {}

  struct Poll {
    PollResult report;
    /// End positions of earlier timelines. Read once per new timeline, if the role has permission.
    std::map<std::uint32_t, std::uint64_t> ends;
  };
  /// Polls the server once. `reached` reports whether it responded.
  /// Errors: those of `Connection::open` and `Connection::run`.
  [[nodiscard]] Result<Poll> poll(const WaitLimit& limit, Reached& reached);

 private:
  [[nodiscard]] Result<Poll> query_server(const WaitLimit& limit);
  [[nodiscard]] Result<std::vector<Slot>> read_slots(const WaitLimit& limit);
  [[nodiscard]] Result<std::vector<Follower>> read_followers(const WaitLimit& limit);
  [[nodiscard]] std::map<std::uint32_t, std::uint64_t> read_ends(std::uint32_t timeline,
                                                                 const WaitLimit& limit);

  const Address& address_;
  const Followers followers_;
  std::unique_ptr<Connection> connection_;
  /// Highest timeline seen on this connection. A standby sometimes reports an outdated one.
  std::uint32_t timeline_ = 0;
  Duration round_trip_{};  ///< of the fastest poll on this connection
  std::optional<std::uint32_t> read_history_of_;
  std::vector<Slot> slots_;
  MonoTime slots_due_{};
};

/// Parses a timeline history file, with lines like "1\t0/40262A8\tno recovery target specified".
[[nodiscard]] std::map<std::uint32_t, std::uint64_t> parse_timeline_history(std::string_view text);

}  // namespace godwit::postgres
