#include "replica/state/local_peer.h"

#include <algorithm>

namespace godwit::replica {

Task<catalog::Record> LocalPeer::record_of(const Context& context, const std::string& key,
                                           Pending pending) const {
  // Read the version vector before the key's row. A concurrent delete may then be missed, but an
  // existing version is never reported as deleted.
  const catalog::VersionVector clock = catalog_->self().clock;
  GODWIT_CO_TRY(catalog::KeyState state, co_await catalog_->find(context, key));
  state.record.context = seen(state.record, clock);
  if (state.pending && pending == Pending::included) co_return join(state.record, state.change);
  co_return std::move(state.record);
}

Task<catalog::FeedPage> LocalPeer::read_feed(const Context& context, catalog::FeedPosition after,
                                             std::size_t limit) {
  GODWIT_CO_TRY(catalog::FeedPage page, co_await catalog_->read_feed(context, after, limit));
  page.timeline.reset();
  page.cut_followers = roles_.cut_followers;
  // The primary's feed can make a target follow cuts before the target's node has the new roles.
  const bool follows_cuts = self().cut.timeline && roles_.primary != name_;
  if (follows_cuts && std::ranges::count(page.cut_followers, name_) == 0)
    page.cut_followers.push_back(name_);
  co_return page;
}

Task<catalog::FeedPosition> LocalPeer::feed_end(const Context& context) {
  const auto step = [](catalog::CatalogTables& tables, catalog::RowBatch& /*changes*/) {
    return Result<catalog::FeedPosition>(tables.self().last);
  };
  return catalog_->write(context, step, kv::Durability::later);
}

Task<void> LocalPeer::probe_catalog(const Context& context) {
  const auto step = [](catalog::CatalogTables&, catalog::RowBatch&) { return Result<void>(); };
  return catalog_->write(context, step, kv::Durability::now);
}

Task<void> LocalPeer::set_sync_stage(SyncStage stage) {
  auto step = [stage](catalog::CatalogTables& tables, catalog::RowBatch& /*changes*/) {
    tables.set_stage(stage);
    return Result<void>();
  };
  co_return co_await catalog_->write(step, kv::Durability::now);
}

}  // namespace godwit::replica
