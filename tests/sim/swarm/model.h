#pragma once

#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sim/swarm/exemptions.h"
#include "sim/swarm/operation.h"

/// The reference model of S3: what one server without faults does with a key, a bucket and an
/// access key. The model shares no code with godwit.
///
/// `next(state, operation)` returns the states that can follow if the operation takes effect in
/// `state`, or the reason why the operation's response is impossible there. Several states can
/// follow a write whose response is unknown.
///
/// Source: the Amazon S3 User Guide, "Retaining multiple versions of objects" and "Locking
/// objects".
namespace godwit::swarm {

template <class State>
using Step = std::expected<std::vector<State>, std::string_view>;

/// A key with its versions, their tags and their locks.
struct KeyModel {
  struct Version {
    std::string id;       ///< empty if no response shows the ID
    std::string content;  ///< empty for a delete marker
    Duration written{};   ///< the earliest possible time; only set if the key can expire
    Lock lock = {};
    std::string tag = {};
    Duration tagged{};      ///< when the request that set `tag` ended
    bool was_held = false;  ///< only set with `replays_locks`
    auto operator<=>(const Version&) const = default;
  };
  using State = std::vector<Version>;  ///< newest first

  // The bucket's settings belong to BucketModel, which checks the responses against them. These
  // two flags only limit the possible effects of a write whose response is unknown.
  bool may_be_versioned = true;
  bool may_be_unversioned = true;
  /// If present, a lifecycle rule may hide any version of this age, and delete the version unless
  /// it is locked. The rule's own delete markers are not modelled, so all markers are ignored.
  std::optional<Duration> expires_after = {};
  /// The group has no primary, so a write may have missed earlier writes. Tags are not compared.
  bool allows_hidden_writes = false;
  /// A forced failover may have lost a retention. Its replay also restores the hold of that time.
  bool replays_locks = false;

  /// What the whole history reveals. Without this knowledge, the search would try every order of
  /// concurrent writes, and every position for each write without a response.
  struct Hindsight {
    std::set<std::string> contents = {};  ///< that any response has shown
    /// The contents of the versions that reads have shown but no write has reported, by ID.
    std::map<std::string, std::string> unclaimed = {};
    /// The IDs in the final listing, newest first. A version that has ever existed is either in
    /// that listing, or was deleted by a client that had seen its ID, or has expired.
    std::optional<std::vector<std::string>> final_ids = {};
    /// Those of `final_ids` that name delete markers, which lifecycle rules add too.
    std::set<std::string> final_markers = {};
    /// The conditional puts during which another write of the key may have taken effect.
    std::set<const Operation*> raced = {};

    /// Collects the knowledge from all operations on one key.
    [[nodiscard]] static Hindsight of(const std::vector<const Operation*>& operations);
  };
  Hindsight hindsight = {};

  [[nodiscard]] Step<State> next(const State& state, const Operation& operation) const;
  [[nodiscard]] static std::string describe(const State& state);
};

/// A bucket with its settings. The responses to object requests count as reads of the bucket.
struct BucketModel {
  struct State {
    bool exists = false;
    std::string versioning = {};  ///< "", "Enabled" or "Suspended"
    bool has_lock = false;
    std::string hidden_key = {};  ///< the key that the policy denies; empty without a policy
    std::string location = {};
    auto operator<=>(const State&) const = default;
  };

  Exemptions* exemptions = nullptr;  ///< never null

  /// Returns true if the response to an object request depends on the state of the bucket.
  [[nodiscard]] static bool observes_bucket(const Operation& operation);
  [[nodiscard]] Step<State> next(const State& state, const Operation& operation) const;
  [[nodiscard]] static std::string describe(const State& state);
};

struct AccessKeyModel {
  struct State {
    std::string secret = {};  ///< empty if the key does not exist
    bool may_read = false;
    auto operator<=>(const State&) const = default;
  };

  [[nodiscard]] static Step<State> next(const State& state, const Operation& operation);
  [[nodiscard]] static std::string describe(const State& state);
};

}  // namespace godwit::swarm
