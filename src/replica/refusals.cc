// Replica: handling objects that a store cannot hold under their keys.
#include "replica/archive.h"
#include "replica/details.h"

namespace godwit::replica {

using catalog::Known;
using catalog::Record;
using catalog::StoredObject;

/// The Store interface reports a key that it can never hold as invalid_argument.
bool is_refused(const Store& store, const Error& error) {
  return error.code() == Code::invalid_argument && error.where().store == store.identity().url;
}

/// Handles a version that the store rejected. In a file system, a file yields to keys below its
/// name ("a" to "a/b"), but a directory never yields to a file. If the store still cannot hold the
/// version, archives the version and returns a gap for the catalog to record.
Task<StoredObject> Replica::take_refusal(const Context& context, const Fetcher::CopyRequest& wanted,
                                         const Fetcher::Source& source, Error refusal) {
  GODWIT_CO_TRY(const bool has_room, co_await make_room(context, wanted.key));
  if (has_room) {
    auto sent = co_await fetcher_.fetch(context, wanted, source);
    if (sent || !is_refused(*store_, sent.error())) co_return sent;
    refusal = std::move(sent).error();
  }
  world_.mark("a store cannot hold an object");
  const auto kept = co_await fetcher_.archive(context, wanted.key, wanted.version);
  // An invalid file name is invalid in the archive too. The other stores still hold the object.
  if (!kept && !is_refused(*store_, kept.error())) co_return std::unexpected(kept.error());
  if (wanted.replaced.condition != Condition::absent) {
    const auto removed = co_await remove_replaced(context, *store_, wanted.key, wanted.replaced);
    if (!removed && !is_refused(*store_, removed.error())) {
      co_return std::unexpected(removed.error());
    }
  }
  co_return StoredObject{
      .size = source.row.size, .gap = catalog::Gap::refused, .refusal = refusal.message()};
}

/// Archives a file whose name is a parent directory of `key`. Returns true if there was such a
/// file.
Task<bool> Replica::make_room(const Context& context, const std::string& key) {
  if (store_->capabilities().check_path == nullptr) co_return false;
  for (std::size_t end = key.find('/'); end != std::string::npos; end = key.find('/', end + 1)) {
    const std::string above = key.substr(0, end);
    if (above.empty()) co_return false;
    const auto there = co_await look(context, *store_, above);
    if (!there && is_refused(*store_, there.error())) co_return false;
    if (!there) co_return std::unexpected(there.error());
    if (!*there) continue;
    GODWIT_CO_CHECK(co_await set_aside(context, above));
    co_return true;
  }
  co_return false;
}

/// Moves an object to the conflict archive to make room for keys below its name. Lock order: the
/// longer key first, then the shorter key.
Task<void> Replica::set_aside(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  GODWIT_CO_CHECK(co_await reconcile_locked(context, key));
  GODWIT_CO_TRY(const auto there, co_await look(context, *store_, key));
  GODWIT_CO_TRY(const Known known, co_await catalog_->find(key));
  const auto shown = copy_of(chosen(options_.policy, known.record.versions));
  if (!there || !shown) co_return Result<void>();
  GODWIT_CO_CHECK(co_await fetcher_.keep(context, *there, archive_key(shown->dot, key)));
  const Record as_it_is{.versions = known.record.versions, .context = {}};
  const std::optional<catalog::Version> nothing;
  GODWIT_CO_CHECK(co_await begin_copy(key, as_it_is, nothing));
  const auto removed = co_await remove_one(context, *store_, key);
  end_removal(key, removed,
              {.gap = catalog::Gap::refused, .refusal = "there are objects below its name"});
  co_return removed;
}

Task<void> Replica::fill_gap(const Context& context, const std::string& key, catalog::Gap gap) {
  GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
  GODWIT_CO_TRY(const bool is_resolved, co_await resolve_doubt(context, key));
  if (!is_resolved) co_return write_in_doubt(*store_, key);
  GODWIT_CO_TRY(const catalog::Entry known, co_await catalog_->find_latest(key));
  if (known.stored.gap != gap)
    co_return fail(Code::not_found, "'" + key + "' is not awaiting review");
  const auto wanted = copy_of(chosen(options_.policy, known.record.versions));
  GODWIT_CO_CHECK(co_await restore_expected(context, key, wanted, nullptr, kAnybody));
  GODWIT_CO_CHECK(co_await catalog_->find_latest(key));
  GODWIT_CO_CHECK(co_await check_refusal(key));
  if (wanted && gap == catalog::Gap::refused) {
    const std::string copy = archive_key(wanted->dot, key);
    (void)co_await remove_one(context, *store_, copy);
  }
  co_return Result<void>();
}

/// For a key without an object: fails with unsupported if the store rejected the object, and
/// succeeds if the key does not exist.
Task<void> Replica::check_refusal(const std::string& key) const {
  if (self().refused == 0) co_return Result<void>();
  GODWIT_CO_TRY(const Known known, co_await catalog_->find(key));
  if (known.stored.gap != catalog::Gap::refused) co_return Result<void>();
  co_return fail(
      Error(Code::unsupported, "the store cannot hold the object: " + known.stored.refusal)
          .with_hint("read the object in another region, or write it under another key")
          .at(location_of(*store_, "get", key)));
}

}  // namespace godwit::replica
