#include "replica/copy/fetcher.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "replica/format/stored_attributes.h"
#include "replica/state/archive.h"
#include "store/etag.h"
#include "transfer/comparison.h"
#include "transfer/content_check.h"
#include "transfer/modified.h"
#include "world/signal.h"

namespace godwit::replica {
namespace {

bool can_check(const Store& store, Condition condition) {
  const Capabilities& can = store.capabilities();
  return condition == Condition::matches ? can.put_if_match : can.put_if_absent;
}

/// Converts a peer's error to unavailable, so that callers do not assume a missing object.
Error unreachable_error(const Peer& peer, const Error& error) {
  return Error(Code::unavailable, fmt::format("{} may hold the object but is unreachable: {}",
                                              peer.name(), error.message()))
      .caused_by(error);
}

/// Returns true if a copy may have failed because its source was replaced or deleted.
bool may_be_source_change(const Error& error) {
  return error.code() == Code::precondition_failed || error.code() == Code::not_found;
}

/// Returns true if `request` writes an older version, or makes an older version current again.
bool is_history_copy(const Fetcher::CopyRequest& request) {
  return kind_of(request.target_key).is_in_history || request.target_key.starts_with(kHoleKeys) ||
         (kind_of(request.key).is_in_history && kind_of(request.target_key).is_user_data);
}

/// Returns true if `request` copies a version to the conflict archive, or makes a safety copy.
bool is_side_copy(const Fetcher::CopyRequest& request) {
  return request.target_key != request.key && !request.target_key.starts_with(kCutKeys);
}

/// Returns true if `row` is too small for a copy in parts or between stores of one service.
bool is_small_copy(const ReplicaCore& core, const ListEntry& row) {
  return row.size <= std::min(kMaxStreamedSize, core.options.part_size);
}

/// Returns true if the store can copy `row`, its own object, for `request` without reading it, and
/// if that is worthwhile.
bool copies_own_in_service(const ReplicaCore& core, const ListEntry& row,
                           const Fetcher::CopyRequest& request) {
  const Capabilities& can = core.store.capabilities();
  const bool moves_version =
      row.key != request.target_key &&
      catalog::client_key_of(row.key) == catalog::client_key_of(request.target_key);
  if (!can.server_side_copy) return moves_version && row.size < can.version_copy_limit;
  return moves_version || is_history_copy(request) || !is_small_copy(core, row);
}

/// Returns the region of the store that wrote `version`, or this region if that store is unknown.
std::string writer_region(const ReplicaCore& core, const catalog::Version& version) {
  for (const Peer* const peer : core.peers) {
    if (peer->self().id == version.dot.replica) return peer->region();
  }
  return core.options.region;
}

bool may_have_history(const ReplicaCore& core, const std::string& key) {
  return core.keeps_versions_of(key) || (kind_of(key).is_user_data && !core.policies.is_empty());
}

/// Returns the region for the stamp of a copy of `object`, which lacks the stamp of its version. An
/// object in a history has its own stamp, from the primary that kept the version.
std::string origin_of(const ReplicaCore& core, const Fetcher::Source& source,
                      const ObjectInfo& object) {
  const std::string& key = source.row.key;
  const auto stamp = kind_of(key).is_in_history ? core.stamp(object, key) : std::nullopt;
  return stamp ? stamp->version.region : source.replica->region();
}

/// Checks a precondition with a HEAD, for stores without conditional writes.
Task<void> check_replaced(const Context& context, Store& store, const std::string& key,
                          const transfer::Precondition& replaced) {
  if (replaced.condition == Condition::none) co_return Result<void>();
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, store, key));
  const std::string etag = object ? object->etag : "";
  if (etag == replaced.etag) co_return Result<void>();
  co_return fail(Error(Code::precondition_failed, "the object changed before it could be replaced")
                     .at(location_of(store, "put", key)));
}

/// Builds the object of a system record or of a delete marker from its version.
/// REQUIRES: the version has content.
PushedObject record_object(const ReplicaOptions& options, const Fetcher::CopyRequest& request) {
  GODWIT_ASSERT(request.version.content != nullptr);
  const catalog::Version& version = request.version;
  const catalog::Content& content = *version.content;
  PushedObject object{.modified = version.time.wall(), .body = content.value};
  put_stamp(
      object.metadata, options.owner_of(request.key),
      {version.dot, public_version(version, content.region), content.replaced, content.label});
  return object;
}

/// Adds the request's precondition to `options`, or checks it now if the store cannot.
Task<void> apply_precondition(const Context& context, Store& store,
                              const Fetcher::CopyRequest& request, PutOptions& options) {
  if (!can_check(store, request.replaced.condition)) {
    co_return co_await check_replaced(context, store, request.target_key, request.replaced);
  }
  options.condition = request.replaced.condition;
  options.etag = request.replaced.etag;
  co_return Result<void>();
}

/// Adds the version's attributes to the metadata of its copy. The original lacks a checksum that
/// followed its body.
void add_attributes(const Fetcher::CopyRequest& request, Bytes size, Metadata& metadata) {
  if (request.version.content)
    store_attributes(metadata, request.target_key, size, *request.version.content);
}

/// Gives `metadata`, of a copy of `object`, the stamp and the attributes that `request` calls for.
void stamp_copy(const ReplicaCore& core, const Fetcher::Source& source,
                const Fetcher::CopyRequest& request, const ObjectInfo& object, Metadata& metadata) {
  const bool changes_owner = request.stamp && is_side_copy(request);
  const Owner owner = core.options.owner_of(changes_owner ? request.target_key : request.key);
  const auto stamp = core.stamp(object, request.key);
  if (request.stamp) {
    put_stamp(metadata, owner, *request.stamp);
  } else if (!stamp || stamp->dot != request.version.dot) {
    const Version version = public_version(request.version, origin_of(core, source, object));
    put_stamp(metadata, owner,
              {request.version.dot, version, {}, std::string(request.version.label())});
  }
  add_attributes(request, object.size, metadata);
}

/// Writes a pushed object to `store`, with the same checks as a copy from the writer's store.
Task<catalog::StoredObject> put_pushed(const Context& context, Store& store,
                                       const Fetcher::CopyRequest& request,
                                       const PushedObject& object) {
  const std::string& key = request.target_key;
  const bool must_verify = !object.md5.empty() && !store.capabilities().put_returns_md5;
  if (must_verify && to_hex(md5(as_bytes(object.body))) != object.md5) {
    co_return fail(Error(Code::corrupted, "the pushed object does not match its MD5")
                       .with(Outcome::not_applied));
  }
  PutOptions options{.metadata = object.metadata, .content_etag = object.md5};
  if (store.capabilities().keeps_modified) options.modified = object.modified;
  if (is_side_copy(request)) prepare_archive_copy(request.key, options);
  add_attributes(request, object.body.size(), options.metadata);
  GODWIT_CO_CHECK(co_await apply_precondition(context, store, request, options));
  ViewBody body(as_bytes(object.body));
  const Upload upload{.body = &body, .size = object.body.size()};
  GODWIT_CO_TRY(PutResult stored, co_await store.put(context, key, upload, options));
  co_return catalog::StoredObject{object.body.size(), std::move(stored.etag)};
}

/// Returns the object of `replica` if that object is the requested version, and the replica's
/// catalog is outdated. Such a catalog omits the copies of a killed process until its scan ends.
asio::awaitable<std::optional<ListEntry>> find_unrecorded(const Context& context,
                                                          const ReplicaCore& core, Peer& replica,
                                                          const Fetcher::CopyRequest& request) {
  if (replica.self().may_vote) co_return std::nullopt;
  const Context bounded = context.with_timeout(core.options.probe_timeout);
  const auto object = co_await head_if_exists(bounded, replica.store(), request.key);
  core.report("look for an unrecorded copy", object);
  const auto stamp = object && *object ? core.stamp(**object, request.key) : std::nullopt;
  if (!stamp || stamp->dot != request.version.dot) co_return std::nullopt;
  co_return row_of(**object);
}

/// Returns true if `source` may be a file in a history that another program has edited, and the
/// version's CRC can tell. Such a file keeps its stamp.
bool may_be_edited(const Fetcher::Source& source, const Fetcher::CopyRequest& request) {
  return kind_of(source.row.key).is_in_history && !source.row.etag.empty() &&
         source.opened == nullptr && source.store().capabilities().keeps_modified &&
         request.version.content && request.version.content->crc;
}

/// Opens `source` if its ETag is not the recorded ETag, so that its copy is streamed and verified.
/// Otherwise the result has no body.
Task<GetResult> open_if_touched(const Context& context, const Fetcher::Source& source) {
  GODWIT_CO_TRY(const ObjectInfo object, co_await source.store().head(context, source.row.key));
  if (object.etag == source.row.etag) co_return GetResult();
  if (object.size != source.row.size) co_return no_such_object();
  const GetOptions whole;
  co_return co_await source.store().get(context, source.row.key, whole);
}

}  // namespace

transfer::Precondition unchanged(const std::optional<std::string>& etag) {
  if (!etag) return {.condition = Condition::absent, .etag = {}};
  return {.condition = etag->empty() ? Condition::none : Condition::matches, .etag = *etag};
}

bool is_moved(const catalog::Version& version) {
  return !version.label().empty() && Label::of(version).origin.epoch != 0;
}

bool is_rejection(const Store& store, const Error& error) {
  return error.code() == Code::invalid_argument && error.where().store == store.identity().url;
}

Task<void> remove_replaced(const Context& context, Store& store, const std::string& key,
                           const transfer::Precondition& replaced) {
  RemoveOptions options;
  if (replaced.condition == Condition::matches && store.capabilities().remove_if_match) {
    options.if_match = replaced.etag;
  } else {
    GODWIT_CO_CHECK(co_await check_replaced(context, store, key, replaced));
  }
  co_return co_await remove_one(context, store, key, options);
}

Task<std::vector<catalog::Record>> Fetcher::peer_records(const Context& context,
                                                         const std::string& key) const {
  std::vector<catalog::Record> records;
  const std::vector<Peer*> peers = core_.peers;
  for (Peer* const peer : peers) {
    auto offer = co_await peer->read_key(context, key);
    if (!offer) co_return fail(unreachable_error(*peer, offer.error()));
    records.push_back(std::move(offer->record));
  }
  co_return records;
}

Fetcher::Fetcher(const ReplicaCore& core, Peer& self, const StoreTrust& trust)
    : core_(core),
      self_(self),
      trust_(trust),
      copies_(core.world, {.multipart_threshold = core_.options.part_size,
                           .part_size = core_.options.part_size,
                           .state_directory = core_.options.state_directory}) {}

/// Lists where a version can be read: replicas that serve the version, then their histories, then
/// conflict archives. A copy in a history never changes, however often its key is rewritten.
Task<Fetcher::Sources> Fetcher::sources(const Context& context, const CopyRequest& request) {
  const bool is_for_archive = is_side_copy(request);
  std::vector<Peer*> replicas = core_.peers;
  if (is_for_archive) replicas.insert(replicas.begin(), &self_);
  Sources sources;
  const auto add = [&sources](Peer& replica, const catalog::FeedEntry& row) {
    sources.has_hole = sources.has_hole || row.stored.is_hole();
    if (!row.stored.is_hole()) sources.all.push_back(Source::of(replica, row));
  };
  std::vector<Peer*> reachable{&self_};
  for (Peer* const replica : replicas) {
    const auto offer = co_await replica->read_key(context, request.key);
    if (!offer) {
      sources.unreachable = unreachable_error(*replica, offer.error());
      continue;  // another replica may hold the version
    }
    reachable.push_back(replica);
    const auto current = core_.winner(offer->record.versions);
    if (current && current->dot == request.version.dot) {
      add(*replica, *offer);
    } else if (trust_.is_renewed() && !offer->record.context.covers(request.version.dot)) {
      if (auto row = co_await find_unrecorded(context, core_, *replica, request))
        sources.all.push_back({replica, *std::move(row)});
    }
  }
  // A catalog restored from a backup may list a key that was deleted since. Do not recreate such a
  // key from a conflict archive, unless the archived version is an input of a merged value.
  const bool may_be_removed =
      trust_.is_renewed() && request.replaced.condition == Condition::absent;
  if (may_be_removed && !is_for_archive && !core_.options.merger) co_return sources;
  if (!is_for_archive && may_have_history(core_, request.key)) {
    const std::string copy_key = version_key(request.key, version_id(request.version));
    for (Peer* const replica : reachable) {
      const auto copy = co_await replica->read_key(context, copy_key);
      if (!copy) sources.unreachable = unreachable_error(*replica, copy.error());
      if (copy && !copy->record.versions.empty()) add(*replica, *copy);
    }
  }
  std::vector<Peer*> archives = core_.peers;
  if (!is_for_archive) archives.insert(archives.begin(), &self_);
  const std::string archived = archive_key(request.version.dot, request.key);
  for (Peer* const replica : archives) sources.all.push_back({replica, {.key = archived}});
  if (request.version.epoch >= core_.roles.epoch) co_return sources;
  const std::string rolled_back = unacknowledged_key(request.version.dot, request.key);
  for (Peer* const replica : archives) sources.all.push_back({replica, {.key = rolled_back}});
  co_return sources;
}

Task<catalog::StoredObject> Fetcher::fetch(const Context& context, const CopyRequest& request,
                                           const Source& first) {
  const bool is_marker =
      kind_of(request.key).is_in_history && !request.stamp && Label::of(request.version).is_marker;
  if (is_marker || (kind_of(request.key).has_value_in_catalog && request.version.content)) {
    const PushedObject record = record_object(core_.options, request);
    auto stored = co_await put_pushed(context, core_.store, request, record);
    if (!is_not_found(stored)) co_return stored;
    // The object to be replaced is gone. Callers would take not_found for the loss of the version.
    co_return fail(
        Error(Code::precondition_failed, stored.error().message()).caused_by(stored.error()));
  }
  if (const auto lent = held_.find(request.key); lent != held_.end()) {
    const HeldChange& change = *lent->second;
    if (change.has_data() && core_.winner(change.offer.record.versions) == request.version)
      co_return co_await copy_held(context, request, change);
  }
  GetResult kept = kept_.take(request.key, request.version.dot);
  const auto pushed = core_.pushes.object_of(request.key, request.version.dot);
  if (pushed && !pushed->is_upload() && !request.stamp) {
    co_return co_await put_pushed(context, core_.store, request, *pushed);
  }
  if (first.row.etag == catalog::kHoleEtag) co_return co_await copy_located(context, request);
  if (first.assembly != nullptr) {
    auto assembled = co_await assemble(context, first, request);
    if (assembled || assembled.error().outcome() != Outcome::not_applied ||
        assembled.error().code() == Code::precondition_failed) {
      co_return assembled;
    }
    core_.report("assemble an upload, which is therefore copied", assembled);
  }
  std::vector<Source> all;
  std::unique_ptr<Store> view;
  if (first.replica != nullptr) {
    if (!first.is_only) view = first.replica->view_for(request.version.dot);
    all.push_back(first);
    all.front().view = view.get();
    if (kept.body) all.front().opened = &kept;
  }
  if (first.replica != nullptr && core_.catalog.self().cut.timeline && !first.is_only)
    all.push_back(
        {first.replica, {.key = body_key(kKeptKeys, request.version.dot)}, first.part_sizes});
  if (auto safety_copy = core_.exposed.safety_key(request.key, request.version.dot)) {
    all.push_back({&self_, {.key = *std::move(safety_copy)}});
  }
  co_return co_await copy_from_any(context, request, std::move(all), first);
}

Task<catalog::StoredObject> Fetcher::copy_held(const Context& context, const CopyRequest& request,
                                               HeldChange change) {
  if (change.body) {
    const PushedObject object{.metadata = std::move(change.metadata),
                              .md5 = to_hex(md5(as_bytes(*change.body))),
                              .modified = change.modified,
                              .body = *std::move(change.body)};
    co_return co_await put_pushed(context, core_.store, request, object);
  }
  const catalog::StoredObject& stored = change.offer.stored;
  const ListEntry row{.key = body_key(kHeldKeys, request.version.dot),
                      .size = stored.size,
                      .etag = *change.staged_etag};
  const Source staged{&self_, row, stored.part_sizes};
  co_return co_await copy(context, staged, request);
}

/// Tries the sources in `all`, and then, unless `first.is_only`, those that `sources` finds.
Task<catalog::StoredObject> Fetcher::copy_from_any(const Context& context,
                                                   const CopyRequest& request,
                                                   std::vector<Source> all, const Source& first) {
  bool is_complete = first.is_only;
  bool has_hole = false;
  // Callers take not_found for the loss of the version, which only a search of all stores can show.
  Error last(first.is_only ? Code::unavailable : Code::not_found,
             "no store has this version of the object");
  for (std::size_t i = 0; i < all.size() || !is_complete; ++i) {
    if (i == all.size()) {
      GODWIT_CO_TRY(Sources others, co_await sources(context, request));
      std::ranges::move(others.all, std::back_inserter(all));
      if (others.unreachable && !is_refusal(last)) last = *std::move(others.unreachable);
      has_hole = others.has_hole;
      is_complete = true;
      if (i == all.size()) break;
    }
    Source source = all[i];
    Result<GetResult> touched;
    // A repair often follows a change that has hit the other stores too.
    if (first.replica == nullptr && may_be_edited(source, request))
      touched = co_await open_if_touched(context, source);
    if (touched && touched->body) source.opened = &*touched;
    const bool is_part =
        kind_of(request.target_key).has_draft && part_number_in(request.target_key) != 0;
    auto copying = is_part && i == 0 && assembler_.downloads_parts()
                       ? copy_and_spool(context, source, request)
                       : copy(context, source, request);
    Result<catalog::StoredObject> copied;
    if (touched) {
      copied = co_await std::move(copying);
    } else {
      copied = std::unexpected(touched.error());
    }
    if (copied) co_return copied;
    if (copied.error().code() == Code::not_found) {
      // A search of the other stores takes several round trips, while the push waits for the lock.
      if (request.target_key == request.key &&
          core_.pushes.replaces(request.key, request.version.dot)) {
        last = Error(Code::unavailable, "a newer write replaced the version");
        break;
      }
      // The source's catalog lists a version that its store lacks, so ask the source to recheck.
      if (source.row.key == request.key) source.replica->recheck(request.key);
      continue;
    }
    // A lost store must not hide the refusal of the source, which calls for a hole.
    if (is_refusal(last) && copied.error().retry() == Retry::later &&
        copied.error().outcome() == Outcome::not_applied && !core_.is_own(copied.error()))
      continue;
    last = std::move(copied).error();
    // Stop if the local store rejects the key: another source would only mask that error.
    const bool is_final =
        last.code() == Code::precondition_failed || (is_refusal(last) && core_.is_own(last));
    if (is_final || last.outcome() != Outcome::not_applied) break;
  }
  // A hole may still be filled, so its version must not count as lost.
  if (has_hole && last.code() == Code::not_found) co_return co_await copy_located(context, request);
  co_return fail(std::move(last).at(location_of(core_.store, "copy", request.key)));
}

/// Copies a version from wherever BodyFinder finds its data. Errors: never not_found.
Task<catalog::StoredObject> Fetcher::copy_located(const Context& context,
                                                  const CopyRequest& request) {
  BodyFinder finder = search(request.key, request.version);
  while (true) {
    GODWIT_CO_TRY(const FoundBody found, co_await finder.next(context));
    const Source source{found.replica, row_of(found.object), found.part_sizes};
    auto copied = co_await copy(context, source, request);
    if (copied) co_return copied;
    Error error = Error(copied.error()).at(location_of(core_.store, "copy", request.key));
    if (error.code() == Code::not_found)
      co_return fail(Error(Code::unavailable, error.message()).with(error.outcome()));
    const bool may_be_source = !core_.is_own(error) ||
                               (found.replica == &self_ && error.outcome() == Outcome::not_applied);
    if (!is_refusal(error) || !may_be_source) co_return fail(std::move(error));
    core_.report("copy the data of a hole", copied);
  }
}

/// Builds the version from the local parts that `source.assembly` lists.
Task<catalog::StoredObject> Fetcher::assemble(const Context& context, const Source& source,
                                              const CopyRequest& request) {
  const auto& [upload, object] = *source.assembly;
  PutOptions options{.metadata = object.metadata};
  options.metadata.storage_class.clear();  // a copy gets the default class of its own store
  if (core_.store.capabilities().keeps_modified) options.modified = transfer::modified_of(object);
  GODWIT_CO_CHECK(co_await apply_precondition(context, core_.store, request, options));
  GODWIT_CO_TRY(PutResult put, co_await assembler_.assemble(context, request.target_key, upload,
                                                            std::move(options)));
  co_return catalog::StoredObject{
      .size = object.size, .etag = std::move(put.etag), .part_sizes = source.part_sizes};
}

Task<catalog::FeedEntry> Fetcher::open_latest(const Context& context, Peer& peer,
                                              const std::string& key, GetResult& opened) {
  Result<catalog::FeedEntry> latest;
  TaskGroup reading(core_.world.executor());
  reading.spawn(store_result(peer.read_key(context, key), latest));
  const GetOptions whole;
  Result<GetResult> got = co_await peer.store().get(context, key, whole);
  co_await reading.join();
  if (!got || !latest) co_return latest;
  const auto stamp = core_.stamp(got->info, key);
  const auto is_opened = [&](const catalog::FeedEntry& entry) {
    const auto current = core_.winner(entry.record.versions);
    return current &&
           ((stamp && stamp->dot == current->dot) || got->info.etag == entry.stored.etag);
  };
  // A catalog on this node responds at once, but learns of a write as late as the GET does.
  if (!is_opened(*latest)) latest = co_await peer.read_key(context, key);
  if (latest && is_opened(*latest)) opened = *std::move(got);
  co_return latest;
}

Task<catalog::StoredObject> Fetcher::copy_own(const Context& context, const CopyRequest& request,
                                              const std::string& etag, const ObjectInfo* known) {
  if (etag == catalog::kHoleEtag) co_return co_await copy_located(context, request);
  const auto has_stamp = [&](const ObjectInfo& info) {
    const auto stamp = core_.stamp(info, request.key);
    return stamp && stamp->dot == request.version.dot;
  };
  std::optional<ObjectInfo> object;
  if (known != nullptr && has_stamp(*known)) {
    object = *known;
  } else {
    GODWIT_CO_TRY(object, co_await head_if_exists(context, core_.store, request.key));
  }
  // If the ETag is unknown or unreliable, identify the version by the write ID in its metadata.
  const auto is_same = [&](const ObjectInfo& info) {
    return etag.empty() || is_doubtful(info.etag) ? has_stamp(info) : info.etag == etag;
  };
  Result<catalog::StoredObject> copied = fail(Code::not_found, "the store lacks this version");
  if (object && is_same(*object)) {
    const Source own{.replica = &self_, .row = row_of(*object), .info = &*object};
    copied = co_await copy(context, own, request);
  }
  // A late write may have replaced or deleted the object.
  const auto safety_key = core_.exposed.safety_key(request.key, request.version.dot);
  if (!is_not_found(copied) || !safety_key || *safety_key == request.target_key) co_return copied;
  const Source safety_copy{.replica = &self_, .row = {.key = *safety_key}};
  co_return co_await copy(context, safety_copy, request);
}

Task<catalog::StoredObject> Fetcher::copy_moved(const Context& context, CopyRequest request) {
  const catalog::Version& version = request.version;
  if (!is_moved(version)) co_return no_such_object();
  const std::string key(catalog::client_key_of(request.key));
  const std::string id = version_id(version);
  const std::array names{version_key(key, id), key};
  for (const std::string& name : names) {
    if (name == request.target_key) continue;
    if (core_.catalog.pending().contains(name))
      GODWIT_CO_CHECK(co_await core_.catalog.drain(context));
    GODWIT_CO_TRY(const catalog::KeyState row, co_await core_.catalog.find(context, name));
    const auto own = core_.winner(row.record.versions);
    const bool is_same =
        own && own->content && version_id(*own) == id && own->content->crc == version.content->crc;
    if (!is_same || row.pending || row.stored.gap != catalog::Gap::none) continue;
    request.stamp = Stamp{.dot = version.dot,
                          .version = public_version(version, writer_region(core_, version)),
                          .label = std::string(version.label())};
    const Source source{&self_, {.key = name, .size = row.stored.size, .etag = row.stored.etag}};
    co_return co_await copy(context, source, request);
  }
  co_return no_such_object();
}

/// Copies a version from `source` to this store. Errors: also not_found if `source` lacks it.
Task<catalog::StoredObject> Fetcher::copy(const Context& context, const Source& source,
                                          const CopyRequest& request) {
  Store& from = source.store();
  ListEntry row = source.row;
  if (row.etag.empty()) {
    GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, from, row.key));
    if (!object) co_return no_such_object();
    row = row_of(*object);
  }
  const auto is_stamped = [&](const ObjectInfo& info) {
    const auto stamp = core_.stamp(info, request.key);
    return stamp && stamp->dot == request.version.dot;
  };
  bool is_other = false;
  const transfer::SourcePredicate fits = [&](const ObjectInfo& info) {
    // A late write with the same content has the same ETag, but may have other metadata.
    const auto stamp = source.replica == &self_ ? core_.stamp(info, request.key) : std::nullopt;
    const bool is_late = stamp && core_.exposed.is_abandoned(request.key, stamp->dot);
    is_other = !is_stamped(info) && (info.etag != source.row.etag || is_late);
    return !is_other;
  };
  const transfer::Annotate annotate = [&](const ObjectInfo& info, PutOptions& copy) {
    if (is_side_copy(request) && !is_history_copy(request)) prepare_archive_copy(request.key, copy);
    if (!fits(info)) return;
    // A bucket keeps the time of another program's file as metadata, which rclone prefers to
    // Last-Modified, so both must agree. A client's object keeps exactly the client's metadata.
    if (copy.modified && !core_.store.capabilities().keeps_modified) {
      copy.modified = request.version.time.wall();
      if (is_stamped(info)) copy.modified.reset();
    }
    stamp_copy(core_, source, request, info, copy.metadata);
  };
  auto copied = co_await copy_checked(context, source, row, request, fits, annotate);
  if (copied && copied->etag == source.row.etag) copied->part_sizes = source.part_sizes;
  if (!copied && !is_other && !is_small_copy(core_, row) && may_be_source_change(copied.error()))
    rewritten_.add(row.key, core_.world.mono_now());
  if (!is_other) co_return copied;
  // The source held the wrong version, which is now in this store unless the copy had no effect.
  const bool is_harmless = !copied && copied.error().outcome() == Outcome::not_applied;
  if (is_harmless) co_return fail(Code::not_found, "the store holds a different version");
  co_return fail(
      Error(Code::unavailable, "the object changed while it was copied").with(Outcome::applied));
}

/// Moves the bytes of `copy`, and verifies those that leave their store or service. Any other copy
/// keeps the version's checksums, so that its reads detect inherited damage.
Task<catalog::StoredObject> Fetcher::copy_checked(const Context& context, const Source& source,
                                                  ListEntry row, const CopyRequest& request,
                                                  const transfer::SourcePredicate& fits,
                                                  const transfer::Annotate& annotate) {
  const transfer::StorePair stores{source.store(), core_.store};
  const bool is_own = source.replica == &self_;
  const bool is_metered = !is_own && core_.is_target();
  const bool is_open = source.opened != nullptr && source.opened->body;
  const bool is_hot = is_open || (!is_own && rewritten_.contains(row.key, core_.world.mono_now()));
  // Nothing verifies a copy by the kernel. Only other programs' files need one, to stay sparse.
  const bool is_from_disk = !is_own && stores.source.capabilities().no_late_writes;
  const catalog::SharedContent& content = request.version.content;
  const bool is_client_write = content && content->crc;
  // A server-side copy would also bypass the limit, and the blocks that a repair takes elsewhere.
  const bool must_stream = (is_from_disk && is_client_write) ||
                           (is_metered && !bandwidth_.unlimited()) || source.is_only;
  const bool is_in_service = !is_hot && (is_own ? copies_own_in_service(core_, row, request)
                                                : !is_small_copy(core_, row) && !must_stream &&
                                                      transfer::same_service(stores));

  // The other callers try the next source themselves.
  const auto action = is_own || source.is_only ? IfDamaged::read_elsewhere : IfDamaged::fail;
  CheckedSource checked(core_, self_, {*source.replica, row.key, request.key, request.version},
                        stores.source, {row.size, row.etag}, action);
  auto copier = copies_.between(stores, &annotate, is_metered ? &bandwidth_ : nullptr);
  copier.keep_etag(source.part_sizes);
  copier.use_reader({std::bind_front(&CheckedSource::get, &checked), checked.verifies()});
  const transfer::CopyGuard guard{.target = request.replaced, .fits = fits};
  Result<catalog::StoredObject> copied;
  if (is_in_service) {
    if (is_from_disk) {
      Result<void> read = co_await checked.read_all(context);
      if (!read) copied = fail(std::move(read).error().with(Outcome::not_applied));
    }
    if (copied)
      copied = co_await copy_in_service(context, copier, source, row, request.target_key, guard);
  } else {
    // Without a source ETag to preserve, the copier uses parts, so a failure loses only one part.
    if (row.size > core_.options.part_size && source.part_sizes.empty()) row.etag.clear();
    if (is_hot || checked.needs_single_get()) copier.use_single_get();
    if (is_open) copier.use_opened(checked.adopt(context, std::move(*source.opened)));
    copied = co_await copy_streamed(context, copier, row, request.target_key, guard);
  }

  if (copied && request.target_key == request.key)
    co_await record_checksums(context, core_, request.key, request.version.dot, checked.computed());
  if (copied || !is_damage(copied.error())) co_return copied;
  // A file that was edited in place keeps its stamp, but no longer holds the version.
  if (checked.has_changed() && copied.error().outcome() == Outcome::not_applied)
    co_return no_such_object();
  co_return fail(std::move(copied).error().with(is_own ? Retry::never : Retry::later));
}

transfer::Verification Fetcher::verification(const Context& context, const std::string& key,
                                             const catalog::Version& version,
                                             const ObjectInfo& object, IfDamaged action,
                                             Peer* holder) const {
  Peer& replica = holder != nullptr ? *holder : self_;
  return {recorded_checksums(replica.store(), core_.options.owner_of(key), version, object),
          other_copies(context, core_, self_, {replica, object.key, key, version}, action)};
}

/// Like `copy`, for a part. Keeps the body, so that the assembly need not download it.
Task<catalog::StoredObject> Fetcher::copy_and_spool(const Context& context, Source source,
                                                    const CopyRequest& request) {
  BodySpace* const space = core_.options.body_space;
  KeptObject kept;
  if (space != nullptr) kept.entry_memory = space->reserve_entry(entry_size(request.key, {}));
  Result<std::shared_ptr<Spool>> spool;
  if (kept.entry_memory) spool = co_await space->open_spool(source.row.size);
  core_.report("keep a part in data_dir", spool);
  if (!spool || !*spool) co_return co_await copy(context, source, request);

  GetResult got = source.opened != nullptr ? std::move(*source.opened) : GetResult();
  if (!got.body) {
    const GetOptions whole;
    GODWIT_CO_TRY(got, co_await source.store().get(context, source.row.key, whole));
  }
  GetResult spooling{got.info, std::make_unique<SpoolingBody>(*got.body, **spool)};
  source.opened = &spooling;
  GODWIT_CO_TRY(catalog::StoredObject stored, co_await copy(context, source, request));
  core_.report("keep a part in data_dir", (*spool)->status());
  kept.object = std::make_shared<const PushedObject>(
      PushedObject{.metadata = got.info.metadata, .modified = got.info.modified});
  kept.spools.push_back(*spool);
  if (kept.is_readable())
    recent_.add(request.key, request.version.dot, kept, stored.etag, core_.world.mono_now());
  co_return stored;
}

/// Streams a copy, checking both the source version and the precondition on the destination.
Task<catalog::StoredObject> Fetcher::copy_streamed(const Context& context, transfer::Copier& copier,
                                                   const ListEntry& row, const std::string& key,
                                                   transfer::CopyGuard guard) {
  if (!can_check(core_.store, guard.target.condition)) {
    GODWIT_CO_CHECK(co_await check_replaced(context, core_.store, key, guard.target));
    guard.target = {};
  }
  GODWIT_CO_TRY(transfer::Copied copied, co_await copier.copy_if(context, row, key, guard));
  co_return catalog::StoredObject{copied.source.size, std::move(copied.etag)};
}

/// Makes a server-side copy. The destination's precondition is checked only by a preceding HEAD.
Task<catalog::StoredObject> Fetcher::copy_in_service(const Context& context,
                                                     transfer::Copier& copier, const Source& source,
                                                     const ListEntry& row, const std::string& key,
                                                     const transfer::CopyGuard& guard) {
  // The key of an older version contains the version's unique ID, so no other object has that key.
  const bool is_unique = kind_of(key).is_in_history && guard.target.condition == Condition::absent;
  if (!is_unique) GODWIT_CO_CHECK(co_await check_replaced(context, core_.store, key, guard.target));
  GODWIT_CO_TRY(const transfer::Copied copied,
                co_await copier.copy_in_service(context, row, key, guard.fits, source.info));
  if (!copied.etag.empty() && copied.etag == copied.source.etag && !is_doubtful(copied.etag))
    co_return catalog::StoredObject{copied.source.size, copied.etag};
  auto object = co_await core_.store.head(context, key);
  if (!object) co_return fail(std::move(object).error().with(Outcome::applied));
  co_return catalog::StoredObject{object->size, object->etag};
}

Task<void> Fetcher::archive_version(const Context& context, const std::string& key,
                                    const catalog::Version& loser, std::string entry_key) {
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, core_.store, entry_key));
  const auto stamp = object ? core_.stamp(*object, key) : std::nullopt;
  if (stamp && stamp->dot == loser.dot) co_return Result<void>();
  context.world().mark("a version that loses a conflict is kept");
  const CopyRequest request{key, loser, entry_key, {}};
  const auto fetched = co_await fetch(context, request, kAnySource);
  if (!fetched && fetched.error().reason() == Reason::hole) co_return Result<void>();
  if (!fetched && !is_not_found(fetched)) co_return std::unexpected(fetched.error());
  ++archived_;
  co_return Result<void>();
}

Task<void> Fetcher::archive_object(const Context& context, const ObjectInfo& object,
                                   std::string archived) {
  const transfer::Annotate annotate = [&](const ObjectInfo& /*source*/, PutOptions& copy) {
    prepare_archive_copy(object.key, copy);
    // A file edited in place keeps its old write ID in the metadata, so the ID may be wrong.
    const auto stamp = stamp_of(copy.metadata, core_.options.owner_of(object.key));
    const bool is_that_write = stamp && (archived == archive_key(stamp->dot, object.key) ||
                                         archived == resolved_key(stamp->dot, object.key));
    if (!is_that_write) copy.metadata = without_stamp(std::move(copy.metadata));
  };
  auto copier = copies_.between({core_.store, core_.store}, &annotate);
  const ListEntry row = row_of(object);
  GODWIT_CO_CHECK(co_await copier.copy(context, row, archived));
  ++archived_;
  co_return Result<void>();
}

Task<bool> Fetcher::is_equal(const Context& context, const ObjectInfo& object,
                             const Source& source) {
  Store& peer = source.replica->store();
  GODWIT_CO_TRY(const auto remote, co_await head_if_exists(context, peer, object.key));
  const bool is_same = remote && remote->etag == source.row.etag && remote->size == object.size;
  const Capabilities& from = peer.capabilities();
  const Capabilities& to = core_.store.capabilities();
  const bool may_be_equal =
      is_same && transfer::same_metadata(from, to, without_stamp(remote->metadata),
                                         without_stamp(object.metadata));
  if (!may_be_equal) co_return false;
  auto verdict = transfer::Verdict::unproven;
  if (from.etag_is_md5 && to.etag_is_md5) {
    verdict = transfer::compare_etags(remote->etag, object.etag, object.size);
  }
  if (verdict != transfer::Verdict::unproven) co_return verdict == transfer::Verdict::same;
  const ListEntry remote_row = row_of(*remote);
  const ListEntry own_row = row_of(object);
  const transfer::StorePair stores{peer, core_.store};
  co_return co_await transfer::same_content(context, stores, remote_row, own_row);
}

Task<bool> Fetcher::is_held_by_peer(const Context& context, const ObjectInfo& object,
                                    const catalog::Version& version) {
  const CopyRequest request{object.key, version, object.key, {}};
  GODWIT_CO_TRY(Sources found, co_await sources(context, request));
  for (const Source& source : found.all) {
    if (source.row.key != object.key) break;
    GODWIT_CO_TRY(const bool is_same, co_await is_equal(context, object, source));
    if (is_same) co_return true;
  }
  if (found.unreachable) co_return fail(*std::move(found.unreachable));
  co_return false;
}

}  // namespace godwit::replica
