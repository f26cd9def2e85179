#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "sim/swarm/plan.h"
#include "store/store.h"

/// Faults of a store that affect single objects, and never heal.
namespace godwit::swarm {

/// How one store refuses the objects below `kRefusedPrefix`, and their older versions.
struct RefusalRule {
  enum class Calls : std::uint8_t {
    writes,
    marked_writes,  ///< of objects with `kRefusedMetadata`, so that a key has good versions too
    reads,          ///< of bodies; also HEAD, for an object that existed before the group
  };

  std::string store;
  Calls calls = Calls::writes;
  unsigned status = 403;  ///< of the store's HTTP response
  Duration start{};       ///< counts from the start of the run

  [[nodiscard]] static RefusalRule draw(const Plan& plan);
  [[nodiscard]] std::string to_string() const;
};

/// Applies `rule` to a store. `world` is the shared world, and must outlive the store.
[[nodiscard]] std::unique_ptr<Store> with_refusals(std::unique_ptr<Store> inner, World& world,
                                                   RefusalRule rule);

/// The steady rate at which a store receives large bodies.
struct Pace {
  Bytes bytes_per_second = 0;
  std::function<bool()> applies;  ///< called for each piece; false delivers the piece at once
  Bytes min_size = 512 * kKiB;
  Bytes max_size = kGiB;
};

[[nodiscard]] std::unique_ptr<Store> with_slow_uploads(std::unique_ptr<Store> inner, Pace pace);

/// What a store lacks.
struct StoreLimits {
  bool has_conditions = true;
  bool has_copies = true;
};

/// A request that needs a missing capability fails with `unsupported`.
[[nodiscard]] std::unique_ptr<Store> with_limits(std::unique_ptr<Store> inner, StoreLimits limits);

}  // namespace godwit::swarm
