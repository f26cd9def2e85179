#pragma once

#include <map>

#include "godwit/types.h"
#include "replica/log/log.pb.h"

// The rules by which the stores of a mesh converge. All functions are pure.
//
// Each write has a unique ID, its *dot*. For each key, a store keeps the versions that no write has
// replaced, and a *context*: a version vector of all the key's writes that the store has seen.
//
//   A write that the context does not cover is new. A covered write that is not listed is replaced.
//
// Source: Almeida, Baquero, Goncalves, Preguica, Fonte: "Scalable and Accurate Causality Tracking
// for Eventually Consistent Stores", DAIS 2014.
namespace godwit::mesh {

namespace format = log::format;

/// The counter is a time, so that a restored or emptied store never repeats a dot.
struct Dot {
  std::string writer;
  std::uint64_t counter = 0;

  auto operator<=>(const Dot&) const = default;
};

/// The last seen counter of each writer.
using VersionVector = std::map<std::string, std::uint64_t>;

[[nodiscard]] bool covers(const VersionVector& context, const Dot& dot);
void extend(VersionVector& context, const VersionVector& other);

struct Sibling {
  Dot dot;
  format::Row row;
};

/// The state of one key at one store. Logs and messages have this struct, so new members go at the
/// end.
struct KeyVersions {
  std::string key;
  VersionVector context = {};
  std::vector<Sibling> versions = {};  ///< concurrent; the first is the current one
  /// The last write is only inferred from the store's objects, so keep the version that it
  /// replaces.
  bool is_inferred = false;

  [[nodiscard]] bool lists(const Dot& dot) const;
};

/// Returns true if merging `offer` would change `own`.
[[nodiscard]] bool is_news(const KeyVersions& offer, const KeyVersions& own);

/// Returns the versions that neither side has replaced. The result is the same in any order, and a
/// repetition changes nothing. The current version is the latest, or the earliest under
/// ConflictPolicy::first_write_wins.
[[nodiscard]] KeyVersions join(const KeyVersions& own, const KeyVersions& offer,
                               ConflictPolicy policy);

/// Returns true if `copy`, an object of another program, may merely repeat `original`, as in two
/// prefilled stores. Never holds in both directions, so no two stores drop each other's original.
[[nodiscard]] bool may_repeat(const Sibling& copy, const Sibling& original);

}  // namespace godwit::mesh
