#include "mesh/merged_values.h"

#include <fmt/core.h>

#include "replica/decide/attributes.h"

namespace godwit::mesh {
namespace {

/// Returns one input, and sets its `info`. Errors: not_found if the version has been replaced.
Task<MergeSide> read_side(const VersionOpener& open, const Sibling& version, ObjectInfo& info) {
  GODWIT_CO_TRY(log::Replica::Object object, co_await open(version));
  GODWIT_CO_TRY(std::string body, co_await read_all(*object.content.body, kLargestMergeBody));
  info = std::move(object.content.info);
  MergeSide side{std::move(body), log::version_of(version.row, "")};
  const auto record = info.metadata.user.find(kMergedMetadata);
  co_return record == info.metadata.user.end() ? side : as_merged(std::move(side), record->second);
}

Task<void> fold(const VersionOpener& open, const AnnotatedMerger& merger, MergedValue& merged) {
  const std::vector<Sibling>& versions = merged.state.versions;
  const auto is_large = [](const Sibling& each) {
    return log::size_of(each.row) > kLargestMergeBody;
  };
  if (versions.empty() || is_large(versions.front())) co_return Result<void>();
  GODWIT_CO_TRY(merged.value, co_await read_side(open, versions.front(), merged.info));
  if (std::ranges::any_of(versions, is_large)) co_return Result<void>();
  MergeInput input{*merged.value, {}, merged.info.metadata.content_type};
  for (std::size_t i = versions.size() - 1; i > 0; --i) {
    ObjectInfo unused;
    GODWIT_CO_TRY(input.theirs, co_await read_side(open, versions[i], unused));
    Result<MergeSide> both = merger(input);
    if (!both) co_return Result<void>();
    input.ours = *std::move(both);
  }
  merged.value = std::move(input.ours);
  merged.has_all_versions = true;
  co_return Result<void>();
}

}  // namespace

Task<MergedValue> merge_versions(KeyVersions state, const VersionOpener& open,
                                 const AnnotatedMerger& merger) {
  MergedValue merged{std::move(state)};
  GODWIT_CO_CHECK(co_await fold(open, merger, merged));
  co_return merged;
}

Task<MergedValue> read_merged(const Context& context, MeshStore& store, const std::string& key,
                              const AnnotatedMerger& merger) {
  const VersionOpener open = [&](const Sibling& version) {
    return store.group()->replica().get(
        context, [&version](const log::Rows& rows) { return find_row_of(rows, version); });
  };
  while (true) {
    GODWIT_CO_TRY(KeyVersions state, co_await store.read(context, key));
    MergedValue merged{std::move(state)};
    const Result<void> folded = co_await fold(open, merger, merged);
    if (folded) co_return merged;
    GODWIT_CO_TRY(const KeyVersions now, co_await store.read(context, key));
    if (!is_news(now, merged.state)) co_return fail(folded.error());
  }
}

Result<GetResult> object_of(MergedValue merged, const std::optional<ByteRange>& range) {
  const std::string& body = merged.value->body;
  GODWIT_TRY(const ByteRange part, resolve_range({.range = range}, body.size()));
  ObjectInfo& info = merged.info;
  info.size = body.size();
  info.etag += fmt::format("+{}", merged.state.versions.size() - 1);
  info.metadata.user[kMergedMetadata] = to_record(*merged.value);
  info.attributes.clear();  // They describe only one of the versions.
  return GetResult{std::move(info),
                   std::make_unique<MemoryBody>(body.substr(part.offset, part.size))};
}

Result<std::string> merge_into(const MergedValue& stored, const std::string& body,
                               const AnnotatedMerger& merger, Metadata& metadata) {
  if (stored.state.versions.empty()) {
    // A body that cannot be merged with itself could never be merged.
    const MergeSide first{.body = body, .version = {}};
    GODWIT_CHECK(merger({first, first, metadata.content_type}));
    return body;
  }
  if (!stored.value)
    return fail(Code::limit_exceeded, "the stored object is too large to be merged");
  MergeInput input{*stored.value, {body, stored.value->version}, metadata.content_type};
  ++input.theirs.version.time.value;
  GODWIT_TRY(MergeSide merged, merger(input));
  metadata.user[kMergedMetadata] = to_record(merged);
  return std::move(merged.body);
}

}  // namespace godwit::mesh
