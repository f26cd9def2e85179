#pragma once

#include "sim/swarm/run.h"

namespace godwit::swarm {

/// The sizes of a strict run.
struct Load {
  Bytes bytes_per_second = 0;  ///< of the links, with `Ingredient::narrow_links`
  Bytes large_size = 0;        ///< of the object of `Ingredient::large_upload`
  Bytes small_size = 0;        ///< of the objects of `Ingredient::busy_link`

  [[nodiscard]] static Load draw(std::uint64_t seed);
};

/// Runs a group without faults whose sites are 100 ms apart, and judges its speed and its traffic
/// (performance.h). The clients write at the primary's node, in two phases:
///
/// 1. For `Load::large_size` bytes' time on a narrow link, an application writes, overwrites and
///    deletes small objects. With `large_upload`, another client meanwhile overwrites an object in
///    another bucket.
/// 2. With `busy_link`, eight clients write objects of `Load::small_size` as fast as they can.
///
/// Throughout, a client at each node reads and lists, and a direct reader watches the stores. A
/// phase ends when all stores show its writes, and its traffic is judged on its own. Every request
/// must succeed, and the reference model must explain the responses.
[[nodiscard]] Report run_strictly(const Plan& plan, const Load& load, Detail detail);

}  // namespace godwit::swarm
