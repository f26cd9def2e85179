#include "sim/swarm/liveness.h"

#include <fmt/format.h>

namespace godwit::swarm {

using namespace std::chrono_literals;

bool Loss::permits_writes() const {
  if (mode == Mode::async || on_insufficient_acks == OnInsufficientAcks::degrade) return true;
  // A failover puts the former primary behind, but only an operator gives up a `sync` target.
  return survivors >= 2 && (mode == Mode::semi_sync || is_primary);
}

Duration Loss::max_outage() const {
  if (has_slow_witness) return is_primary ? 40s : 20s;
  return (is_primary ? 8s : 6s) + (awaits_takeover ? 8s : 0s);
}

std::optional<Violation> judge_outage(const Loss& loss, const Outage& outage,
                                      Exemptions& exemptions) {
  const auto check = [&](const char* requests,
                         std::optional<Duration> length) -> std::optional<Violation> {
    if (length && *length <= loss.max_outage()) return std::nullopt;
    return Violation{
        fmt::format("{} {} after the loss of {}", requests, length ? "resume late" : "never resume",
                    loss.is_primary ? "the primary" : "a target"),
        fmt::format("the limit is {} s{}", seconds_of(loss.max_outage()),
                    length ? fmt::format(", and the outage took {} s", seconds_of(*length)) : "")};
  };
  if (auto late = check("writes", outage.of_writes)) {
    if (loss.permits_writes()) return late;
    exemptions.excuse(Exemption::too_few_targets);
  } else if (outage.of_writes > Loss{.is_primary = loss.is_primary}.max_outage()) {
    exemptions.excuse(loss.has_slow_witness ? Exemption::slow_witness
                                            : Exemption::awaited_takeover);
  }
  return check("reads", outage.of_reads);
}

}  // namespace godwit::swarm
