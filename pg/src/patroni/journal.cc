#include "patroni/journal.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace godwit::patroni {
namespace {

using namespace std::chrono_literals;
using postgres::ServerRole;
using postgres::ServerStatus;

/// A standby cluster's leader may need this long to reconnect, as after a switchover upstream.
constexpr Duration kMaxStall = 10s;
/// A scheduled switchover counts as requested this long before its time.
constexpr Duration kScheduleMargin = 5s;
/// A revocation explains an incident that began at most this long ago.
constexpr Duration kMaxRevocationAge = 1min;
/// The reason that PostgreSQL records for an ordinary promotion.
constexpr std::string_view kOrdinaryPromotion = "no recovery target specified";

/// Returns true if the member's PostgreSQL runs, or is in a restart that an operator asked for.
bool is_up(const Member& member) {
  return member.state == "running" || member.state == "streaming" ||
         member.state == "in archive recovery" || member.state == "restarting";
}

bool lists(const std::vector<ServerAddress>& members, const std::string& name) {
  return std::ranges::count(members, name, &ServerAddress::name) > 0;
}

/// Returns true if the open `entry` lasts until a standby cluster's leader streams.
bool awaits_stream(const Journal& journal, const JournalEntry& entry) {
  return journal.is_standby_cluster && journal.stalled_since &&
         (entry.kind == IncidentKind::upstream_lost || entry.kind == IncidentKind::demotion);
}

void end_entry(JournalEntry& entry, Ending ending, WallTime when) {
  entry.ending = ending;
  entry.ended = std::max(when, entry.began);
}

/// One call of `advance`.
class JournalStep {
 public:
  JournalStep(Journal& journal, const State& state, const Observation& seen)
      : journal_(journal), state_(state), seen_(seen) {}

  void run() {
    note_request();
    note_synchronous_standbys();
    for (const Promotion& promotion : state_.history) {
      // An entry without a time was inherited from another cluster, or from a backup.
      if (promotion.timeline > journal_.last_timeline && promotion.when) record(promotion);
    }
    journal_.last_timeline = state_.history.empty() ? 0 : state_.history.back().timeline;
    if (state_.is_standby_cluster()) {
      follow_upstream();
    } else {
      follow_primary();
    }
    follow_members();
    if (!journal_.entries.empty()) complete(journal_.entries.back());
    drop_old_entries();
  }

 private:
  /// Returns the last poll of a member's PostgreSQL, or null.
  const ServerStatus* server_of(const std::string& name) const {
    std::vector<ServerAddress> known = journal_.members;
    if (!journal_.entries.empty()) {
      std::ranges::copy(journal_.entries.back().missing, std::back_inserter(known));
    }
    const auto member = std::ranges::find(known, name, &ServerAddress::name);
    std::string server = member == known.end() ? "" : server_name(*member);
    if (const auto listed = seen_.names.find(name); listed != seen_.names.end()) {
      server = listed->second;
    }
    const auto found = std::ranges::find(seen_.servers, server, &ServerStatus::name);
    return found == seen_.servers.end() ? nullptr : &*found;
  }

  bool is_running_primary(const std::string& name) const {
    const ServerStatus* server = server_of(name);
    return server != nullptr && server->role == ServerRole::primary &&
           server->health == Health::healthy;
  }

  /// Returns true if the leader is a primary whose promotion is already in Patroni's history.
  bool has_settled_primary() const {
    const Member* leader = state_.leading();
    if (leader == nullptr || leader->role != "primary" || !is_up(*leader)) return false;
    const ServerStatus* server = server_of(leader->name);
    // A member's key can briefly combine the new role with the old timeline.
    if (server != nullptr && server->role == ServerRole::standby) return false;
    const std::uint32_t polled = server == nullptr ? 0 : server->timeline;
    return std::max(leader->timeline, polled) <= journal_.last_timeline + 1;
  }

  JournalEntry* open_of(IncidentKind kind) {
    JournalEntry* open = journal_.open();
    return open != nullptr && open->kind == kind ? open : nullptr;
  }

  Cause cause_of_failure(const std::string& name) const {
    return state_.find(name) == nullptr ? Cause::lease_ended : Cause::stopped;
  }

  JournalEntry& begin(IncidentKind kind, const std::string& from, WallTime when) {
    JournalEntry entry{.id = journal_.entries.empty() ? 1 : journal_.entries.back().id + 1,
                       .kind = kind,
                       .began = when,
                       .from = from};
    if (JournalEntry* open = journal_.open()) {
      entry.missing = std::exchange(open->missing, {});
      end_entry(*open, Ending::superseded, when);
    }
    const auto member = std::ranges::find(journal_.members, from, &ServerAddress::name);
    if (member != journal_.members.end() && !lists(entry.missing, from)) {
      entry.missing.push_back(*member);
    }
    return journal_.entries.emplace_back(std::move(entry));
  }

  /// With synchronous commits, `Failover` may revoke the lease of a primary that stops cleanly, so
  /// the member's key is no evidence of how the shutdown ended.
  bool keeps_lease_in_shutdown() const { return state_.synchronous == Synchronous::off; }

  void note_request() {
    // Only a primary that shuts down cleanly sends its remaining WAL to the standbys.
    const Member* primary = state_.find(journal_.primary);
    const bool has_failed =
        primary == nullptr ? keeps_lease_in_shutdown() : primary->state == "crashed";
    if (has_failed && journal_.request == Request::switchover) journal_.request = Request::failover;
    if (!state_.requested_for || *state_.requested_for > seen_.now + kScheduleMargin) {
      if (state_.leader == journal_.primary && open_of(IncidentKind::outage) == nullptr) {
        journal_.request = Request::none;
      }
      return;
    }
    const bool is_stopping = primary != nullptr && primary->state == "stopping";
    const bool is_alive = !has_failed && (is_stopping || is_running_primary(journal_.primary));
    if (is_alive && state_.leader == journal_.primary) journal_.request = Request::switchover;
    if (journal_.request == Request::none) journal_.request = Request::failover;
  }

  void note_synchronous_standbys() {
    std::vector<std::string>& standbys = journal_.synchronous_standbys;
    if (state_.synchronous == Synchronous::off || state_.is_paused || state_.is_commit_local ||
        std::ranges::any_of(seen_.servers, &ServerStatus::has_local_commits)) {
      standbys.clear();
    } else if (state_.synchronous_leader != journal_.primary) {
      return;  // the next leader has already overwritten the key
    } else if (is_running_primary(journal_.primary)) {
      standbys = state_.synchronous_standbys;
    } else {
      // Only the primary's own settings show that all commits wait, so the list can only shrink.
      std::erase_if(standbys, [this](const std::string& name) {
        return std::ranges::count(state_.synchronous_standbys, name) == 0;
      });
    }
  }

  void note_position(JournalEntry& entry, std::uint32_t timeline) const {
    const ServerStatus* server = server_of(entry.from);
    if (server != nullptr && server->role == ServerRole::primary && server->timeline == timeline) {
      entry.last_position = std::max(entry.last_position, server->position);
    }
  }

  /// Returns true if the member's Patroni has given up the primary's role. Patroni does so only
  /// after PostgreSQL has shut down.
  bool has_stepped_down(const std::string& name) const {
    const Member* member = state_.find(name);
    return member != nullptr && member->role != "primary";
  }

  Proof proof_of(const JournalEntry& entry) const {
    if (seen_.watched == Watched::no || !entry.recovery_target.empty()) return Proof::none;
    const bool has_known_wal = entry.last_position <= entry.fork;
    if (entry.kind == IncidentKind::restart)
      return has_known_wal ? Proof::same_server : Proof::none;
    if (entry.kind == IncidentKind::switchover && has_known_wal && entry.last_position != 0 &&
        !is_running_primary(entry.from) &&
        (has_stepped_down(entry.from) || !keeps_lease_in_shutdown())) {
      return Proof::switchover;
    }
    // With quorum commit, one standby may lack commits. Patroni's election then finds the standby
    // that has them all, but a request overrides the election.
    const bool is_complete =
        state_.synchronous == Synchronous::on || entry.request == Request::none;
    return is_complete && std::ranges::count(journal_.synchronous_standbys, entry.to) > 0
               ? Proof::synchronous
               : Proof::none;
  }

  /// Records in `entry` that `to` has become the primary.
  void conclude(JournalEntry& entry, const std::string& to) {
    entry.to = to;
    entry.request = std::exchange(journal_.request, Request::none);
    if (entry.request == Request::none && seen_.watched == Watched::with_request) {
      entry.request = Request::failover;
    }
    entry.kind =
        entry.request == Request::switchover ? IncidentKind::switchover : IncidentKind::failover;
    if (!to.empty() && to == entry.from) entry.kind = IncidentKind::restart;
    if (std::exchange(journal_.is_standby_cluster, false)) entry.kind = IncidentKind::promotion;
    entry.proof = proof_of(entry);
    journal_.primary = to;
    journal_.synchronous_standbys.clear();
    journal_.stalled_since.reset();
  }

  void record(const Promotion& promotion) {
    JournalEntry* entry =
        open_of(journal_.is_standby_cluster ? IncidentKind::upstream_lost : IncidentKind::outage);
    if (entry == nullptr) {
      entry = &begin(IncidentKind::outage, journal_.primary, *promotion.when);
      if (seen_.watched != Watched::no) entry->cause = cause_of_failure(entry->from);
    }
    entry->timeline = promotion.timeline + 1;
    entry->fork = promotion.position;
    entry->promoted = promotion.when;
    if (promotion.why != kOrdinaryPromotion) entry->recovery_target = promotion.why;
    note_position(*entry, promotion.timeline);
    conclude(*entry, promotion.leader);
    if (entry->missing.empty() && entry->kind != IncidentKind::promotion) {
      end_entry(*entry, Ending::recovered, *promotion.when);
    }
  }

  void follow_primary() {
    JournalEntry* outage = open_of(IncidentKind::outage);
    if (has_settled_primary()) {
      // The leader has returned, or was a primary all along, without a new timeline.
      if (outage != nullptr) {
        outage->last_position = 0;
        conclude(*outage, state_.leader);
      }
      journal_.primary = state_.leader;
      journal_.is_standby_cluster = false;
      return;
    }
    const Member* primary = state_.find(journal_.primary);
    const bool leads = state_.leader == journal_.primary && (primary == nullptr || is_up(*primary));
    if (outage == nullptr) {
      if (leads || journal_.primary.empty() || state_.is_paused) return;
      outage = &begin(IncidentKind::outage, journal_.primary, seen_.now);
      outage->cause = cause_of_failure(journal_.primary);
    }
    note_position(*outage, journal_.last_timeline + 1);
    if (state_.leader.empty()) {
      outage->last_position = std::max(outage->last_position, state_.leader_position);
    }
  }

  void follow_upstream() {
    journal_.is_standby_cluster = true;
    if (const std::string primary = std::exchange(journal_.primary, ""); !primary.empty()) {
      JournalEntry* outage = open_of(IncidentKind::outage);
      JournalEntry& entry =
          outage != nullptr ? *outage : begin(IncidentKind::demotion, primary, seen_.now);
      entry.kind = IncidentKind::demotion;
      journal_.stalled_since = seen_.now;
    }
    const ServerStatus* leader = server_of(state_.leader);
    if (leader == nullptr || leader->role != ServerRole::standby) return;
    if (leader->health != Health::healthy && leader->health != Health::degraded) return;
    if (leader->is_streaming) return journal_.stalled_since.reset();
    if (!journal_.stalled_since) journal_.stalled_since = seen_.now;
    const bool is_recorded = open_of(IncidentKind::upstream_lost) != nullptr ||
                             open_of(IncidentKind::demotion) != nullptr;
    if (is_recorded || state_.is_paused || seen_.now - *journal_.stalled_since < kMaxStall) return;
    begin(IncidentKind::upstream_lost, "", *journal_.stalled_since);
  }

  /// Returns true if a missing member leads the cluster, or follows its leader.
  bool has_returned(const std::string& name) const {
    const Member* member = state_.find(name);
    const Member* leader = state_.leading();
    if (member == nullptr || leader == nullptr || !is_up(*member)) return false;
    // Patroni before version 3.1 does not report whether a standby streams.
    return member == leader || member->state == "streaming" ||
           (member->role != "primary" && member->timeline != 0 &&
            member->timeline >= std::max(leader->timeline, journal_.last_timeline + 1));
  }

  void follow_members() {
    for (const ServerAddress& known : journal_.members) {
      const Member* member = state_.find(known.name);
      const bool is_lost = member == nullptr || !is_up(*member);
      if (!is_lost || state_.is_paused || known.name == journal_.primary) continue;
      JournalEntry* open = journal_.open();
      if (open == nullptr) {
        begin(IncidentKind::standby_lost, known.name, seen_.now).cause =
            cause_of_failure(known.name);
      } else if (!lists(open->missing, known.name)) {
        open->missing.push_back(known);
      }
    }
    journal_.members.clear();
    for (const Member& member : state_.members) {
      if (is_up(member)) journal_.members.push_back({member.name, member.host, member.port});
    }
    JournalEntry* open = journal_.open();
    if (open == nullptr || open->kind == IncidentKind::outage) return;
    std::erase_if(open->missing, [this](const auto& each) { return has_returned(each.name); });
    // Only the operator knows when the other region can no longer accept writes.
    if (open->kind == IncidentKind::promotion || awaits_stream(journal_, *open)) return;
    if (open->missing.empty()) {
      end_entry(*open, Ending::recovered, seen_.now);
    } else if (open->kind == IncidentKind::upstream_lost) {
      const std::string standby = open->missing.front().name;
      begin(IncidentKind::standby_lost, standby, seen_.now).cause = cause_of_failure(standby);
    }
  }

  /// Adds the evidence that can arrive late.
  void complete(JournalEntry& entry) const {
    if (!entry.from.empty() && entry.from == seen_.proven_dead &&
        seen_.now - entry.began < kMaxRevocationAge) {
      entry.cause = Cause::proven_dead;
    }
    const ServerStatus* server = entry.to.empty() ? nullptr : server_of(entry.to);
    if (entry.recovery_point || !entry.promoted || server == nullptr) return;
    // After a later crash, the server reports a commit of its own timeline.
    if (server->role == ServerRole::primary && server->timeline == entry.timeline &&
        server->last_replayed_commit && *server->last_replayed_commit < *entry.promoted + 1s) {
      entry.recovery_point = server->last_replayed_commit;
    }
  }

  void drop_old_entries() {
    std::vector<JournalEntry>& entries = journal_.entries;
    while (entries.size() > Journal::kMaxEntries) {
      const auto last = std::prev(entries.end());
      const auto minor =
          std::ranges::find(entries.begin(), last, IncidentKind::standby_lost, &JournalEntry::kind);
      entries.erase(minor == last ? entries.begin() : minor);
    }
  }

  Journal& journal_;
  const State& state_;
  const Observation& seen_;
};

}  // namespace

JournalEntry* Journal::open() {
  return !entries.empty() && entries.back().ending == Ending::open ? &entries.back() : nullptr;
}

Journal advance(Journal journal, const State& state, const Observation& seen) {
  JournalStep(journal, state, seen).run();
  return journal;
}

bool has_new_promotion(const Journal& journal, const State& state) {
  return !state.history.empty() && state.history.back().timeline > journal.last_timeline;
}

Result<std::uint64_t> close_incident(Journal& journal, WallTime now) {
  JournalEntry* open = journal.open();
  if (open == nullptr) return fail(Code::not_found, "no incident is open");
  if (open->kind == IncidentKind::outage || awaits_stream(journal, *open)) {
    return fail(
        Error(Code::precondition_failed,
              fmt::format("cannot close incident {}: the cluster has not recovered", open->id))
            .with_hint("godwit-pg status shows the next step"));
  }
  end_entry(*open, Ending::by_operator, now);
  return open->id;
}

}  // namespace godwit::patroni
