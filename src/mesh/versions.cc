#include "mesh/versions.h"

#include <algorithm>

namespace godwit::mesh {
namespace {

bool has_replaced(const KeyVersions& state, const Sibling& version) {
  return covers(state.context, version.dot) && !state.lists(version.dot);
}

}  // namespace

bool covers(const VersionVector& context, const Dot& dot) {
  const auto seen = context.find(dot.writer);
  return seen != context.end() && dot.counter <= seen->second;
}

void extend(VersionVector& context, const VersionVector& other) {
  for (const auto& [writer, counter] : other) context[writer] = std::max(context[writer], counter);
}

bool KeyVersions::lists(const Dot& dot) const {
  return std::ranges::count(versions, dot, &Sibling::dot) > 0;
}

bool is_news(const KeyVersions& offer, const KeyVersions& own) {
  const auto is_seen = [&own](const auto& last) {
    return covers(own.context, {last.first, last.second});
  };
  return !std::ranges::all_of(offer.context, is_seen) ||
         std::ranges::any_of(own.versions, std::bind_front(has_replaced, std::cref(offer)));
}

KeyVersions join(const KeyVersions& own, const KeyVersions& offer, ConflictPolicy policy) {
  KeyVersions both{own.key, own.context, {}, offer.is_inferred};
  extend(both.context, offer.context);
  for (const Sibling& version : own.versions) {
    if (!has_replaced(offer, version)) both.versions.push_back(version);
  }
  for (const Sibling& version : offer.versions) {
    if (!covers(own.context, version.dot)) both.versions.push_back(version);
  }
  std::ranges::sort(both.versions, {}, [](const Sibling& version) {
    return std::pair(version.row.time(), version.dot);
  });
  if (policy != ConflictPolicy::first_write_wins) std::ranges::reverse(both.versions);
  return both;
}

bool may_repeat(const Sibling& copy, const Sibling& original) {
  const format::Body& body = original.row.body();
  return !copy.row.body().adopted_etag().empty() && copy.row.body().size() == body.size() &&
         (body.adopted_etag().empty() || original.dot < copy.dot);
}

}  // namespace godwit::mesh
