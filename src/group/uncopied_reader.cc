#include "group/uncopied_reader.h"

#include <algorithm>
#include <utility>

#include "replica/copy/integrity.h"
#include "store/etag.h"

namespace godwit::group {
namespace {

/// Timeout for asking one replica for its versions of the key.
constexpr Duration kHolderQueryTimeout = std::chrono::seconds(2);

}  // namespace

Task<std::optional<ReadResult>> UncopiedReader::get(const Context& context,
                                                    const GetOptions& options) const {
  GODWIT_CO_TRY(const std::vector<Holder> holders, co_await find_holders(context));
  for (const Holder& holder : holders) {
    Store& store = holder.peer->store();
    const GetOptions sent = transfer::widened(
        options, replica::checksums_in(holder.version.content.get(), holder.size));
    auto got = co_await store.get(context, key_, sent);
    if (!got && !may_succeed_elsewhere(got.error())) co_return std::unexpected(got.error());
    std::optional<Version> version = got ? version_of(holder, got->info) : std::nullopt;
    if (!version) continue;
    auto verification = member_.replica->applier().fetcher().verification(
        context, key_, holder.version, got->info, replica::IfDamaged::read_elsewhere, holder.peer);
    const transfer::AnsweredGet answered{store, key_, sent, got->info.etag};
    GODWIT_CO_CHECK(resolve_range(options, got->info.size));
    if (!co_await verify_range(context, answered, *got, options, std::move(verification))) continue;
    replica::set_public_attributes(got->info, holder.version);
    co_return ReadResult{*std::move(got), *std::move(version), holder.peer->name()};
  }
  co_return std::nullopt;
}

Task<std::optional<Head>> UncopiedReader::head(const Context& context) const {
  GODWIT_CO_TRY(const std::vector<Holder> holders, co_await find_holders(context));
  for (const Holder& holder : holders) {
    auto info = co_await holder.peer->store().head(context, key_);
    std::optional<Version> version = info ? version_of(holder, *info) : std::nullopt;
    if (!version) continue;
    replica::set_public_attributes(*info, holder.version);
    co_return Head{*std::move(info), *std::move(version), holder.peer->name()};
  }
  co_return std::nullopt;
}

/// Returns the replicas to read from, with the unavailable ones last. Returns none to decline.
Task<std::vector<UncopiedReader::Holder>> UncopiedReader::find_holders(
    const Context& context) const {
  const std::vector<Holder> none;
  const bool must_ask_all =
      replicas_.roles().has_primary && replicas_.options().mode != Mode::async;
  const std::vector<replica::Peer*> peers = replicas_.peers();
  std::vector<Holder> holders;
  for (replica::Peer* const peer : peers) {
    if (peer == member_.replica.get()) continue;
    const Context query = context.with_timeout(kHolderQueryTimeout);
    Result<catalog::FeedEntry> entry = fail(Code::unavailable, peer->last_error());
    if (peer->last_error().empty()) entry = co_await peer->read_key(query, key_);
    if (!entry && must_ask_all) co_return none;
    if (!entry || entry->position == 0) continue;
    const std::vector<catalog::Version>& versions = entry->record.versions;
    if (versions.size() != 1) co_return none;
    if (!holders.empty() && holders.front().version != versions.front()) co_return none;
    if (entry->stored.size <= kMaxCopiedForRead || entry->stored.is_hole()) co_return none;
    holders.push_back({.peer = peer,
                       .version = versions.front(),
                       .size = entry->stored.size,
                       .etag = entry->stored.etag});
  }
  // The key may have been copied, written or deleted here during the queries.
  GODWIT_CO_TRY(const catalog::Entry own, co_await member_.replica->entry_of(context, key_));
  if (own.position != 0 || member_.is_paused()) co_return none;
  std::erase_if(holders, [](const Holder& holder) { return holder.peer->self().is_paused; });
  std::ranges::stable_partition(
      holders, [this](const Holder& holder) { return !replicas_.is_unavailable(*holder.peer); });
  co_return holders;
}

/// Returns the version of `object`, or nullopt if the holder's catalog lists a different object.
std::optional<Version> UncopiedReader::version_of(const Holder& holder,
                                                  const ObjectInfo& object) const {
  const auto stamp = replica::stamp_of(object.metadata, {replicas_.options().stored_group(), key_});
  const bool is_stamped = stamp && stamp->dot == holder.version.dot;
  // Trust the ETag over the write ID in the metadata: a file edited in place keeps its old ID.
  const bool is_etag_reliable = !holder.etag.empty() && !is_doubtful(object.etag);
  if (is_etag_reliable ? object.etag != holder.etag : !is_stamped) return std::nullopt;
  if (is_stamped) return stamp->version;
  return replica::public_version(holder.version, holder.peer->region());
}

}  // namespace godwit::group
