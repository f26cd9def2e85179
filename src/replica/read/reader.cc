#include "replica/read/reader.h"

#include <utility>

#include "crdt/merge.h"
#include "replica/format/marker.h"
#include "replica/read/history_listing.h"
#include "replica/read/hole_reader.h"
#include "replica/write/history.h"

namespace godwit::replica {

/// Initial delay before a merged read is retried, to let peers' writes arrive. Doubles each time.
constexpr Duration kMergeRetryDelay = std::chrono::milliseconds(5);

namespace {

Task<catalog::KeyState> find_with_imported_labels(const Context& context, ReplicaCore& core,
                                                  const std::string& key) {
  GODWIT_CO_TRY(catalog::KeyState state, co_await core.catalog.find(context, key));
  for (catalog::Version& version : state.record.versions)
    GODWIT_CO_CHECK(co_await add_imported_label(context, core, key, version));
  co_return state;
}

/// Returns the state of `key` as clients see it.
Task<catalog::KeyState> find_public(const Context& context, ReplicaCore& core,
                                    const std::string& key) {
  return core.policies.is_empty() ? core.catalog.find(context, key)
                                  : find_with_imported_labels(context, core, key);
}

/// Returns the GET that has the blocks of the range in `options`, unless the key is replaced first.
Task<GetOptions> widen_by_catalog(const Context& context, ReplicaCore& core, const std::string& key,
                                  const GetOptions& options) {
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core.catalog.find(context, key));
  const auto version = core.winner(state.record.versions);
  if (!version) co_return options;
  co_return transfer::widened(options, checksums_in(version->content.get(), state.stored.size));
}

/// Returns the version in `state` that `object` holds, which may be a pending write, or null.
const catalog::Version* stored_version(const ReplicaCore& core, const std::string& key,
                                       const ObjectInfo& object, const catalog::KeyState& state) {
  const auto stamp = state.pending ? core.stamp(object, key) : std::nullopt;
  if (stamp && stamp->dot == state.pending) {
    for (const catalog::Record* const record : {&state.record, &state.change}) {
      const auto written = std::ranges::find(record->versions, stamp->dot, &catalog::Version::dot);
      if (written != record->versions.end()) return &*written;
    }
  }
  return chosen(core.options.policy, state.record.versions);
}

/// Gives `object`, which holds `version` of `key`, the attributes that clients see.
void describe_for_clients(const std::string& key, ObjectInfo& object,
                          const catalog::Version* version, const catalog::KeyState& state) {
  if (kind_of(key).is_in_history && version != nullptr && version->label().empty())
    version = labelled(state.record);
  if (version != nullptr) set_public_attributes(object, *version);
}

Result<Head> head_of(const ReplicaCore& core, Result<ReadResult> got) {
  if (!got) return std::unexpected(std::move(got).error());
  return Head{std::move(got->object.info), std::move(got->version), core.options.name};
}

}  // namespace

Task<ReadResult> Reader::get(const Context& context, const std::string& key,
                             const GetOptions& options, IfDamaged action) {
  GODWIT_CO_CHECK(co_await trust_.until_open(context));
  if (kind_of(key).has_value_in_catalog)
    co_return co_await get_system_record(context, key, options);
  GODWIT_CO_TRY(const bool may_merge, co_await needs_merge(context, key));
  GetOptions sent{.range = {}, .if_match = options.if_match, .size_hint = options.size_hint};
  bool was_refused = false;
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    if (core_.catalog.self().holes > 0) {
      GODWIT_CO_TRY(const auto hole, co_await find_hole(context, key));
      if (hole) co_return co_await read_hole(context, core_, fetcher_, key, *hole, &options);
    }
    if (options.range && !may_merge) {
      GODWIT_CO_TRY(sent, co_await widen_by_catalog(context, core_, key, options));
    }
    auto response = co_await core_.store.get(context, key, sent);
    core_.report_if_damaged(key, response);
    if (!response && !is_not_found(response)) {
      // The store may have checked the range or the ETag against a late write.
      if (attempt == 0 && core_.exposed.contains(key)) {
        GODWIT_CO_CHECK(co_await reconciler_.reconcile(context, key));
        continue;
      }
      auto elsewhere = co_await read_elsewhere(context, key, &options, response.error());
      if (!is_not_found(elsewhere)) co_return elsewhere;
      if (std::exchange(was_refused, true)) co_return std::unexpected(response.error());
      continue;
    }
    ObjectInfo* const object = response ? &response->info : nullptr;
    GODWIT_CO_TRY(const catalog::KeyState state, co_await find_public(context, core_, key));
    std::optional<Version> version = reconciler_.match(key, object, state);
    if (!version) {
      if (response) response->body.reset();  // releases the connection
      GODWIT_CO_CHECK(co_await reconciler_.reconcile_for_read(context, key, object));
      continue;
    }
    if (!response) co_return std::unexpected(response.error());
    const catalog::Version* const stored = stored_version(core_, key, *object, state);
    transfer::Verification verification;
    if (stored != nullptr && stored->time == version->time)
      verification = fetcher_.verification(context, key, *stored, *object, action);
    const bool merges = may_merge && object->size <= kLargestMergeBody;
    if (merges || !options.range) {
      verify_whole(core_.world, *response, std::move(verification));
    } else {
      if (verification.expected.is_coarse(object->size)) core_.scrub_soon(key);
      const transfer::AnsweredGet answered{core_.store, key, sent, object->etag};
      auto opened =
          co_await verify_range(context, answered, *response, options, std::move(verification));
      if (is_not_found(opened) || (!opened && is_unmet_condition(opened.error()))) continue;
      GODWIT_CO_CHECK(opened);
    }
    describe_for_clients(key, *object, stored, state);
    Result<ReadResult> current(std::in_place, *std::move(response), *std::move(version));
    if (!merges) co_return current;
    current->object.info.attributes.clear();  // they describe only one of the merged versions
    const auto missing = attempt + 1 == kMaxAttempts ? IfMissing::skip : IfMissing::fail;
    auto merged = co_await merger_.read_merged(context, key, options, *std::move(current), missing);
    if (!is_not_found(merged)) co_return merged;
    co_await applier_.catch_up(context, key);
    (void)co_await context.sleep(kMergeRetryDelay * (1 << attempt));
  }
  co_return core_.in_doubt_error(key);
}

Task<Head> Reader::head(const Context& context, const std::string& key) {
  GODWIT_CO_CHECK(co_await trust_.until_open(context));
  GODWIT_CO_TRY(const bool merges, co_await needs_merge(context, key));
  if (!merges) co_return co_await head_stored(context, key);
  const GetOptions options;
  GODWIT_CO_TRY(ReadResult merged, co_await get(context, key, options, IfDamaged::read_elsewhere));
  co_return Head{std::move(merged.object.info), std::move(merged.version), core_.options.name};
}

Task<Head> Reader::head_stored(const Context& context, const std::string& key) {
  if (kind_of(key).has_value_in_catalog) {
    GODWIT_CO_TRY(ReadResult record, co_await get_system_record(context, key, GetOptions()));
    co_return Head{std::move(record.object.info), std::move(record.version), core_.options.name};
  }
  bool was_refused = false;
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    if (core_.catalog.self().holes > 0) {
      GODWIT_CO_TRY(const auto hole, co_await find_hole(context, key));
      if (hole)
        co_return head_of(core_, co_await read_hole(context, core_, fetcher_, key, *hole, nullptr));
    }
    auto response = co_await core_.store.head(context, key);
    core_.report_if_damaged(key, response);
    if (!response && !is_not_found(response)) {
      auto elsewhere = co_await read_elsewhere(context, key, nullptr, response.error());
      if (!is_not_found(elsewhere)) co_return head_of(core_, std::move(elsewhere));
      if (std::exchange(was_refused, true)) co_return std::unexpected(response.error());
      continue;
    }
    ObjectInfo* const object = response ? &*response : nullptr;
    GODWIT_CO_TRY(const catalog::KeyState state, co_await find_public(context, core_, key));
    std::optional<Version> version = reconciler_.match(key, object, state);
    if (version && !response) co_return std::unexpected(response.error());
    if (version) {
      describe_for_clients(key, *object, stored_version(core_, key, *object, state), state);
      co_return Head{*std::move(response), *std::move(version), core_.options.name};
    }
    GODWIT_CO_CHECK(co_await reconciler_.reconcile_for_read(context, key, object));
  }
  co_return core_.in_doubt_error(key);
}

/// Reads `key` from another store if `error` is a refusal of this one object. Otherwise, or if no
/// other store has the object, fails.
///
/// Returns not_found if `error` would blame the client's request and the catalog has no object. The
/// caller must then ask the store again: a delete may have followed the refusal, but the store may
/// also reject the key itself, or hold an object that the catalog does not know.
Task<ReadResult> Reader::read_elsewhere(const Context& context, const std::string& key,
                                        const GetOptions* options, Error error) {
  if (!core_.roles.has_primary || !is_refusal(error) || !trust_.is_known())
    co_return fail(std::move(error));
  GODWIT_CO_CHECK(co_await settle_catalog(context));
  GODWIT_CO_TRY(const catalog::KeyState state, co_await find_public(context, core_, key));
  const bool is_valid = options == nullptr || resolve_range(*options, state.stored.size);
  const bool exists = state.record.versions.size() == 1 && !state.stored.is_removed();
  const bool is_absent = !exists && !state.pending;
  const bool blames_store =
      error.code() == Code::unavailable || error.code() == Code::permission_denied;
  if (is_absent && !blames_store) co_return no_such_object();
  if (!is_valid || is_absent) co_return fail(std::move(error));
  // A primary that fails all reads must be noticed, and replaced.
  const GetOptions whole;
  if (!co_await core_.store.get(context, kMarkerKey, whole)) co_return fail(std::move(error));
  core_.report("read an object", Result<void>(std::unexpected(error)));
  if (!state.pending) {
    Result<ReadResult> got = co_await read_hole(context, core_, fetcher_, key, state, options);
    if (got) co_return got;
  }
  // The code of the refusal could blame the client's request.
  if (error.code() == Code::permission_denied) co_return fail(std::move(error));
  co_return fail(Error(Code::unavailable, error.message())
                     .caused_by(error)
                     .with(Reason::hole)
                     .at(error.where())
                     .with_hint(error.hint()));
}

/// Returns the row of `key` if the key is a hole, and otherwise nullopt.
Task<std::optional<catalog::KeyState>> Reader::find_hole(const Context& context,
                                                         const std::string& key) {
  GODWIT_CO_TRY(catalog::KeyState state, co_await find_public(context, core_, key));
  // The store may hold a write that has closed the hole, and that the row does not show yet.
  const bool is_being_replaced = state.pending && !holds(state.record.versions, *state.pending);
  if (state.stored.is_hole() && (is_being_replaced || !trust_.is_known())) {
    GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
    GODWIT_CO_CHECK(co_await reconciler_.reconcile(context, held));
    GODWIT_CO_TRY(state, co_await find_public(context, core_, key));
  }
  if (!state.stored.is_hole()) co_return std::nullopt;
  co_return state;
}

Task<std::set<std::string>> Reader::settle_catalog(const Context& context) const {
  if (intents_.uncommitted() > 0) {
    // If the commit fails, as on a full disk, its writes are in doubt, and reads can continue.
    const Result<void> drained = co_await core_.catalog.drain(context);
    if (!drained) GODWIT_CO_CHECK(context.check());
  }
  co_return intents_.in_doubt_keys();
}

Task<std::vector<ListEntry>> Reader::list_versions(const Context& context,
                                                   const ListOptions& range) {
  GODWIT_CO_CHECK(co_await trust_.until_known(context));
  GODWIT_CO_TRY(const std::set<std::string> in_doubt, co_await settle_catalog(context));
  const std::string_view names = std::string_view(range.prefix).substr(kHistoryKeys.size());
  for (const std::string& key : in_doubt) {
    const auto older = parse_version_key(key);
    if (!(older ? older->key : key).starts_with(names.substr(0, names.find('\0')))) continue;
    GODWIT_CO_CHECK(co_await reconciler_.reconcile(context, key));
  }
  co_return co_await list_history(context, core_, range);
}

/// Reads a system record from the catalog. Uses the store only if the row may be outdated.
Task<ReadResult> Reader::get_system_record(const Context& context, const std::string& key,
                                           GetOptions options) {
  std::set<std::string> in_doubt;
  if (core_.catalog.pending().contains(key)) {
    GODWIT_CO_TRY(in_doubt, co_await settle_catalog(context));
  }
  if (in_doubt.contains(key) || !trust_.is_known()) {
    GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
    GODWIT_CO_CHECK(co_await reconciler_.reconcile(context, held));
  }
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
  const auto version = core_.winner(state.record.versions);
  if (!version || !version->content) co_return no_such_object();
  const std::string& value = version->content->value;
  GODWIT_CO_TRY(const ByteRange range, resolve_range(options, value.size()));
  GetResult object{.info = {.key = key, .size = value.size()},
                   .body = std::make_unique<MemoryBody>(value.substr(range.offset, range.size))};
  set_public_attributes(object.info, *version);
  co_return ReadResult{std::move(object), public_version(*version, version->content->region)};
}

/// Returns true if a read of `key` may have to merge several versions.
Task<bool> Reader::needs_merge(const Context& context, const std::string& key) {
  if (!core_.options.merger) co_return false;
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
  // A pending write may add a version.
  co_return state.record.versions.size() > 1 || state.pending.has_value();
}

Task<Vote> Reader::vote(const Context& context, const std::string& key) {
  const auto is_voter = co_await trust_.until_voting(context);
  const std::string missing = is_voter ? "" : is_voter.error().message();
  // Read the version vector before the key's row, so that a new version never appears deleted.
  const catalog::VersionVector clock = core_.catalog.self().clock;
  const auto current = co_await head(context, key);
  if (!current && !is_not_found(current) && current.error().reason() != Reason::hole)
    co_return std::unexpected(current.error());
  GODWIT_CO_TRY(catalog::KeyState state, co_await core_.catalog.find(context, key));
  state.record.context = seen(state.record, clock);
  // The store may have applied a pending write without having responded yet.
  const auto stamp = current ? core_.stamp(current->info, key) : Stamp{.dot = kNoObject};
  if (stamp && stamp->dot == state.pending) state.record = join(state.record, state.change);
  co_return Vote{.record = std::move(state.record), .missing = missing};
}

}  // namespace godwit::replica
