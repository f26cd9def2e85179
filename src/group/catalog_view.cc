#include "group/catalog_view.h"

#include <algorithm>
#include <map>
#include <utility>

#include "group/replica_set.h"
#include "replica/format/version_key.h"

namespace godwit::group {
namespace {

/// Returns true if the catalog of `member` has all system records, apart from replication lag.
bool knows_records(const Member* member) {
  replica::Replica& replica = *member->replica;
  if (replica.readiness().has_records) return !member->lacks_keys;
  const bool is_outdated = replica.readiness().is_rebuilding && !replica.self().may_vote;
  return replica.has_synced() && !is_outdated;
}

/// The rows of one catalog below a prefix, and the writes that the catalog had seen before.
struct CatalogExcerpt {
  catalog::VersionVector clock;
  std::map<std::string, catalog::Record> rows = {};
  bool has_unshared_write = false;  ///< a tentative write without a known second copy

  [[nodiscard]] catalog::Record state_of(const std::string& key) const {
    const auto row = rows.find(key);
    catalog::Record record = row == rows.end() ? catalog::Record() : row->second;
    record.context.join(clock);
    return record;
  }
};

bool is_unshared(const ReplicaSet& replicas, const catalog::Entry& entry,
                 const catalog::ReplicaState& state) {
  const auto id_of = [](const Member* member) { return member->replica->self().id; };
  const auto has_read = [&](const auto& reader) {
    const bool is_sibling = !replicas.options().remote.empty() &&
                            std::ranges::count(replicas.members(), reader.first, id_of) > 0;
    return reader.second >= entry.position && !is_sibling;
  };
  return entry.own && entry.own->is_tentative() && !state.read_by.empty() &&
         std::ranges::none_of(state.read_by, has_read);
}

Task<CatalogExcerpt> read_excerpt(const Context& context, const ReplicaSet& replicas,
                                  const replica::Replica& source, const std::string& prefix) {
  // Read the version vector before the rows, so that a new record never appears deleted.
  CatalogExcerpt excerpt{.clock = source.self().clock};
  for (std::string after;;) {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(auto rows, co_await source.rows(context, prefix, after));
    if (rows.empty()) co_return excerpt;
    after = rows.back().key;
    for (catalog::CatalogRow& row : rows) {
      excerpt.has_unshared_write |= is_unshared(replicas, row.entry, source.self());
      excerpt.rows[row.key] = std::move(row.entry.record);
    }
  }
}

}  // namespace

Task<std::vector<SystemRecord>> CatalogView::records(const Context& context,
                                                     const std::string& prefix) const {
  if (!catalog::kind_of(prefix).has_value_in_catalog) {
    co_return fail(Code::invalid_argument, "the prefix does not select system records");
  }
  const std::vector<Member*> members = replicas_.members();
  if (std::ranges::none_of(members, knows_records)) {
    co_return fail(Error(Code::unavailable, "this node has not read the system records yet")
                       .with(Retry::later));
  }
  std::vector<CatalogExcerpt> excerpts;
  std::map<std::string, catalog::Record> newest;
  const bool has_primary_records = std::ranges::any_of(members, [](const Member* member) {
    return !member->replica->is_target() && knows_records(member);
  });
  for (const Member* const member : members) {
    // The primary's reads must not wait for the database of a target.
    if (has_primary_records && member->replica->is_target() &&
        member->replica->has_remote_catalog())
      continue;
    GODWIT_CO_TRY(auto excerpt,
                  co_await read_excerpt(context, replicas_, *member->replica, prefix));
    // Another primary may roll such a write back, and the value that it has replaced is gone.
    const bool may_be_deposed =
        member->replica->is_target() || (has_primary() && !replicas_.options().remote.empty());
    if (excerpt.has_unshared_write && may_be_deposed && catalog::is_protection(prefix)) {
      co_return fail(Error(Code::unavailable, "a change of this setting may not be committed")
                         .with(Retry::later));
    }
    for (const auto& row : excerpt.rows) newest.try_emplace(row.first);
    excerpts.push_back(std::move(excerpt));
  }
  std::vector<SystemRecord> records;
  for (auto& [key, record] : newest) {
    for (const CatalogExcerpt& excerpt : excerpts) record = join(record, excerpt.state_of(key));
    const catalog::Version* const version = chosen(replicas_.options().policy, record.versions);
    if (version == nullptr || !version->content) continue;
    const catalog::Content& content = *version->content;
    records.push_back({key, content.value, replica::public_version(*version, content.region)});
  }
  co_return records;
}

Task<replica::VersioningPolicy> CatalogView::versioning(const Context& context,
                                                        const std::string& key) const {
  replica::Replica& home = *replicas_.home().replica;
  if (!home.may_have_policies()) co_return replica::VersioningPolicy();
  GODWIT_CO_TRY(const auto policy, co_await home.policy_of(context, key));
  co_return policy.value_or(replica::VersioningPolicy());
}

Task<std::vector<ObjectVersion>> CatalogView::versions_of(const Context& context,
                                                          const std::string& key) const {
  return replicas_.home().replica->history().versions_of(context, key);
}

Task<Bytes> CatalogView::moved_size(const Context& context, const std::string& key,
                                    const std::string& deleted_id) const {
  replica::Replica& home = *replicas_.home().replica;
  if (!keeps_versions()) {
    GODWIT_CO_TRY(const replica::VersioningPolicy policy, co_await versioning(context, key));
    if (policy.state == replica::Versioning::off) co_return 0;
  }
  if (deleted_id.empty()) {
    GODWIT_CO_TRY(const catalog::KeyState row, co_await home.committed_state(context, key));
    co_return row.stored.size;
  }
  // The next current version may follow the deleted marker, or the deleted version's copy.
  Bytes size = 0;
  int visited = 0;
  const catalog::Catalog::EntryVisitor visit = [&](std::string_view, catalog::Entry& older) {
    size = std::max(size, older.stored.size);
    return kv::WalkStep{.stops = ++visited == 2};
  };
  const std::string history = catalog::history_name(key, "");
  GODWIT_CO_CHECK(co_await home.catalog().walk_history(context, history, history, visit));
  co_return size;
}

Task<Usage> CatalogView::usage(const Context& context, const std::string& prefix) const {
  const Member* source = &replicas_.home();
  for (const Member* const member : replicas_.members()) {
    if (source->lacks_keys && !member->lacks_keys) source = member;
  }
  if (source->replica->uncommitted_writes() > 0)
    GODWIT_CO_CHECK(co_await source->replica->drain(context));
  co_return co_await source->replica->usage(context, prefix);
}

bool CatalogView::keeps_versions() const {
  return replicas_.options().keep_versions > Duration::zero();
}

bool CatalogView::is_all_replicated() const {
  const replica::Replica& home = *replicas_.home().replica;
  const catalog::ReplicaState& own = home.self();
  if (!has_primary() || home.is_target() || !own.is_complete) return false;
  return std::ranges::all_of(replicas_.peers(), [&own](const replica::Peer* peer) {
    const catalog::VersionVector& clock = peer->self().clock;
    return clock.of(own.id) >= own.counter && clock.covers(own.seen_in_records);
  });
}

Task<bool> CatalogView::is_replicated(const Context& context, const std::string& key,
                                      HybridTime time, const std::string& label) const {
  const replica::Replica& home = *replicas_.home().replica;
  GODWIT_CO_TRY(catalog::KeyState row, co_await home.committed_state(context, key));
  std::erase_if(row.record.versions, [time](const auto& version) { return version.time != time; });
  if (row.record.versions.empty() && !label.empty()) {
    const std::string older = replica::version_key(key, replica::Label::parse(label).id);
    GODWIT_CO_TRY(row, co_await home.committed_state(context, older));
  }
  if (row.record.versions.empty()) co_return false;
  co_return std::ranges::all_of(replicas_.peers(), [&](const replica::Peer* peer) {
    return peer == &home || peer->self().clock.covers(row.record.versions.front().dot);
  });
}

const std::string& CatalogView::group_name() const { return replicas_.options().stored_group(); }

bool CatalogView::has_several_stores() const { return replicas_.size() > 1; }

bool CatalogView::has_primary() const { return replicas_.roles().has_primary; }

bool CatalogView::has_single_writer() const {
  return replicas_.roles().has_primary || replicas_.options().remote.empty();
}

bool CatalogView::is_writer() const {
  return !replicas_.roles().has_primary || replicas_.home().name() == replicas_.roles().primary;
}

Result<void> CatalogView::check_complete() const {
  for (const Member* const member : replicas_.members()) {
    if (member->replica->is_target() || (!member->lacks_keys && knows_records(member))) continue;
    return fail(Code::unavailable, "store '" + member->name() + "' is still syncing");
  }
  const bool is_landing = is_writer() && replicas_.home().replica->self().cut.timeline;
  if (is_landing || replicas_.roster().is_taking_over)
    return fail(Code::unavailable, "the new primary may still lack writes of other stores");
  return {};
}

}  // namespace godwit::group
