#pragma once

#include <string>
#include <vector>

#include "patroni/state.h"

namespace godwit::patroni {

/// What came of connecting to a port.
enum class Port : std::uint8_t {
  open,
  refused,  ///< the machine answers, and nobody listens
  silent    ///< nothing is proven
};

/// What one look at a leader that seems to be gone has found.
struct Evidence {
  Port postgres = Port::silent;       ///< of the leader
  Port patroni = Port::silent;        ///< the same
  bool patroni_says_stopped = false;  ///< it answers, and says that PostgreSQL does not run
  std::size_t others = 0;             ///< members beside the leader
  std::size_t answering = 0;          ///< of them: have told whether WAL reaches them
  std::size_t streaming = 0;          ///< of them: get WAL
  std::size_t hearing = 0;            ///< of them: have just got something from the leader
  bool is_paused = false;
};

/// "": it is dead. Else why that is not proven.
[[nodiscard]] std::string what_speaks_for_life(const Evidence& evidence);

/// Whether the leader's machine may have ended, which only a fence command can prove.
[[nodiscard]] bool is_silent(const Evidence& evidence);

}  // namespace godwit::patroni
