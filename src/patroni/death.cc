#include "patroni/death.h"

namespace godwit::patroni {

std::string what_speaks_for_life(const Evidence& evidence) {
  if (evidence.is_paused) return "Patroni is paused";
  if (evidence.postgres == Port::open) return "its PostgreSQL takes connections";
  if (evidence.postgres == Port::silent) return "its machine is silent, which proves nothing";
  if (evidence.patroni == Port::silent) return "its Patroni is silent, which proves nothing";
  if (evidence.patroni == Port::open && !evidence.patroni_says_stopped) {
    return "its Patroni does not say that PostgreSQL has stopped";
  }
  if (evidence.streaming > 0) {
    return std::to_string(evidence.streaming) + " standbys still get WAL from it";
  }
  if (evidence.answering * 2 <= evidence.others) {
    return "only " + std::to_string(evidence.answering) + " of the " +
           std::to_string(evidence.others) + " other members answer";
  }
  return "";
}

bool is_silent(const Evidence& evidence) {
  const bool are_we_cut_off = evidence.answering * 2 <= evidence.others;
  return evidence.postgres == Port::silent && evidence.patroni == Port::silent &&
         evidence.hearing == 0 && !are_we_cut_off && !evidence.is_paused;
}

}  // namespace godwit::patroni
