#pragma once

#include <string>

#include "world/world.h"

namespace godwit {

/// Sends a state ("READY=1", "STOPPING=1", "WATCHDOG=1") to systemd as one datagram to
/// $NOTIFY_SOCKET. Does nothing if there is no listener. Does not block.
void notify_service_manager(World& world, const std::string& state);

/// Returns systemd's watchdog interval from $WATCHDOG_USEC, or nullopt if the watchdog is off.
[[nodiscard]] std::optional<Duration> watchdog_interval(World& world);

}  // namespace godwit
