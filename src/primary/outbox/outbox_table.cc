#include "primary/outbox/outbox_table.h"

#include <utility>
#include <vector>

#include "base/described.h"
#include "primary/role/write_fence.h"
#include "replica/format/envelope.h"

namespace godwit::primary {

BOOST_DESCRIBE_STRUCT(SeenVersion, (), (label, size, etag))
BOOST_DESCRIBE_STRUCT(Observation, (), (version, epoch, changed_in))
BOOST_DESCRIBE_STRUCT(OutboxRecord, (), (key, subscription, time, before, doomed))

namespace {

/// Returns the row of `key`, once the outcome of all writes of the key and its history is known.
Task<catalog::Entry> resolved_entry(const Context& context, replica::Replica& replica,
                                    const std::string& key) {
  if (!replica.readiness().is_scanned) GODWIT_CO_CHECK(co_await replica.reconcile(context, key));
  GODWIT_CO_CHECK(co_await replica.entry_of(context, key));
  std::vector<std::string> pending;
  for (const auto& [row, intent] : replica.catalog().pending()) {
    if (catalog::client_key_of(row) == key) pending.push_back(row);
  }
  for (const std::string& row : pending)
    GODWIT_CO_CHECK(co_await replica.read_resolved_key(context, row));
  co_return co_await replica.entry_of(context, key);
}

Task<std::optional<SeenVersion>> find_in_history(const Context& context, replica::Replica& replica,
                                                 const std::string& key, const std::string& id) {
  const std::unique_ptr<Listing> listing =
      replica.list({.prefix = replica::history_search(key, id)});
  GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
  for (const ListEntry& entry : page) {
    const replica::Label label = replica::Label::parse(entry.label);
    if (id.empty() ? label.is_latest : label.is_named(id))
      co_return SeenVersion{entry.label, entry.size, entry.etag};
  }
  co_return std::nullopt;
}

}  // namespace

Task<Observation> OutboxTable::observe(const Context& context, Member& primary,
                                       const std::string& key, std::string id) const {
  Observation seen{.epoch = node.role.epoch()};
  const std::uint64_t undos = gate.undos().count();
  GODWIT_CO_CHECK(co_await takeover.ensure_key(context, primary, key));
  GODWIT_CO_CHECK(co_await inherited.secure(context, primary, key));
  GODWIT_CO_TRY(const auto entry, co_await resolved_entry(context, *primary.replica, key));
  GODWIT_CO_TRY(const bool is_versioned, co_await primary.replica->is_versioned(context, key));
  const catalog::Version* const current =
      chosen(node.group.options().policy, entry.record.versions);
  seen.changed_in = epoch_of(entry.record);
  if (id.empty() && current != nullptr) {
    ListEntry listed{.size = entry.stored.size, .etag = entry.stored.etag};
    replica::set_listed_attributes(listed, *current);
    seen.version = {replica::Label::of(*current).to_text(), listed.size, std::move(listed.etag)};
  } else if (is_versioned || !id.empty()) {
    GODWIT_CO_TRY(seen.version, co_await find_in_history(context, *primary.replica, key, id));
  }
  if (gate.is_enabled() || !id.empty())
    GODWIT_CO_CHECK(co_await gate.confirm_key(context, primary, key));
  GODWIT_CO_CHECK(gate.undos().check_none_since(undos, key));
  GODWIT_CO_CHECK(check_serving(primary, seen.epoch));
  co_return seen;
}

Task<std::optional<OutboxRecord>> OutboxTable::read(const Context& context, Member& primary,
                                                    const std::string& name) const {
  GODWIT_CO_TRY(const auto entry, co_await resolved_entry(context, *primary.replica, name));
  const catalog::Version* const version =
      chosen(node.group.options().policy, entry.record.versions);
  if (version == nullptr) co_return std::nullopt;
  OutboxRecord record;
  if (version->content && unpack(version->content->value, record)) co_return record;
  node.group.replicas().failures().report(
      {"read an event", primary.name()}, Result<void>(fail(Code::corrupted, name + " is damaged")));
  GODWIT_CO_CHECK(co_await write(context, primary, name, nullptr));
  co_return std::nullopt;
}

Task<void> OutboxTable::write(const Context& context, Member& primary, const std::string& name,
                              const OutboxRecord* record, std::optional<Mode> mode) const {
  const WriteParams options{.mode = mode};
  group::ClientWrite change{.key = name, .operation = replica::Delete(), .options = options};
  const std::string value = record != nullptr ? pack(*record) : "";
  ViewBody bytes(as_bytes(value));
  const transfer::Incoming incoming{.body = &bytes, .size = value.size()};
  GODWIT_CO_TRY(transfer::PrefetchedBody body, co_await transfer::prefetch_body(incoming));
  if (record != nullptr) change.operation = replica::Put{&body};
  // A switchover waits for the client's write to which a new record belongs.
  if (record == nullptr && node.role.blocks_writes()) co_return fail(primary_changed());
  GODWIT_CO_CHECK(check_serving(primary, record != nullptr ? record->epoch() : node.role.epoch()));
  const WriteFence fence(node, lease, change, kNoDeadline);
  const PrimaryRole::WriteInFlight in_flight(node.role, change);
  GODWIT_CO_CHECK(co_await committer.write(context, primary, change));
  co_return Result<void>();
}

Result<void> OutboxTable::check_serving(const Member& primary, std::uint32_t epoch) const {
  if (epoch != node.role.epoch() || primary.replica->is_target()) return fail(primary_changed());
  return lease.check_serving();
}

}  // namespace godwit::primary
