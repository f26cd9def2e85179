#include "sim/swarm/judge.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "sim/swarm/recovery.h"

namespace godwit::swarm {
namespace {

using Operations = std::vector<const Operation*>;

/// Returns true if G2 orders a failed write before a later acknowledged write. G2 applies to each
/// thing that is set separately: a key's versions, tags and locks, and each setting of a bucket.
/// The deletion of a bucket sets all of them.
bool changes_same_thing(const Request& failed, const Request& acknowledged) {
  const auto thing = [](const Request& request) {
    if (request.verb <= Verb::remove_version) return std::pair(Verb::put, request.key);
    if (request.verb == Verb::delete_bucket) return std::pair(Verb::create_bucket, request.key);
    if (request.bucket.empty()) return std::pair(Verb::create_key, request.key);
    return std::pair(request.verb, request.version);
  };
  return acknowledged.verb == Verb::delete_bucket || thing(failed) == thing(acknowledged);
}

/// Orders each optional write that `is_ordered` before the later required writes of the same thing.
void order_optional_writes(std::vector<Candidate>& candidates,
                           bool (*is_ordered)(const Operation&)) {
  for (Candidate& candidate : candidates) {
    const Operation& write = *candidate.operation;
    candidate.precedes.clear();
    if (!candidate.is_optional || candidate.may_overtake || !is_ordered(write)) continue;
    for (std::size_t i = 0; i < candidates.size(); ++i) {
      const Operation& later = *candidates[i].operation;
      if (!candidates[i].is_optional && later.is_write() && later.is_ok() &&
          later.start > write.end && changes_same_thing(write.request, later.request)) {
        candidate.precedes.push_back(i);
      }
    }
  }
}

bool has_failed(const Operation& write) { return write.response.status == Status::failed; }
bool has_succeeded(const Operation& write) { return write.is_ok(); }

/// Searches for an order of the candidates of one reign and its past.
template <class Model>
std::optional<DeadEnd> search_reign(Model model, std::vector<Candidate> candidates) {
  if constexpr (std::is_same_v<Model, KeyModel>) {
    // The final listing of another reign says nothing about this reign's versions.
    Operations operations(candidates.size());
    std::ranges::transform(candidates, operations.begin(), &Candidate::operation);
    model.hindsight.final_ids = KeyModel::Hindsight::of(operations).final_ids;
  }
  order_optional_writes(candidates, has_failed);
  return Search(model, candidates).run();
}

Operations without_declined(Operations operations) {
  std::erase_if(operations,
                [](const Operation* each) { return each->response.status == Status::declined; });
  return operations;
}

/// Lists the operations up to the dead end, and marks the one that the model cannot explain.
std::string evidence(Operations operations, const DeadEnd& end) {
  std::ranges::stable_sort(operations, {}, &Operation::start);
  std::string text;
  for (const Operation* const operation : operations) {
    const bool is_dead_end = operation == end.operation;
    if (end.operation != nullptr && operation->start > end.operation->end) break;
    if (operation->is_final && !is_dead_end) continue;
    text += fmt::format("\n  {} {}", is_dead_end ? '!' : ' ', operation->to_string());
  }
  return end.state.empty() ? text : text + "\n    at '!', the model has " + end.state;
}

/// Returns true if `read` shows a version whose deletion by ID was acknowledged earlier.
bool shows_deleted_version(const Operation& read, const Operations& operations) {
  return std::ranges::any_of(operations, [&](const Operation* removal) {
    const Request& request = removal->request;
    return request.verb == Verb::remove_version && request.version != kNullId && removal->is_ok() &&
           removal->end < read.start &&
           std::ranges::count(read.response.versions, request.version, &ShownVersion::id) > 0;
  });
}

/// Returns true if a search of `candidates` gets past the operation `dead_end`.
template <class Model>
bool gets_past(const Operation& dead_end, const Model& model,
               const std::vector<Candidate>& candidates) {
  const std::optional<DeadEnd> end = Search(model, candidates).run();
  return !end || (end->operation != nullptr && end->operation->end > dead_end.end);
}

/// Returns a failed write that would explain the dead end if G2 did not hold, or null.
template <class Model>
const Operation* find_late_write(const Operation& dead_end, const Model& model,
                                 std::vector<Candidate> candidates) {
  for (Candidate& candidate : candidates) {
    // A late creation or deletion of the bucket would explain almost any response.
    const Verb verb = candidate.operation->request.verb;
    if (candidate.precedes.empty() || verb == Verb::create_bucket || verb == Verb::delete_bucket)
      continue;
    std::vector<std::size_t> constraints = std::exchange(candidate.precedes, {});
    if (gets_past(dead_end, model, candidates)) return candidate.operation;
    candidate.precedes = std::move(constraints);
  }
  return nullptr;
}

class Judge {
 public:
  Judge(const History& history, const Expectations& expectations, Exemptions& exemptions)
      : expectations_(expectations), exemptions_(exemptions) {
    std::set<std::string> deleted;
    for (const Operation& operation : history) {
      if (operation.request.verb == Verb::delete_bucket) deleted.insert(operation.request.bucket);
    }
    for (const Operation& operation : history) {
      const Request& request = operation.request;
      if (!operation.is_decided() && !operation.is_write()) continue;

      if (request.bucket.empty()) {
        access_keys_[request.key].push_back(&operation);
        continue;
      }
      if (!request.key.empty()) keys_[{request.bucket, request.key}].push_back(&operation);
      if (request.key.empty() || BucketModel::observes_bucket(operation) ||
          (!operation.is_write() && deleted.contains(request.bucket) &&
           !exemptions_.excuse(Exemption::deleted_bucket))) {
        buckets_[request.bucket].push_back(&operation);
      }
    }
  }

  std::vector<Violation> run() {
    Failovers forced;
    std::ranges::copy_if(expectations_.failovers, std::back_inserter(forced), &Failover::is_forced);
    for (const auto& [name, operations] : buckets_) {
      if (forced.empty() && !may_lose_setting(operations))
        check("bucket " + name, BucketModel{&exemptions_}, operations);
    }
    for (const auto& [name, operations] : keys_) check_key(name.first, name.second, operations);
    for (const auto& [name, operations] : buckets_) {
      // The home group holds a part of a roaming bucket's state in any case.
      if (!expectations_.failovers.empty() && !name.starts_with(kRoamingPrefix))
        ordered_[name].push_back(
            subject_of("bucket " + name, BucketModel{&exemptions_}, operations));
    }
    for (const auto& [id, operations] : access_keys_) {
      const std::string name = "access key " + id;
      if (!expectations_.failovers.empty() &&
          !exemptions_.excuse(Exemption::overtaking_access_key)) {
        ordered_[""].push_back(subject_of(name, AccessKeyModel(), operations));
      } else if (forced.empty()) {
        check(name, AccessKeyModel(), operations);
      } else {  // An access key overtakes other writes, so it has its own recovery points.
        check_together({subject_of(name, AccessKeyModel(), operations)}, forced);
      }
    }
    for (const auto& [bucket, subjects] : ordered_) check_together(subjects, failovers_of(bucket));
    return std::move(violations_);
  }

 private:
  /// Returns true if further violations do not matter.
  [[nodiscard]] bool is_decided() const { return exemptions_.is_trial() && !violations_.empty(); }

  /// Returns true if a failover may undo a setting that was visible, but never acknowledged. Only
  /// the search for recovery points can then explain the bucket.
  [[nodiscard]] bool may_lose_setting(const Operations& operations) const {
    if (expectations_.failovers.empty()) return false;
    return std::ranges::any_of(operations, [this](const Operation* each) {
      return each->request.key.empty() && !each->is_decided() &&
             each->start < expectations_.failovers.back().time;
    });
  }

  [[nodiscard]] Failovers failovers_of(const std::string& bucket) const {
    if (!bucket.starts_with(kRoamingPrefix)) return expectations_.failovers;
    Failovers both;
    std::ranges::merge(expectations_.failovers, expectations_.home_failovers,
                       std::back_inserter(both), {}, &Failover::time, &Failover::time);
    return both;
  }

  template <class Model>
  [[nodiscard]] JudgedSubject subject_of(std::string name, const Model& model,
                                         const Operations& operations) const {
    return {std::move(name), candidates_of<Model>(without_declined(operations)),
            std::bind_front(search_reign<Model>, model)};
  }

  void check_together(const std::vector<JudgedSubject>& subjects, const Failovers& failovers) {
    if (is_decided()) return;
    if (auto violation = judge_recovery(subjects, failovers, expectations_.archive, exemptions_))
      violations_.push_back(*std::move(violation));
  }

  /// Returns the earliest time at which `operation` may take effect.
  [[nodiscard]] Duration earliest_of(const Operation& operation) const {
    const Duration start = operation.start;
    if (operation.request.verb == Verb::get && !operation.is_final &&
        expectations_.max_staleness > Duration::zero() &&
        exemptions_.excuse(Exemption::max_staleness))
      return start - expectations_.max_staleness;
    if (!operation.is_cached_read() || (operation.is_final && expectations_.are_final_copies_fresh))
      return start;
    const Exemption stale =
        operation.is_final ? Exemption::unrefreshed_settings : Exemption::stale_settings;
    const bool may_be_cut_off = expectations_.first_fault < start && exemptions_.excuse(stale);
    return (may_be_cut_off ? expectations_.first_fault : start) - Expectations::kMaxCacheAge;
  }

  template <class Model>
  [[nodiscard]] std::vector<Candidate> candidates_of(const Operations& operations) const {
    // Without a primary, a delete removes only the puts that its node has seen. Any write up to the
    // last delete may therefore be the one that survives.
    const bool has_primary = expectations_.promise != Promise::last_write_wins;
    Duration last_delete = Duration::min();
    for (const Operation* const operation : operations) {
      const Request& request = operation->request;
      if (!has_primary && request.verb == Verb::remove)
        last_delete = std::max(last_delete, operation->end);
    }
    std::set<std::string> shown;
    for (const Operation* const operation : operations) {
      for (const ShownVersion& version : operation->response.versions)
        shown.insert(version.content);
      if (operation->request.expected) shown.insert(*operation->request.expected);
    }
    std::vector<Candidate> candidates;
    for (const Operation* const operation : operations) {
      const bool may_lose =
          operation->request.verb <= Verb::remove && operation->start <= last_delete;
      const Request& request = operation->request;
      const bool is_unseen = request.verb == Verb::put && !operation->is_ok() &&
                             !request.expected && request.lock == Lock() &&
                             !shown.contains(request.value);
      const bool is_observer = std::is_same_v<Model, BucketModel> && !request.key.empty();
      candidates.push_back({operation,
                            earliest_of(*operation),
                            !operation->is_decided() || may_lose,
                            {},
                            is_unseen,
                            is_observer});
    }
    std::ranges::stable_sort(candidates, {}, &Candidate::earliest);
    order_optional_writes(candidates, has_primary ? has_failed : has_succeeded);
    return candidates;
  }

  [[nodiscard]] KeyModel model_of(const std::string& bucket, const std::string& key) {
    KeyModel model{.may_be_versioned = false,
                   .allows_hidden_writes = expectations_.promise != Promise::linearizable};
    const auto sets_hold = [](const Operation* each) {
      return each->request.verb == Verb::set_hold;
    };
    model.replays_locks = std::ranges::any_of(expectations_.failovers, &Failover::is_forced) &&
                          std::ranges::any_of(keys_.at({bucket, key}), sets_hold) &&
                          exemptions_.excuse(Exemption::replayed_protection);
    Duration versioned_since = Duration::max();
    bool may_stop_versioning = false;
    for (const Operation* const operation : buckets_[bucket]) {
      const auto [verb, value] = std::tie(operation->request.verb, operation->request.value);
      const bool enables = value == "Enabled" || value == kWithLock;
      // A delete adds a marker even if versioning has only ever been suspended.
      model.may_be_versioned |= enables || value == "Suspended";
      if (enables && operation->is_ok())
        versioned_since = std::min(versioned_since, operation->end);
      may_stop_versioning |= value == "Suspended" || verb == Verb::delete_bucket;
      if (verb == Verb::set_lifecycle && !value.empty() && key.starts_with(value)) {
        model.expires_after = expectations_.lifecycle_day;
      }
    }
    model.hindsight = KeyModel::Hindsight::of(keys_.at({bucket, key}));
    const auto is_early = [&](const Operation* operation) {
      return operation->start < versioned_since;
    };
    model.may_be_unversioned =
        may_stop_versioning || std::ranges::any_of(keys_.at({bucket, key}), is_early);
    return model;
  }

  void check_key(const std::string& bucket, const std::string& key, Operations operations) {
    const KeyModel model = model_of(bucket, key);
    std::ranges::copy_if(
        buckets_[bucket], std::back_inserter(operations),
        [](const Operation* each) { return each->request.verb == Verb::delete_bucket; });
    std::erase_if(operations, [&](const Operation* operation) {
      const bool has_effect =
          operation->is_write() && operation->response.status != Status::refused;
      return model.allows_hidden_writes && !has_effect && !operation->is_final;
    });
    const std::string name = fmt::format("key {}/{}", bucket, key);
    if (failovers_of(bucket).empty()) return check(name, model, operations);
    JudgedSubject subject = subject_of(name, model, operations);
    subject.may_expire = model.expires_after.has_value();
    ordered_[bucket].push_back(std::move(subject));
  }

  template <class Model>
  void check(const std::string& subject, const Model& model, const Operations& operations) {
    if (is_decided()) return;
    const std::vector<Candidate> candidates = candidates_of<Model>(without_declined(operations));
    const std::optional<DeadEnd> end = Search(model, candidates).run();
    if (!end) return;
    std::string rule = end->reason;
    if (end->operation == nullptr || exemptions_.is_trial())
      return violations_.push_back({rule, subject + evidence(operations, *end)});
    rule = find_cause(*end->operation, model, operations).value_or(rule);
    if (expectations_.promise == Promise::last_write_wins) rule.insert(0, "without a primary, ");
    violations_.push_back({rule, subject + evidence(operations, *end)});
  }

  /// Returns a better name for a violation than the model's reason, if the history suggests one.
  template <class Model>
  [[nodiscard]] std::optional<std::string> find_cause(const Operation& dead_end, const Model& model,
                                                      const Operations& operations) const {
    if (shows_deleted_version(dead_end, operations))
      return "a version returns after its deletion by ID";
    if (gets_past(dead_end, model, candidates_of<Model>(operations)))
      return "a write has an effect although its error denies any";
    if (expectations_.promise == Promise::last_write_wins) return std::nullopt;
    const Operation* const late =
        find_late_write(dead_end, model, candidates_of<Model>(without_declined(operations)));
    if (late == nullptr) return std::nullopt;
    return fmt::format("a failed {} overtakes a later write", name_of(late->request.verb));
  }

  const Expectations& expectations_;
  Exemptions& exemptions_;
  std::map<std::pair<std::string, std::string>, Operations> keys_;  ///< by bucket and key
  std::map<std::string, Operations> buckets_;
  std::map<std::string, Operations> access_keys_;
  /// The subjects that share recovery points, by bucket. Each bucket advances on its own.
  std::map<std::string, std::vector<JudgedSubject>> ordered_;
  std::vector<Violation> violations_;
};

}  // namespace

std::vector<Violation> judge(const History& history, const Expectations& expectations,
                             Exemptions* used) {
  // A search also consults exemptions on the paths that it abandons, so these counts prove nothing.
  Exemptions consulted;
  std::vector<Violation> violations = Judge(history, expectations, consulted).run();
  if (used == nullptr || !violations.empty()) return violations;
  for (const auto& [exemption, count] : consulted.uses()) {
    Exemptions trial(exemption);
    if (!Judge(history, expectations, trial).run().empty()) used->excuse(exemption);
  }
  return violations;
}

}  // namespace godwit::swarm
