#pragma once

#include <cstdint>
#include <initializer_list>
#include <string_view>

#include "base/duration.h"

namespace godwit::swarm {

/// A small random generator for the choices of a plan, a client or an operator. Its numbers depend
/// only on the constructor's arguments, and not on how many numbers the code under test has drawn.
/// A seed therefore keeps its requests and faults when godwit changes or a fault is left out.
///
/// Source: Steele, Lea, Flood: "Fast Splittable Pseudorandom Number Generators", OOPSLA 2014.
class Dice {
 public:
  explicit Dice(std::initializer_list<std::uint64_t> seeds) {
    for (const std::uint64_t seed : seeds) state_ = next() ^ seed;
  }
  /// Creates dice that are independent of those for any other name.
  Dice(std::uint64_t seed, std::string_view name) {
    for (const char letter : name) seed = Dice{seed, static_cast<std::uint64_t>(letter)}.next();
    state_ = next() ^ seed;  // NOLINT(*-prefer-member-initializer): `next` reads the state
  }

  std::uint64_t next() {
    std::uint64_t mixed = state_ += 0x9e3779b97f4a7c15;
    mixed = (mixed ^ (mixed >> 30U)) * 0xbf58476d1ce4e5b9;
    mixed = (mixed ^ (mixed >> 27U)) * 0x94d049bb133111eb;
    return mixed ^ (mixed >> 31U);
  }
  /// Returns a number from 0 to `limit` - 1. REQUIRES: `limit` is positive.
  std::size_t below(std::size_t limit) { return next() % limit; }
  /// Returns true in `percent` of 100 calls.
  bool chance(std::size_t percent) { return below(100) < percent; }
  /// REQUIRES: `shortest` is less than `longest`.
  Duration between(Duration shortest, Duration longest) {
    return shortest + Duration(below(static_cast<std::size_t>((longest - shortest).count())));
  }
  /// Returns an element of a container that is not empty.
  template <class Container>
  const auto& any_of(const Container& all) {
    return all[below(all.size())];
  }

 private:
  std::uint64_t state_ = 0;
};

}  // namespace godwit::swarm
