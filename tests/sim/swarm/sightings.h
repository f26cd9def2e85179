#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/swarm/judge.h"

/// The judge of what a program sees that reads a store's plain objects without godwit.
namespace godwit::swarm {

/// The plain objects of one store at one moment. Times count from the start of the run.
struct Sighting {
  std::string store;
  Duration start{};
  Duration end{};
  /// At `start`, the primary's status said that the store had caught up, with a lag of zero.
  bool has_no_lag = false;
  std::map<std::string, std::string> contents = {};  ///< by `path_of`

  /// Returns the content of the request's key, or "" if the store has no such object.
  [[nodiscard]] std::string content_for(const Request& request) const;
};
using Sightings = std::vector<Sighting>;

[[nodiscard]] std::string path_of(const Request& request);
/// Returns the content that a plain object has after a put or a delete. "" stands for no object.
[[nodiscard]] std::string plain_content(const Request& write);

/// Checks that every object has a body that some client had begun to write to that key. The write
/// may have failed, because a store can show a body before its commit.
[[nodiscard]] std::optional<Violation> judge_bodies(const History& history,
                                                    const Sightings& sightings);

/// Checks that a store without lag shows the current state of each key for which the responses
/// allow only one state. That state follows from a final read, or from an acknowledged put or
/// delete that began after all other writes of the key had ended. From `unsettled_from` on,
/// acknowledged writes can be lost, or overwritten by a late request, so only final reads count.
[[nodiscard]] std::optional<Violation> judge_currency(const History& history,
                                                      const Sightings& sightings,
                                                      Duration unsettled_from = Duration::max());

}  // namespace godwit::swarm
