#pragma once

#include <map>
#include <memory>
#include <string>

#include "sim/cluster.h"
#include "sim/swarm/plan.h"
#include "sim/swarm/story.h"

namespace godwit::swarm {

/// Flips bits in the objects, older versions and parts of one store, which keeps their ETags.
///
/// A bit flips only while another store holds the object. The flip follows copies within the store,
/// and lasts until the object is written again, or until `Plan::end`. Later faults may destroy the
/// good copy, so that end spares the judge an exemption: damage that godwit has spread to other
/// objects or stores remains, and breaks the final checks.
class BitRot {
 public:
  /// The offset of the damaged byte, by key.
  using Flips = std::map<std::string, Bytes>;

  /// All arguments must outlive this object.
  BitRot(World& world, const Plan& plan, sim::Cluster& cluster, Story& story);

  /// Returns the store `name` with its flips. The result must not be used after this object ends.
  [[nodiscard]] std::unique_ptr<Store> wrap(const std::string& name, std::unique_ptr<Store> store);
  /// Flips a few bits per second until `Plan::end`.
  [[nodiscard]] asio::awaitable<void> run();

  /// Returns the time of the first flip, or the maximum.
  [[nodiscard]] Duration first_flip() const { return first_flip_; }
  [[nodiscard]] bool has_struck(const std::string& store) const {
    return store == victim_ && first_flip_ != Duration::max();
  }
  /// Returns true if a store's refusal of a damaged object may prevent its repair.
  [[nodiscard]] bool has_struck_refused_key() const { return has_struck_refused_key_; }

 private:
  [[nodiscard]] asio::awaitable<bool> has_good_copy(const ListEntry& object);
  [[nodiscard]] asio::awaitable<bool> has_other_spare(const ListEntry& spare);

  const Context context_;
  const Plan& plan_;
  sim::Cluster& cluster_;
  Story& story_;
  const std::string victim_;
  Flips flips_;
  bool has_struck_refused_key_ = false;
  Duration first_flip_ = Duration::max();
};

}  // namespace godwit::swarm
