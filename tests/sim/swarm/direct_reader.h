#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sim/swarm/client.h"
#include "sim/swarm/sightings.h"

namespace godwit::swarm {

/// A program that reads the plain objects of every store without godwit, as a web server or a
/// restore script would. It sits next to each store, so it uses no link and notices no outage.
/// sightings.h judges what the program has seen. REQUIRES: the clients encrypt no object.
class DirectReader {
 public:
  /// `clients` send all writes. They and the other arguments must outlive this object.
  DirectReader(World& world, sim::Cluster& cluster, std::vector<const Client*> clients)
      : context_(world), cluster_(cluster), clients_(std::move(clients)) {}

  /// Reads all stores once per `interval`, until `stop`.
  void start(Duration interval) { task_.spawn(run(interval)); }
  /// Reads all stores a last time, if the program has started.
  [[nodiscard]] asio::awaitable<void> stop();

  [[nodiscard]] Sightings sightings() const;
  /// Returns true if the last sighting of each store has these contents, by path. "" is no object.
  [[nodiscard]] bool sees_everywhere(const std::map<std::string, std::string>& contents) const;
  /// Returns the violations of `judge_bodies` and `judge_currency`.
  [[nodiscard]] std::vector<Violation> judge(Duration unsettled_from = Duration::max()) const;

 private:
  /// The result of the last read of an object.
  struct Digest {
    ListEntry listed;
    Duration time{};
    std::string md5;
  };

  [[nodiscard]] asio::awaitable<void> run(Duration interval);
  [[nodiscard]] Task<Sighting> read_store(std::string name);
  [[nodiscard]] bool has_no_lag(const std::string& store);
  [[nodiscard]] std::string content_of(const std::string& digest) const;
  [[nodiscard]] Duration now() const { return context_.world().mono_now().time_since_epoch(); }

  const Context context_;
  sim::Cluster& cluster_;
  const std::vector<const Client*> clients_;
  CancelSource stopped_;
  TaskGroup task_{context_.world().executor()};
  std::map<std::string, std::map<std::string, Digest>> digests_;  ///< by store and key
  Sightings sightings_;  ///< with MD5s in place of the contents
};

}  // namespace godwit::swarm
