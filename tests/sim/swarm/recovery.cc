#include "sim/swarm/recovery.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

namespace godwit::swarm {
namespace {

using Points = std::vector<Duration>;

constexpr const char* kTooComplex = "the failovers are too complex to check";

/// Returns true for a request that waits for a second store in every mode.
bool is_protection(const Request& request) {
  return request.verb >= Verb::remove_version && request.verb <= kLastWrite &&
         request.verb != Verb::set_tags;
}

/// Returns true for a revocation or a lock, which godwit replays when its store returns.
bool is_replayed(const Request& request) {
  return request.verb == Verb::revoke_key || request.verb == Verb::set_retention ||
         (request.verb == Verb::set_hold && request.value == "ON") ||
         (request.verb == Verb::set_right && request.value != kAllow);
}

bool may_have_written(const Operation& operation) {
  return operation.is_write() && operation.response.status != Status::refused;
}

/// Returns true if `other` may have destroyed the body of the acknowledged `put`.
bool may_destroy(const Operation& other, const Operation& put) {
  if (&other == &put || !may_have_written(other)) return false;
  if (other.end < put.start && other.response.status != Status::silent) return false;
  const std::vector<ShownVersion>& added = put.response.versions;
  if (other.request.verb == Verb::remove_version)
    return added.empty() || added.front().id == other.request.version;
  return other.request.verb <= Verb::remove && (added.empty() || added.front().id == kNullId);
}

/// Checks the reigns of one subject, and remembers the results.
class SubjectReigns {
 public:
  SubjectReigns(const JudgedSubject& subject, const Failovers& failovers, Exemptions& exemptions)
      : subject_(subject), failovers_(failovers), exemptions_(exemptions) {
    for (const Candidate& each : subject.candidates)
      placements_.push_back(Placement::of(*each.operation, each.earliest, failovers, exemptions));
  }

  [[nodiscard]] const JudgedSubject& subject() const { return subject_; }
  /// Returns the latest dead end of all failed checks.
  [[nodiscard]] const DeadEnd& furthest() const { return furthest_; }

  /// Returns true if the model explains the responses of a reign and of its past.
  [[nodiscard]] bool is_explained(const Lineage& lineage) {
    const std::size_t reign = lineage.reign();
    if (std::ranges::count(placements_, reign, &Placement::last) == 0) return true;
    std::vector<Fate> fates;
    for (std::size_t i = 0; i < placements_.size(); ++i) {
      const bool is_irrelevant =
          subject_.candidates[i].is_observer && placements_[i].first != reign;
      fates.push_back(is_irrelevant ? Fate::lost : lineage.fate_of(placements_[i]));
      if (placements_[i].operation->origin == kExternal && placements_[i].last <= reign &&
          fates.back() != Fate::kept && exemptions_.excuse(Exemption::overtaking_external_write))
        fates.back() = Fate::kept;
    }
    if (!has_order(reign, fates)) return false;
    // A protection can follow the recovery point only if it has changed nothing.
    for (std::size_t i = 0; i < placements_.size(); ++i) {
      if (fates[i] != Fate::kept && must_survive(i, reign)) fates[i] = Fate::kept;
    }
    return has_order(reign, fates);
  }

  /// Raises `bounds` to the earliest recovery points that this subject cannot tell from `lineage`.
  void bound(const Lineage& lineage, Points& bounds) const {
    for (std::size_t i = 0; i < placements_.size(); ++i) {
      if (!subject_.candidates[i].is_observer) lineage.bound(placements_[i], bounds);
    }
  }

  /// Returns an acknowledged put that is neither visible, replaced nor archived, or null. Unless
  /// `points` are complete, considers only the puts that they have lost so far.
  [[nodiscard]] const Placement* find_vanished(const Points& points, const Archive& archive) const {
    for (std::size_t i = 0; i < placements_.size() && !subject_.may_expire; ++i) {
      const Operation& put = *placements_[i].operation;
      if (subject_.candidates[i].is_observer || put.request.verb > Verb::restore || !put.is_ok())
        continue;
      if (put.end >= archive.complete_until) continue;
      const bool is_undecided = points.size() < failovers_.size() &&
                                (placements_[i].last > points.size() ||
                                 Lineage(failovers_, points).fate_of(placements_[i]) != Fate::lost);
      if (is_undecided || !is_missed(placements_[i], points) || archive.holds(put.request))
        continue;
      // A hole has no body.
      if (!put.request.key.starts_with(kRefusedPrefix) ||
          !exemptions_.excuse(Exemption::unarchived_hole))
        return &placements_[i];
    }
    return nullptr;
  }

 private:
  [[nodiscard]] bool must_survive(std::size_t index, std::size_t reign) const {
    const auto [operation, first, last] = placements_[index];
    return !subject_.candidates[index].is_observer && operation->is_ok() &&
           is_protection(operation->request) && last <= reign &&
           (std::ranges::none_of(std::span(failovers_).first(reign).subspan(first),
                                 &Failover::is_forced) ||
            !exemptions_.excuse(Exemption::lost_protection));
  }

  [[nodiscard]] bool has_order(std::size_t reign, const std::vector<Fate>& fates) {
    const auto [result, is_new] = results_.try_emplace({reign, fates});
    if (!is_new) return result->second;
    const std::optional<DeadEnd> end = subject_.search(candidates_for(reign, fates));
    const Operation* const known = furthest_.operation;
    if (end &&
        (known == nullptr || (end->operation != nullptr && end->operation->end > known->end)))
      furthest_ = *end;
    result->second = !end;
    return !end;
  }

  [[nodiscard]] std::vector<Candidate> candidates_for(std::size_t reign,
                                                      const std::vector<Fate>& fates) const {
    std::vector<Candidate> candidates;
    for (std::size_t i = 0; i < fates.size(); ++i) {
      const auto [operation, first, last] = placements_[i];
      Candidate candidate = subject_.candidates[i];
      const bool may_return = is_replayed(operation->request) && first < reign &&
                              (fates[i] != Fate::kept || candidate.is_optional) &&
                              exemptions_.excuse(Exemption::replayed_protection);
      // After a forced failover, no store can tell that a legal hold has failed.
      candidate.may_overtake = may_return && operation->request.verb == Verb::set_hold &&
                               failovers_[first].is_forced &&
                               exemptions_.excuse(Exemption::failed_hold);
      if (fates[i] != Fate::kept) {
        if (candidate.is_observer || !may_have_written(*operation)) continue;
        if (fates[i] == Fate::lost && !may_return) continue;
        candidate.is_optional = true;
      }
      if (candidate.is_optional && !may_return) {
        // Not even a failed write may arrive with a returning store.
        if (last < reign) candidate.latest = failovers_[last].time - Duration(1);
        if (operation->is_ok()) candidate.latest = operation->end;
      }
      candidates.push_back(std::move(candidate));
    }
    return candidates;
  }

  /// Returns true if the final listing lacks `put`, and no client has destroyed its body.
  [[nodiscard]] bool is_missed(const Placement& put, std::span<const Duration> points) const {
    // Find the last reign that may have held the put.
    while (Lineage(failovers_, points).fate_of(put) == Fate::lost)
      points = points.first(points.size() - 1);
    bool is_listed = false;
    for (const Placement& placed : placements_) {
      const Operation& other = *placed.operation;
      const bool names_version =
          other.request.verb == Verb::remove_version && other.request.version != kNullId;
      if ((placed.first <= points.size() || names_version) && may_destroy(other, *put.operation))
        return false;
      if (!other.is_final || other.request.verb != Verb::list_versions) continue;
      if (std::ranges::count(other.response.versions, put.operation->request.value,
                             &ShownVersion::content) > 0)
        return false;
      is_listed |= other.start > put.operation->end;
    }
    return is_listed;
  }

  const JudgedSubject& subject_;
  const Failovers& failovers_;
  Exemptions& exemptions_;
  std::vector<Placement> placements_;  ///< one for each candidate
  std::map<std::pair<std::size_t, std::vector<Fate>>, bool> results_;
  DeadEnd furthest_;
};

using SubjectList = std::vector<SubjectReigns*>;

/// Returns true if `bounds` reach further back than `others`. The last failover counts most.
bool is_wider(const Points& bounds, const Points& others) {
  return std::ranges::lexicographical_compare(std::views::reverse(bounds),
                                              std::views::reverse(others));
}

/// Searches for the latest recovery points that explain some subjects. When a subject objects, the
/// search skips all points that this subject cannot tell from the rejected ones.
///
/// Source: Prosser: "Hybrid Algorithms for the Constraint Satisfaction Problem", 1993.
class PointSearch {
 public:
  PointSearch(SubjectList subjects, const Failovers& failovers, Exemptions& exemptions,
              Archive archive = {})
      : subjects_(std::move(subjects)),
        failovers_(failovers),
        exemptions_(exemptions),
        archive_(std::move(archive)) {}

  [[nodiscard]] std::optional<Points> run() {
    if (extend()) return std::nullopt;
    return points_;
  }
  /// Like `run`, but rejects a point at once if it loses a put that is in no archive. That saves
  /// trying all later points, but misses those with which a later failover brings the put back.
  [[nodiscard]] std::optional<Points> run_eagerly() {
    is_eager_ = true;
    return run();
  }
  /// Returns true if `run` has failed because it exceeded its limit.
  [[nodiscard]] bool has_given_up() const { return steps_left_ == 0; }

 private:
  [[nodiscard]] bool may_return_to(const Failover& failover, Duration point) const {
    return point >= failover.oldest_point &&
           (point == failover.time || exemptions_.excuse(Exemption::lost_writes)) &&
           (point >= failover.timely_point || exemptions_.excuse(Exemption::stalled_cut));
  }

  /// Completes `points_`. If that is impossible, returns bounds down to which it stays impossible.
  [[nodiscard]] std::optional<Points> extend() {
    if (std::optional<Points> objection = widest_objection()) return objection;
    const std::size_t next = points_.size();
    if (next == failovers_.size()) return check_archive();
    if (std::optional<Points> objection = is_eager_ ? check_archive() : std::nullopt)
      return objection;
    Points bounds(failovers_.size(), Lineage::kBeforeRun);
    points_.push_back(failovers_[next].time);
    while (may_return_to(failovers_[next], points_.back()) && steps_left_ > 0) {
      --steps_left_;
      const std::optional<Points> rejected = extend();
      if (!rejected) return std::nullopt;
      for (std::size_t i = 0; i < next; ++i) bounds[i] = std::max(bounds[i], (*rejected)[i]);
      points_.back() = (*rejected)[next] - Duration(1);
    }
    points_.pop_back();
    return bounds;
  }

  /// Returns the widest bounds among the subjects that object to `points_`, if any does.
  /// A busy subject tells many points apart, so its bounds would make the search try them all.
  [[nodiscard]] std::optional<Points> widest_objection() const {
    const Lineage lineage(failovers_, points_);
    std::optional<Points> widest;
    for (SubjectReigns* const subject : subjects_) {
      Points bounds(failovers_.size(), Lineage::kBeforeRun);
      subject->bound(lineage, bounds);
      if (widest && !is_wider(bounds, *widest)) continue;
      if (!subject->is_explained(lineage)) widest = std::move(bounds);
    }
    return widest;
  }

  /// Like `widest_objection`, for the rule that `points_` must lose only archived puts.
  [[nodiscard]] std::optional<Points> check_archive() const {
    for (const SubjectReigns* const subject : subjects_) {
      const Placement* const put = subject->find_vanished(points_, archive_);
      if (put == nullptr) continue;
      // Only the put's own fate matters. The bounds of its whole key would multiply the steps.
      Points bounds(failovers_.size(), Lineage::kBeforeRun);
      for (std::size_t reign = 1; reign <= points_.size(); ++reign)
        Lineage(failovers_, std::span(points_).first(reign)).bound(*put, bounds);
      return bounds;
    }
    return std::nullopt;
  }

  const SubjectList subjects_;
  const Failovers& failovers_;
  Exemptions& exemptions_;
  const Archive archive_;
  Points points_;
  bool is_eager_ = false;
  std::size_t steps_left_ = 200'000;
};

/// Lists the operations of `subjects` and the failovers in the order of time.
std::string chronicle(const SubjectList& subjects, const Failovers& failovers,
                      const Operation* marked) {
  std::multimap<Duration, std::string> lines;
  for (const Failover& each : failovers) {
    lines.emplace(each.time, fmt::format("  {:>7}  {}failover to a state of {} or later",
                                         seconds_of(each.time), each.is_forced ? "forced " : "",
                                         seconds_of(each.oldest_point)));
  }
  std::string text;
  for (const SubjectReigns* const each : subjects) {
    text += (text.empty() ? "" : " and ") + each->subject().name;
    for (const Candidate& candidate : each->subject().candidates) {
      const Operation& operation = *candidate.operation;
      lines.emplace(operation.start, (&operation == marked ? "! " : "  ") + operation.to_string());
    }
  }
  for (const auto& [time, line] : lines) text += "\n  " + line;
  return text;
}

/// Describes a minimal set of `subjects` that no recovery points explain.
Violation blame(SubjectList subjects, const Failovers& failovers, Exemptions& exemptions) {
  std::erase_if(subjects, [](SubjectReigns* each) { return each->furthest().reason.empty(); });
  for (SubjectReigns* const each : subjects) {
    if (PointSearch({each}, failovers, exemptions).run()) continue;
    const DeadEnd& end = each->furthest();
    return {"after a failover, " + end.reason, chronicle({each}, failovers, end.operation) +
                                                   "\n    at '!', the model has " + end.state};
  }
  for (SubjectReigns* const each : SubjectList(subjects)) {
    SubjectList others = subjects;
    std::erase(others, each);
    if (!PointSearch(others, failovers, exemptions).run()) subjects = std::move(others);
  }
  return {"a failover lands on a state that never existed",
          chronicle(subjects, failovers, nullptr)};
}

}  // namespace

std::optional<Violation> judge_recovery(const std::vector<JudgedSubject>& subjects,
                                        const Failovers& failovers, const Archive& archive,
                                        Exemptions& exemptions) {
  std::vector<SubjectReigns> reigns;
  reigns.reserve(subjects.size());  // keeps the addresses stable
  SubjectList all;
  all.reserve(subjects.size());
  for (const JudgedSubject& each : subjects)
    all.push_back(&reigns.emplace_back(each, failovers, exemptions));

  if (PointSearch(all, failovers, exemptions, archive).run_eagerly()) return std::nullopt;
  PointSearch with_archive(all, failovers, exemptions, archive);
  if (with_archive.run()) return std::nullopt;
  if (exemptions.is_trial()) return Violation{"the history needs the exemption"};
  PointSearch search(all, failovers, exemptions);
  const std::optional<Points> points = search.run();
  if (!points && search.has_given_up()) return Violation{kTooComplex};
  if (!points) return blame(std::move(all), failovers, exemptions);
  for (SubjectReigns* const each : all) {
    const Placement* const put = each->find_vanished(*points, archive);
    if (put == nullptr) continue;
    if (with_archive.has_given_up()) return Violation{kTooComplex};  // other points may keep it
    return Violation{"a lost put is in no archive", chronicle({each}, failovers, put->operation)};
  }
  return std::nullopt;
}

}  // namespace godwit::swarm
