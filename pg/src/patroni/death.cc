#include "patroni/death.h"

#include <fmt/format.h>

namespace godwit::patroni {

std::string why_not_proven_dead(const Evidence& evidence) {
  if (!evidence.veto.empty()) return evidence.veto;
  if (evidence.postgres == Port::open) return "the leader's PostgreSQL accepts connections";
  if (evidence.postgres == Port::silent)
    return "the leader's machine is unreachable but may be running";
  if (evidence.patroni == Port::silent)
    return "the leader's Patroni is unreachable but may be running";
  if (evidence.patroni == Port::open && !evidence.patroni_reports_stopped) {
    return "the leader's Patroni does not report that PostgreSQL has stopped";
  }
  if (evidence.streaming > 0) {
    return fmt::format("{} standbys still receive WAL from the leader", evidence.streaming);
  }
  if (evidence.responding * 2 <= evidence.others) {
    return fmt::format("only {} of the {} other members respond", evidence.responding,
                       evidence.others);
  }
  return "";
}

bool is_silent(const Evidence& evidence) {
  const bool are_we_cut_off = evidence.responding * 2 <= evidence.others;
  return evidence.postgres == Port::silent && evidence.patroni == Port::silent &&
         evidence.recently_contacted == 0 && !are_we_cut_off && evidence.veto.empty();
}

}  // namespace godwit::patroni
