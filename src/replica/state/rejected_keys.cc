#include "replica/state/rejected_keys.h"

#include <fmt/format.h>

#include <utility>

#include "base/described.h"

namespace godwit::replica {
namespace {

/// The key of the catalog's row; see catalog/rows.h.
const std::string kRejectedRow = "x";

}  // namespace

Task<void> RejectedKeys::load() {
  auto step = [](catalog::CatalogTables& /*tables*/, catalog::RowBatch& rows) {
    return rows.get(kRejectedRow);
  };
  GODWIT_CO_TRY(const auto row, co_await core_.catalog.write(step, kv::Durability::later));
  if (!row) co_return Result<void>();
  for (Unpacker packed(*row); !packed.is_complete();) {
    std::string key;
    Rejection read;
    if (!unpack_from(packed, key, read.write.replica, read.write.counter, read.epoch))
      co_return fail(Code::corrupted, "the catalog contains a corrupt row");
    keys_[key] = read;
  }
  co_return Result<void>();
}

Task<void> RejectedKeys::save(Keys keys) {
  Packer packer;
  for (const auto& [key, rejection] : keys)
    pack_into(packer, key, rejection.write.replica, rejection.write.counter, rejection.epoch);
  const std::string row = packer.take();
  auto step = [&row](catalog::CatalogTables& /*tables*/, catalog::RowBatch& changes) {
    changes.put(kRejectedRow, row);
    return Result<void>();
  };
  GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::now));
  keys_ = std::move(keys);
  co_return Result<void>();
}

Task<void> RejectedKeys::add(const catalog::FeedEntry& offer) {
  const auto version = core_.winner(offer.record.versions);
  if (!version || !core_.is_target() || !kind_of(offer.key).is_user_data) co_return Result<void>();
  const Context unlimited(core_.world);
  GODWIT_CO_TRY(const Held held, co_await changing_.acquire(unlimited, ""));
  const Rejection rejection{version->dot, std::max(version->epoch, catalog::kFirstEpoch)};
  GODWIT_CO_TRY(const bool is_lacking, co_await lacks(offer.key, rejection));
  Keys keys = keys_;
  keys[offer.key] = rejection;
  if (!is_lacking || keys.size() > kMaxKeys || keys == keys_) co_return Result<void>();
  co_return co_await save(std::move(keys));
}

Task<void> RejectedKeys::prune() {
  if (keys_.empty()) co_return Result<void>();
  const Context unlimited(core_.world);
  GODWIT_CO_TRY(const Held held, co_await changing_.acquire(unlimited, ""));
  Keys keys;
  for (const auto& [key, rejection] : keys_) {
    GODWIT_CO_TRY(const bool is_lacking, co_await lacks(key, rejection));
    if (is_lacking) keys[key] = rejection;
  }
  if (keys == keys_) co_return Result<void>();
  co_return co_await save(std::move(keys));
}

/// Returns true if the replica has neither the rejected write nor a write that replaces it.
Task<bool> RejectedKeys::lacks(const std::string& key, Rejection rejection) const {
  GODWIT_CO_TRY(const catalog::Entry own, co_await core_.catalog.find_latest(key));
  co_return !seen(own.record, core_.catalog.self().clock).covers(rejection.write) &&
      epoch_of(own.record) <= rejection.epoch;
}

Task<void> RejectedKeys::check_known(const std::string& key) const {
  const auto found = keys_.find(key);
  if (found == keys_.end() || found->second.epoch >= core_.roles.epoch) co_return Result<void>();
  GODWIT_CO_TRY(const bool is_lacking, co_await lacks(key, found->second));
  if (!is_lacking) co_return Result<void>();
  co_return fail(
      Error(Code::unavailable, fmt::format("the primary {} rejected the latest version of '{}'",
                                           core_.options.name, key))
          .with(Outcome::not_applied)
          .with_hint("fail back, or write the key again"));
}

std::vector<std::string> RejectedKeys::below(const std::string& prefix) const {
  std::vector<std::string> keys;
  for (const auto& [key, rejection] : keys_) {
    if (key.starts_with(prefix)) keys.push_back(key);
  }
  return keys;
}

bool RejectedKeys::take_attempt(const catalog::FeedEntry& offer) {
  constexpr Duration kMinInterval = std::chrono::seconds(10);
  const MonoTime now = core_.world.mono_now();
  std::erase_if(next_attempts_, [now](const auto& entry) { return entry.second <= now; });
  const MonoTime next = now + kMinInterval + std::chrono::seconds(offer.stored.size / kMiB);
  return next_attempts_.try_emplace(offer.key, next).second;
}

Error key_is_rejected(const Error& cause) {
  return Error(Code::unavailable, "the store rejects this one object: " + cause.message())
      .with(Reason::key_rejected)
      .with(Retry::never);
}

}  // namespace godwit::replica
