#include "replica/copy/version_merger.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/integer.h"
#include "crdt/merge.h"
#include "replica/state/archive.h"

namespace godwit::replica {
namespace {

/// Reads one input of a merge. If the object is itself a merge result, uses its saved version.
Task<MergeSide> side_of(ReadResult& got) {
  GODWIT_CO_TRY(std::string body, co_await read_all(*got.object.body, kLargestMergeBody));
  MergeSide side{.body = std::move(body), .version = got.version};
  const Metadata& metadata = got.object.info.metadata;
  const auto record = metadata.user.find(kMergedMetadata);
  if (record != metadata.user.end()) side = as_merged(std::move(side), record->second);
  co_return side;
}

/// Opens `name`, which holds a version of `key`. Returns nullopt if it is missing or too large to
/// merge.
Task<std::optional<ReadResult>> open_mergeable(const Context& context, const ReplicaCore& core,
                                               const std::string& name, const std::string& key) {
  const GetOptions whole;
  auto found = co_await core.store.get(context, name, whole);
  if (is_not_found(found) || (found && found->info.size > kLargestMergeBody))
    co_return std::nullopt;
  if (!found) co_return std::unexpected(std::move(found).error());
  const auto stamp = core.stamp(found->info, key);
  co_return ReadResult{.object = *std::move(found), .version = stamp ? stamp->version : Version()};
}

Task<ReadResult> range_of(const GetOptions& options, ReadResult complete, std::string body) {
  complete.object.info.size = body.size();
  GODWIT_CO_TRY(const ByteRange range, resolve_range(options, body.size()));
  complete.object.body = std::make_unique<MemoryBody>(body.substr(range.offset, range.size));
  co_return complete;
}

std::unexpected<Error> superseded() {
  return fail(Code::not_found, "a version was replaced while it was read");
}

}  // namespace

/// Reads a conflict's loser from the local archive, fetching it from a peer first if necessary.
/// Returns nullopt if no store has the version, for example because an operator dropped it.
Task<std::optional<MergeSide>> VersionMerger::read_archived(const Context& context,
                                                            const std::string& key,
                                                            const catalog::Version& loser) {
  const std::string entry = archive_key(loser.dot, key);
  GODWIT_CO_CHECK(co_await fetcher_.archive_version(context, key, loser, entry));
  const GetOptions complete;
  auto found = co_await core_.store.get(context, entry, complete);
  if (is_not_found(found)) co_return std::nullopt;
  if (!found) co_return std::unexpected(std::move(found).error());
  verify_whole(core_.world, *found,
               fetcher_.verification(context, key, loser, found->info, IfDamaged::read_elsewhere));
  const auto stamp = core_.stamp(found->info, key);
  const Version version = public_version(loser, stamp ? stamp->version.region : "");
  ReadResult got{.object = *std::move(found), .version = version};
  co_return co_await side_of(got);
}

Task<ReadResult> VersionMerger::read_merged(const Context& context, const std::string& key,
                                            const GetOptions& options, ReadResult current,
                                            IfMissing missing) {
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
  std::vector<catalog::Version> others = state.record.versions;
  const catalog::Version* const latest = chosen(core_.options.policy, others);
  const auto stamp = core_.stamp(current.object.info, key);
  const catalog::Dot recorded = latest == nullptr ? catalog::Dot() : latest->dot;
  const catalog::Dot dot = stamp ? stamp->dot : recorded;
  const auto erased = std::erase_if(others, [&](const auto& other) { return other.dot == dot; });
  // The store holds a version that the catalog has not recorded yet, so the caller must retry.
  if (erased == 0 && missing == IfMissing::fail) co_return superseded();
  if (current.object.info.size > kLargestMergeBody) co_return current;
  GODWIT_CO_TRY(MergeSide merged, co_await side_of(current));
  if (others.empty()) co_return co_await range_of(options, std::move(current), merged.body);
  const std::string current_body = merged.body;
  std::ranges::sort(others, {}, &catalog::Version::time);  // the same order at every replica
  for (const catalog::Version& other_version : others) {
    auto other = co_await read_archived(context, key, other_version);
    const bool is_large = !other && other.error().code() == Code::limit_exceeded;
    if (!other && !is_large) co_return std::unexpected(std::move(other).error());
    if (other && !*other) {
      if (missing == IfMissing::skip) continue;
      co_return superseded();
    }
    MergeInput input{.ours = std::move(merged), .theirs = {}, .content_type = {}};
    input.content_type = current.object.info.metadata.content_type;
    if (other) input.theirs = **std::move(other);
    auto joined = core_.options.merger(input);
    if (is_large || !joined) co_return co_await range_of(options, std::move(current), current_body);
    merged = *std::move(joined);
  }
  current.object.info.etag += fmt::format("+{}", others.size());  // a merged body gets a new ETag
  current.object.info.metadata.user[kMergedMetadata] = to_record(merged);
  co_return co_await range_of(options, std::move(current), std::move(merged.body));
}

Task<void> VersionMerger::merge_into(ReadResult stored, transfer::PrefetchedBody& body,
                                     Metadata& metadata) const {
  if (!body.is_whole) {
    co_return fail(Code::limit_exceeded, "the body is too large to be merged");
  }
  MergeInput input{.content_type = metadata.content_type};
  GODWIT_CO_TRY(input.ours, co_await side_of(stored));
  input.theirs = {.body = body.begun, .version = input.ours.version};
  ++input.theirs.version.time.value;
  GODWIT_CO_TRY(MergeSide merged, core_.options.merger(input));
  metadata.user[kMergedMetadata] = to_record(merged);
  body.begun = std::move(merged.body);
  body.rest.size = body.begun.size();
  co_return Result<void>();
}

Task<bool> is_merged_into(const Context& context, const ReplicaCore& core, const std::string& entry,
                          const std::string& key) {
  GODWIT_CO_TRY(auto value, co_await open_mergeable(context, core, key, key));
  if (!value || !value->object.info.metadata.user.contains(kMergedMetadata)) co_return false;
  MergeInput input{.content_type = value->object.info.metadata.content_type};
  GODWIT_CO_TRY(input.ours, co_await side_of(*value));
  value.reset();
  GODWIT_CO_TRY(auto archived, co_await open_mergeable(context, core, entry, key));
  if (!archived) co_return false;
  GODWIT_CO_TRY(input.theirs, co_await side_of(*archived));
  const Result<MergeSide> merged = core.options.merger(input);
  co_return merged && merged->body == input.ours.body;
}

bool is_merged_on_read(const ObjectInfo& object) {
  const std::size_t plus = object.etag.rfind('+');
  return plus != std::string::npos && object.metadata.user.contains(kMergedMetadata) &&
         parse_integer<std::size_t>(std::string_view(object.etag).substr(plus + 1));
}

}  // namespace godwit::replica
