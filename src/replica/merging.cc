#include "replica/merging.h"

#include <algorithm>
#include <utility>

#include "crdt/merge.h"
#include "replica/archive.h"

namespace godwit::replica {
namespace {

/// Number of archive entries per listing page.
constexpr std::size_t kPage = 1000;
/// Archive entries younger than this are kept, because their key's record may not list them yet.
constexpr Duration kYoung = std::chrono::hours(1);

/// Reads one input of a merge. A previously merged object uses the version from its merge record.
Task<MergeSide> side_of(Got& got) {
  GODWIT_CO_TRY(std::string body, co_await read_all(*got.object.body, kLargestMergeBody));
  MergeSide side{.body = std::move(body), .version = got.version};
  const Metadata& metadata = got.object.info.metadata;
  const auto record = metadata.user.find(kMergedMetadata);
  if (record != metadata.user.end()) side = as_merged(std::move(side), record->second);
  co_return side;
}

Task<Got> part_of(const GetOptions& options, Got whole, std::string body) {
  whole.object.info.size = body.size();
  GODWIT_CO_TRY(const ByteRange range, resolve_range(options, body.size()));
  whole.object.body = std::make_unique<MemoryBody>(body.substr(range.offset, range.size));
  co_return whole;
}

std::unexpected<Error> superseded() {
  return fail(Code::not_found, "a version was replaced while it was read");
}

/// Returns the requested range of the current object, without merging.
Task<Got> alone(const Context& context, Store& store, const std::string& key,
                const GetOptions& options, Got shown) {
  if (!options.range) co_return shown;
  shown.object.body.reset();
  GODWIT_CO_TRY(shown.object, co_await store.get(context, key, options));
  co_return shown;
}

}  // namespace

/// Reads a conflict's loser from the local archive, fetching it from a peer first if necessary.
/// Returns nullopt if no store has the version, for example because an operator dropped it.
Task<std::optional<MergeSide>> Merging::read_archived(const Context& context,
                                                      const std::string& key,
                                                      const catalog::Version& one) {
  GODWIT_CO_CHECK(co_await fetcher_.archive(context, key, one));
  const std::string kept = archive_key(one.dot, key);
  const GetOptions whole;
  auto found = co_await store_.get(context, kept, whole);
  if (!found && found.error().code() == Code::not_found) co_return std::nullopt;
  if (!found) co_return std::unexpected(std::move(found).error());
  const auto stamp = stamp_of(found->info.metadata, options_.owner_of(key));
  const Version version = public_version(one, stamp ? stamp->version.region : "");
  Got got{.object = *std::move(found), .version = version};
  co_return co_await side_of(got);
}

Task<Got> Merging::with_others(const Context& context, const std::string& key,
                               const GetOptions& options, Got shown, bool is_last) {
  GODWIT_CO_TRY(const catalog::Known known, co_await catalog_.find(key));
  std::vector<catalog::Version> others = known.record.versions;
  const catalog::Version* const latest = chosen(options_.policy, others);
  const auto stamp = stamp_of(shown.object.info.metadata, options_.owner_of(key));
  const catalog::Dot told = latest == nullptr ? catalog::Dot() : latest->dot;
  const catalog::Dot dot = stamp ? stamp->dot : told;
  const auto same = std::erase_if(others, [&](const auto& each) { return each.dot == dot; });
  // The store holds a version that the catalog has not recorded yet, so the caller must retry.
  if (same == 0 && !is_last) co_return superseded();
  if (others.empty() || shown.object.info.size > kLargestMergeBody) {
    co_return co_await alone(context, store_, key, options, std::move(shown));
  }
  GODWIT_CO_TRY(MergeSide all, co_await side_of(shown));
  const std::string own = all.body;
  std::ranges::sort(others, {}, &catalog::Version::time);  // the same order at every replica
  for (const catalog::Version& each : others) {
    auto other = co_await read_archived(context, key, each);
    const bool is_large = !other && other.error().code() == Code::limit_exceeded;
    if (!other && !is_large) co_return std::unexpected(std::move(other).error());
    if (other && !*other) {
      if (is_last) continue;
      co_return superseded();
    }
    MergeInput input{.ours = std::move(all), .theirs = {}, .content_type = {}};
    input.content_type = shown.object.info.metadata.content_type;
    if (other) input.theirs = **std::move(other);
    auto joined = options_.joiner(input);
    if (is_large || !joined) co_return co_await part_of(options, std::move(shown), own);
    all = *std::move(joined);
  }
  shown.object.info.etag += "+" + std::to_string(others.size());  // no store has the merged body
  shown.object.info.metadata.user[kMergedMetadata] = to_record(all);
  co_return co_await part_of(options, std::move(shown), std::move(all.body));
}

Task<void> Merging::join_into(Got there, transfer::BegunBody& body, Metadata& metadata) const {
  if (!body.is_whole) {
    co_return fail(Code::limit_exceeded, "the body is too large to be merged");
  }
  MergeInput input{.content_type = metadata.content_type};
  GODWIT_CO_TRY(input.ours, co_await side_of(there));
  input.theirs = {.body = body.begun, .version = input.ours.version};
  ++input.theirs.version.time.value;
  GODWIT_CO_TRY(MergeSide all, options_.joiner(input));
  metadata.user[kMergedMetadata] = to_record(all);
  body.begun = std::move(all.body);
  body.rest.size = body.begun.size();
  co_return Result<void>();
}

Task<void> Merging::drop_replaced(const Context& context) {
  const WallTime since = context.world().wall_now() - kYoung;
  std::string after;
  while (true) {
    GODWIT_CO_TRY(const auto page, co_await list_archive(context, store_, after, kPage));
    if (page.empty()) co_return Result<void>();
    after = page.back().name;
    for (const Archived& kept : page) {
      GODWIT_CO_TRY(const catalog::Known known, co_await catalog_.find(kept.key));
      const bool is_needed = std::ranges::any_of(known.record.versions, [&](const auto& each) {
        return archive_key(each.dot, kept.key).ends_with(kept.name);
      });
      if (is_needed || kept.kept_since > since) continue;
      GODWIT_CO_CHECK(co_await drop_archived(context, store_, kept.name));
    }
  }
}

}  // namespace godwit::replica
