#include "repair/locations.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "store/objects.h"

namespace godwit::repair {
namespace {

struct CopyQuery {
  replica::Peer* peer = nullptr;
  std::optional<catalog::Record> record = {};  ///< absent if the peer did not respond
  bool has_object = false;
};

asio::awaitable<void> query_copy(Context context, std::string key, CopyQuery* copy) {
  auto vote = co_await copy->peer->state_of(context, key);
  if (!vote) co_return;
  // A catalog can list a version that its store has lost.
  const auto object = co_await copy->peer->store().head(context, key);
  if (!object && object.error().code() != Code::not_found) co_return;
  const auto row = co_await copy->peer->read_key(context, key);
  if (!row) co_return;
  copy->record = std::move(vote->record);
  copy->has_object = object && !row->stored.is_hole();
}

CopyState state_of_copy(const CopyQuery& copy, const catalog::Version* newest) {
  if (!copy.record) return CopyState::unknown;
  if (!copy.has_object) return CopyState::missing;
  const bool is_newest = newest != nullptr && catalog::holds(copy.record->versions, newest->dot);
  return is_newest ? CopyState::current : CopyState::outdated;
}

}  // namespace

Task<std::vector<ObjectLocation>> locate(const Context& context, const group::Group& stores,
                                         const std::string& key) {
  GODWIT_CO_CHECK(check_user_key(key));
  std::vector<CopyQuery> copies;
  for (replica::Peer* const peer : stores.replicas().peers()) copies.push_back({.peer = peer});
  const Context bounded = context.with_timeout(stores.options().health_check_timeout);
  TaskGroup queries(context.world().executor());
  for (CopyQuery& copy : copies) {
    if (copy.peer->last_error().empty()) queries.spawn(query_copy(bounded, key, &copy));
  }
  co_await queries.join();

  catalog::Record merged;
  for (const CopyQuery& copy : copies) {
    if (copy.record) merged = catalog::join(merged, *copy.record);
  }
  const catalog::Version* const newest = catalog::chosen(stores.options().policy, merged.versions);
  std::vector<ObjectLocation> locations;
  locations.reserve(copies.size());
  for (const CopyQuery& copy : copies) {
    locations.push_back({copy.peer->name(), copy.peer->region(), state_of_copy(copy, newest)});
  }
  std::ranges::sort(locations, {}, &ObjectLocation::store);
  co_return locations;
}

}  // namespace godwit::repair
