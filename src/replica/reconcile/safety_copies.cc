#include "replica/reconcile/safety_copies.h"

#include <utility>

#include "replica/reconcile/journal_segments.h"
#include "store/objects.h"

namespace godwit::replica {

Task<void> SafetyCopies::save(const Context& context, const Held& held,
                              const catalog::Version& version, const std::string& etag) {
  GODWIT_ASSERT(core_.exposed.contains(held.key()));
  const std::string& key = held.key();
  const Fetcher::CopyRequest request{key, version, *core_.exposed.safety_key(key, version.dot), {}};
  GODWIT_CO_TRY(const auto copy, co_await head_if_exists(context, core_.store, request.target_key));
  const auto stamp = copy ? core_.stamp(*copy, key) : std::nullopt;
  if (stamp && stamp->dot == version.dot) co_return Result<void>();
  GODWIT_CO_CHECK(co_await fetcher_.copy_own(context, request, etag));
  co_return Result<void>();
}

Task<void> SafetyCopies::save_current(const Context& context, const Held& held,
                                      const catalog::Record& record,
                                      const catalog::StoredObject& stored) {
  const auto current = core_.winner(record.versions);
  if (!current || stored.gap != catalog::Gap::none) co_return Result<void>();
  co_return co_await save(context, held, *current, stored.etag);
}

asio::awaitable<void> SafetyCopies::discard(const Context& context, const Held& held,
                                            const catalog::Dot& replaced) {
  GODWIT_ASSERT(core_.exposed.contains(held.key()));
  const std::string copy_key = *core_.exposed.safety_key(held.key(), replaced);
  core_.report("delete a safety copy", co_await remove_one(context, core_.store, copy_key));
}

Task<void> SafetyCopies::remove_unused(const Context& context) {
  if (!std::exchange(may_have_unused_, false)) co_return Result<void>();
  auto swept = co_await sweep(context);
  if (!swept) may_have_unused_ = true;
  co_return swept;
}

Task<std::vector<std::string>> SafetyCopies::list(const Context& context) const {
  const std::string folder(ExposedKeys::kFolder);
  std::vector<std::string> names;
  if (!can_hold(core_.store, folder + "copy")) co_return names;
  const auto listing = core_.store.list({.prefix = folder});
  while (true) {
    GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return names;
    for (ListEntry& copy : page) names.push_back(std::move(copy.key));
  }
}

Task<void> SafetyCopies::sweep(const Context& context) {
  GODWIT_CO_TRY(const std::vector<std::string> names, co_await list(context));
  for (const std::string& name : names) {
    if (core_.exposed.uses(name) || is_journal_segment(core_, name)) continue;
    GODWIT_CO_CHECK(co_await remove_one(context, core_.store, name));
  }
  co_return Result<void>();
}

}  // namespace godwit::replica
