#include "sim/old_core/catalog_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "catalog/key_kind.h"
#include "catalog/rows.h"
#include "replica/format/cut_record.h"

namespace godwit::swarm {
namespace {

/// One decoded catalog, whose checks append to a list of violations.
class CheckedCatalog {
 public:
  CheckedCatalog(std::string name, const kv::SimEngine::RowViews& rows,
                 std::vector<Violation>& violations)
      : name_(std::move(name)), violations_(violations) {
    for (const auto& [key, value] : rows) {
      switch (key.front()) {
        case 's': self_ = catalog::decode_self(value).value(); break;
        case 'r': entries_.emplace(key.substr(1), catalog::decode_entry(value).value()); break;
        case 'i': intents_.push_back(catalog::decode_intent(value).value()); break;
        case 'h': indexes_.emplace(key, ""); break;  // the entry does not have this row's time
        case 'f':
        case 't':
        case 'u':
        case 'v':
        case 'w': indexes_.emplace(key, value); break;
        default: break;
      }
    }
  }

  void check_indexes() const {
    IndexRows differing;
    std::ranges::set_symmetric_difference(indexes_, rebuilt_indexes(),
                                          std::inserter(differing, differing.end()));
    for (const auto& [key, value] : differing)
      violate("an index of a catalog contradicts the entries",
              fmt::format("{:?} = {:?}", key, value));
  }

  void check_totals() const {
    catalog::Usage stored;
    catalog::Usage used;
    for (const auto& [key, entry] : entries_) {
      used.add(usage_of(key, entry));
      if (!entry.record.versions.empty() && !catalog::kind_of(key).has_value_in_catalog)
        stored.add({1, entry.stored.size});
    }
    if (stored != catalog::Usage{self_.objects, self_.bytes} || used != self_.usage)
      violate("the totals of a catalog contradict the entries",
              fmt::format("{} objects exist", stored.objects));
  }

  void check_entries() const {
    for (const auto& [key, entry] : entries_) {
      if (entry.position > self_.last || !self_.seen_in_records.covers(entry.record.context))
        violate("an entry is ahead of its catalog", key);
      catalog::Dot previous;
      for (const catalog::Version& version : entry.record.versions) {
        if (version.dot <= previous) violate("the versions of an entry are out of order", key);
        if (version.epoch != epoch_of(entry.record))
          violate("a version of an earlier epoch is visible", key);
        previous = version.dot;
      }
    }
  }

  void check_intents() const {
    std::set<std::string> keys;
    for (const catalog::Intent& intent : intents_) {
      if (!keys.insert(intent.key).second) violate("a key has two intents", intent.key);
      if (intent.own && intent.own->replica == self_.id && self_.clock.covers(*intent.own))
        violate("a version vector covers a pending write", intent.key);
    }
  }

  void check_cut() const {
    const catalog::CutState& cut = self_.cut;
    if (cut.is_sealed && !cut.timeline) violate("a sealed cut has no timeline", "its state");
    if (!cut.timeline) return;
    for (const auto& [key, entry] : entries_) {
      if (entry.position > cut.ahead_after) continue;
      for (const catalog::Version& version : entry.record.versions) {
        // A target keeps replaced versions by itself, and those are no writes of clients.
        if (version.dot.replica != self_.id && replica::is_ahead_of(*cut.timeline, key, version))
          violate("a promotion would overlook a key that is ahead of its cut", key);
      }
    }
  }

  /// Checks what this replica claims to know of `other`, which may be this replica.
  void check_against(const CheckedCatalog& other, MemberSet members) const {
    const catalog::ReplicaId id = other.self_.id;
    if (std::max(self_.clock.of(id), self_.seen_in_records.of(id)) > other.self_.counter)
      violate("a replica knows a write that its origin has forgotten", other.name_);
    if (catalog::position_of(self_.read_from, id) > other.self_.last)
      violate("a replica has read past the end of a change feed", other.name_);
    for (const auto& [key, entry] : other.entries_) {
      for (const catalog::Version& version : entry.record.versions) {
        if (self_.clock.covers(version.dot) && has_missed(key, version.dot, members))
          violate("a covered write is neither held nor replaced", key + " of " + other.name_);
      }
    }
  }

  [[nodiscard]] catalog::ReplicaId id() const { return self_.id; }

  [[nodiscard]] bool has_skipped_write_of(const CheckedCatalog& writer) const {
    std::uint64_t first_missing = writer.self_.counter;
    std::uint64_t last_applied = 0;
    for (const auto& [key, entry] : writer.entries_) {
      if (!entry.own || entry.own->id.replica != writer.id()) continue;
      const catalog::Dot write = entry.own->id;
      const auto copy = entries_.find(key);
      if (self_.clock.covers(write) ||
          (copy != entries_.end() && copy->second.record.context.covers(write))) {
        last_applied = std::max(last_applied, write.counter);
      } else {
        first_missing = std::min(first_missing, write.counter);
      }
    }
    return first_missing < last_applied || may_lack_voided_write_of(writer);
  }

 private:
  /// Returns true if this catalog has a write of `writer` that is detached from its version vector,
  /// and that a later epoch has replaced at `writer`. The rows of the preceding writes may be gone.
  [[nodiscard]] bool may_lack_voided_write_of(const CheckedCatalog& writer) const {
    const std::uint64_t next = self_.clock.of(writer.id()) + 1;
    for (const auto& [key, entry] : entries_) {
      const auto theirs = writer.entries_.find(key);
      if (writer.id() == id() || theirs == writer.entries_.end()) continue;
      if (!predates(entry.record, epoch_of(theirs->second.record))) continue;
      for (const catalog::Version& version : entry.record.versions) {
        if (version.dot.replica == writer.id() && version.dot.counter > next) return true;
      }
    }
    return false;
  }

  using IndexRows = std::set<std::pair<std::string, std::string>>;

  [[nodiscard]] IndexRows rebuilt_indexes() const {
    IndexRows rows;
    std::map<std::string_view, catalog::Usage> segments;
    for (const auto& [key, entry] : entries_) {
      const std::string_view client_key = catalog::client_key_of(key);
      segments[catalog::first_segment(client_key)].add(usage_of(key, entry));
      for (const std::string_view prefix : catalog::overhead_prefixes(key))
        segments[prefix].add(overhead_of(key, entry));
      rows.emplace(catalog::feed_key(entry.position), key);
      if (entry.record.versions.empty()) rows.emplace(catalog::removed_key(entry.position), key);
      if (entry.stored.gap == catalog::Gap::held) rows.emplace(catalog::held_key(key), "");
      if (!catalog::kind_of(key).is_in_history) continue;
      rows.emplace(catalog::history_feed_key(client_key, entry.position), key);
      for (const std::string& row : catalog::history_keys(key, entry.record))
        rows.emplace(row, encode(entry));
    }
    for (const auto& [segment, usage] : segments) {
      if (!segment.empty() && usage != catalog::Usage())
        rows.emplace(catalog::usage_key(segment), encode(usage));
    }
    return rows;
  }

  /// Returns true if this replica provably never applied `write`, which another replica holds. An
  /// entry does not list the writes that it has replaced, so some missed writes go unnoticed.
  [[nodiscard]] bool has_missed(const std::string& key, const catalog::Dot& write,
                                MemberSet members) const {
    const auto entry = entries_.find(key);
    // A tombstone remains until all members have applied the delete.
    if (entry == entries_.end()) return members == MemberSet::fixed;
    const catalog::Record& record = entry->second.record;
    if (holds(record.versions, write) || holds(record.hidden, write)) return false;
    // A version vector that replaces a write also replaces the earlier writes of the same origin.
    return std::ranges::any_of(record.versions, [&write](const catalog::Version& version) {
      return version.dot.replica == write.replica && version.dot.counter < write.counter;
    });
  }

  void violate(std::string rule, const std::string& subject) const {
    violations_.push_back({std::move(rule), name_ + ": " + subject});
  }

  std::string name_;
  std::vector<Violation>& violations_;
  catalog::ReplicaState self_;
  std::map<std::string, catalog::Entry> entries_;
  std::vector<catalog::Intent> intents_;
  IndexRows indexes_;
};

}  // namespace

std::vector<Violation> check_catalogs(const Catalogs& catalogs, MemberSet members) {
  std::vector<Violation> violations;
  std::vector<CheckedCatalog> all;
  for (const auto& [directory, rows] : catalogs) all.emplace_back(directory, rows, violations);
  for (const CheckedCatalog& each : all) {
    each.check_indexes();
    each.check_totals();
    each.check_entries();
    each.check_intents();
    each.check_cut();
    for (const CheckedCatalog& other : all) each.check_against(other, members);
  }
  return violations;
}

bool has_skipped_write(const Catalogs& catalogs, catalog::ReplicaId target) {
  std::vector<Violation> unused;
  std::vector<CheckedCatalog> all;
  for (const auto& [directory, rows] : catalogs) all.emplace_back(directory, rows, unused);
  const auto own = std::ranges::find(all, target, &CheckedCatalog::id);
  return own != all.end() && std::ranges::any_of(all, [&own](const CheckedCatalog& writer) {
           return own->has_skipped_write_of(writer);
         });
}

}  // namespace godwit::swarm
