#pragma once

#include <string>

#include "patroni/state.h"

namespace godwit::patroni {

/// The result of connecting to a port.
enum class Port : std::uint8_t {
  open,
  refused,  ///< the machine is up, but nothing listens on the port
  silent    ///< no response, which proves nothing
};

/// The observations from one round of probing a suspected leader.
struct Evidence {
  Port postgres = Port::silent;          ///< the leader's PostgreSQL port
  Port patroni = Port::silent;           ///< the leader's Patroni port
  bool patroni_reports_stopped = false;  ///< Patroni reports that PostgreSQL is not running
  std::size_t others = 0;                ///< members other than the leader
  std::size_t responding = 0;            ///< of `others`, those that reported their WAL status
  std::size_t streaming = 0;             ///< of `responding`, those streaming from the leader
  std::size_t recently_contacted = 0;    ///< of `streaming`, those with a very recent message
  std::string veto = {};                 ///< from `why_no_early_failover`
};

/// Returns "" if the evidence proves that the leader is dead, otherwise the reason for doubt.
[[nodiscard]] std::string why_not_proven_dead(const Evidence& evidence);

/// Returns true if neither this node nor the standbys can reach the leader's machine. Only a fence
/// command can then confirm that the machine is off.
[[nodiscard]] bool is_silent(const Evidence& evidence);

}  // namespace godwit::patroni
