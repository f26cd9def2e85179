#include "replica/safety_copies.h"

#include <utility>

namespace godwit::replica {

Task<void> SafetyCopies::save(const Context& context, const Held& held,
                              const catalog::Version& version, const std::string& etag) {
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
  const std::string copy_key = *core_.exposed.safety_key(held.key(), replaced);
  core_.report("delete a safety copy", co_await remove_one(context, core_.store, copy_key));
}

Task<void> SafetyCopies::remove_unused(const Context& context) {
  if (!std::exchange(may_have_unused_, false)) co_return Result<void>();
  auto swept = co_await sweep(context);
  if (!swept) may_have_unused_ = true;
  co_return swept;
}

Task<void> SafetyCopies::sweep(const Context& context) {
  const auto listing = core_.store.list({.prefix = std::string(ExposedKeys::kFolder)});
  while (true) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return Result<void>();
    for (const ListEntry& copy : page) {
      if (core_.exposed.uses(copy.key)) continue;
      GODWIT_CO_CHECK(co_await remove_one(context, core_.store, copy.key));
    }
  }
}

}  // namespace godwit::replica
