#include "primary/inherited_versions.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "primary/write_fence.h"
#include "replica/version_attributes.h"
#include "store/etag.h"

namespace godwit::primary {
namespace {

/// Returns true if `theirs` would win over `ours` by its epoch, without having replaced `ours`.
bool is_rival(const catalog::Record& theirs, const catalog::Record& ours) {
  const auto is_replaced = [&theirs](const catalog::Version& version) {
    return theirs.context.covers(version.dot) && !holds(theirs.hidden, version.dot);
  };
  const bool is_successor =
      !ours.versions.empty() && std::ranges::all_of(ours.versions, is_replaced);
  return !is_successor && predates(ours, epoch_of(theirs));
}

/// Returns the part sizes that give a rewrite the multipart ETag of `object`, or an empty list.
std::vector<Bytes> parts_to_keep(const ObjectInfo& object, const catalog::StoredObject& stored) {
  constexpr Bytes kMaxBufferedPart = 64 * kMiB;
  const auto etag = ContentEtag::parse(object.etag);
  if (!etag || etag->parts == 0 || object.size == 0 || stored.etag != object.etag) return {};
  std::vector<Bytes> sizes = stored.part_sizes;
  if (etag->parts == 1) sizes = {object.size};
  const auto is_usable = [](Bytes size) { return size > 0 && size <= kMaxBufferedPart; };
  return std::ranges::all_of(sizes, is_usable) ? sizes : std::vector<Bytes>();
}

Task<std::optional<std::string>> read_record(const Context& context, replica::Replica& source,
                                             std::string record_key) {
  const GetOptions whole;
  const auto read = co_await source.get(context, record_key, whole);
  if (replica::is_not_found(read)) co_return std::nullopt;
  if (!read) co_return std::unexpected(read.error());
  co_return co_await read_all(*read->object.body, replica::kMaxSystemRecordSize);
}

}  // namespace

Task<void> InheritedVersions::secure(const Context& context, Member& primary,
                                     const std::string& key) {
  if (!gate_.is_enabled()) co_return Result<void>();
  for (int attempt = 0; attempt < replica::kMaxAttempts; ++attempt) {
    GODWIT_CO_TRY(const bool needs_rewrite, co_await is_contested(primary, key));
    if (!needs_rewrite) co_return Result<void>();
    node_.world.mark("an inherited version is written again");
    const auto rewritten = co_await rewrite(context, primary, key);
    if (rewritten) co_return Result<void>();
    if (rewritten.error().code() == Code::precondition_failed) continue;  // the key has changed
    if (context.cancel().cancelled()) co_return context.check();
    co_return fail(Code::unavailable,
                   "cannot commit a version from an earlier epoch: " + rewritten.error().message());
  }
  co_return fail(Code::unavailable,
                 "cannot commit a version from an earlier epoch: it keeps changing");
}

/// Returns true if a store that the primary does not query may hold a write of `key` that has a
/// later epoch than the key's current state, and that was made without knowledge of that state.
Task<bool> InheritedVersions::is_contested(const Member& primary, const std::string& key) {
  const std::uint32_t epoch = node_.role.epoch();
  const auto has_epoch_since = [epoch](std::uint32_t written) {
    return std::max(written, catalog::kFirstEpoch) + 1 < epoch;
  };
  // A switchover leaves no write behind.
  const bool has_failed_over = node_.role.state().failovers.last != WallTime();
  if (!has_failed_over || !has_epoch_since(catalog::kFirstEpoch)) co_return false;
  const std::vector<const replica::Peer*> unqueried = takeover_.unqueried();
  if (unqueried.empty()) co_return false;
  GODWIT_CO_TRY(const catalog::KeyState state, co_await primary.replica->committed_state(key));
  if (state.position == 0 || !has_epoch_since(epoch_of(state.record))) co_return false;
  // An object that is missing from the store cannot be rewritten, and must not become a delete.
  if (state.stored.gap != catalog::Gap::none) co_return false;
  ReplicaSet& replicas = node_.group.replicas();
  for (const replica::Peer* const peer : unqueried) {
    if (const auto member = replicas.find(peer->name())) {
      // The catalog of a local store is readable even if the store is lost.
      GODWIT_CO_TRY(const catalog::Record theirs,
                    co_await (*member)->replica->record_of(key, replica::Pending::included));
      if (is_rival(theirs, state.record)) co_return true;
      continue;
    }
    const bool has_seen_state = state.position <= group::applied_position(replicas, primary, *peer);
    const catalog::FeedEntry* const queued = replicas.follower(primary, *peer).queue().find(key);
    if (!has_seen_state || (queued != nullptr && is_rival(queued->record, state.record)))
      co_return true;
  }
  co_return false;
}

/// Writes the key's object again, or deletes an absent key again, and waits for the commit.
/// Errors: also precondition_failed if the key changes meanwhile.
Task<Receipt> InheritedVersions::rewrite(const Context& context, Member& primary,
                                         const std::string& key) {
  GODWIT_CO_CHECK(co_await gate_.admit_write(context, primary, node_.group.options().mode));
  const GetOptions whole;
  auto current = co_await primary.replica->get(context, key, whole);
  if (!current && !replica::is_not_found(current)) co_return std::unexpected(current.error());
  WriteOptions options{.expected = Expected()};
  transfer::PrefetchedBody body;
  group::ClientWrite write{.key = key, .operation = replica::Delete(), .options = options};
  if (current) options.expected->version = current->version;
  GODWIT_CO_TRY(const bool is_versioned, co_await primary.replica->is_versioned(key));
  if (is_versioned || catalog::kind_of(key).is_in_history) {
    // An ordinary write would add a version or a delete marker.
    write.operation = replica::Rewrite();
    if (current) current->object.body.reset();
  } else if (current) {
    const ObjectInfo& info = current->object.info;
    options.metadata = replica::without_stamp(info.metadata);
    options.attributes = info.attributes;
    // The records of changed attributes do not apply to the rewritten object.
    const auto read = [&](std::string record) {
      return read_record(context, *primary.replica, std::move(record));
    };
    const replica::VersionAttributes changes{read, key, current->version.time};
    for (const replica::Attribute attribute : {replica::Attribute::tags, replica::Attribute::acl}) {
      GODWIT_CO_TRY(options.metadata, co_await changes.latest(attribute, options.metadata));
    }
    GODWIT_CO_TRY(const catalog::KeyState state, co_await primary.replica->committed_state(key));
    const transfer::Incoming incoming{.body = current->object.body.get(),
                                      .size = info.size,
                                      .s3_etag = true,
                                      .part_sizes = parts_to_keep(info, state.stored)};
    GODWIT_CO_TRY(body, co_await transfer::prefetch_body(incoming));
    write.operation = replica::Put{&body};
  }
  if (node_.role.blocks_writes() || primary.replica->is_target()) co_return fail(primary_changed());
  const WriteFence fence(node_, lease_, write, kNoDeadline);
  const PrimaryRole::WriteInFlight in_flight(node_.role, write);
  const std::vector<Member*> order{&primary};
  co_return co_await node_.group.writes().write_to(context, order, write);
}

}  // namespace godwit::primary
