#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/swarm/client.h"
#include "sim/swarm/judge.h"

namespace godwit::swarm {

/// An unreliable webhook for all events of the bucket "docs", which compares them with the history.
class Subscriber {
 public:
  static constexpr const char* kWebhook = "subscriber";

  struct Event {
    std::string name;
    std::string version;
    std::string etag;
    std::string sequencer;
    bool is_late = false;  ///< an earlier event of the key had the same or a higher sequencer
  };
  using Events = std::vector<Event>;

  /// `story` must outlive this object.
  explicit Subscriber(Story& story) : story_(story) {}

  /// Returns a node's connection to this webhook.
  [[nodiscard]] std::unique_ptr<http::Transport> connect(World& world);
  /// Sets the bucket's rule. Returns false if that fails.
  [[nodiscard]] static asio::awaitable<bool> subscribe(sim::Cluster::Node& node);
  /// Checks that the events tell the story that the clients have seen. Unless `is_exact`, a write
  /// that no final read shows needs no event, and a lost write may have one.
  /// REQUIRES: no write follows the final reads.
  [[nodiscard]] std::vector<Violation> check(const Client& client, bool is_exact);

  [[nodiscard]] const Events& events_of(const std::string& key) { return events_[key]; }
  /// Makes the webhook reject all events.
  void set_down(bool is_down) { is_down_ = is_down; }

 private:
  void receive(const std::string& json);

  Story& story_;
  bool is_down_ = false;
  std::map<std::string, Events> events_;  ///< by key, in the order of their arrival
};

}  // namespace godwit::swarm
