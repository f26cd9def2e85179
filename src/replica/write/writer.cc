#include "replica/write/writer.h"

#include <algorithm>
#include <utility>

#include "replica/copy/integrity.h"
#include "replica/format/stored_attributes.h"
#include "replica/state/archive.h"
#include "store/errors.h"
#include "store/etag.h"
#include "transfer/attributes.h"
#include "transfer/modified.h"
#include "world/io_threads.h"

namespace godwit::replica {
namespace {

using catalog::StoredObject;
using transfer::BlockChecksums;

/// Returns the label and the time of a put that imports an older version (see Put), or nullopt.
std::optional<Stamp> imported_stamp(const ClientWrite& request) {
  const auto name = parse_version_key(request.key);
  if (!name || request.body() == nullptr) return std::nullopt;
  auto fields = request.options.metadata.user;
  const Label label = Label::parse(fields[kLabelMetadata]);
  const auto replaced = Version::parse(fields[kVersionMetadata]);
  if (!label.is_imported() || label.id != name->id || !replaced) return std::nullopt;
  return Stamp{.version = *replaced, .label = label.to_text()};
}

Result<void> check_writable_key(const ClientWrite& request) {
  if (imported_stamp(request)) return check_key(request.key);
  const catalog::KeyKind& kind = kind_of(request.key);
  return kind.is_addressable && !kind.is_user_data ? check_key(request.key)
                                                   : check_user_key(request.key);
}

/// Converts `time` to a hybrid timestamp. The logical counter holds the fraction of a millisecond,
/// so that two writes within one millisecond stay ordered.
HybridTime exact_time(WallTime time) {
  const HybridTime rounded = HybridTime::at(time);
  const auto rest = static_cast<std::uint64_t>(std::max((time - rounded.wall()).count(), 0L));
  constexpr std::uint64_t kNanoseconds = 1'000'000;  // per millisecond
  return {rounded.value + (rest << HybridTime::kCounterBits) / kNanoseconds};
}

/// Returns the checksums of `bytes`. Uses an I/O thread unless they are few.
asio::awaitable<BlockChecksums> checksums_of(World& world, std::string_view bytes) {
  BlockChecksums checksums;
  const auto hash = [&] { checksums.update(as_bytes(bytes)); };
  if (bytes.size() < kMinIoJobSize) {
    hash();
  } else {
    co_await run_on_io_thread(world, bytes.size(), hash);
  }
  co_return checksums;
}

/// Returns the checksums of the object that `upload` forms, or nullopt if a part has none.
Task<std::optional<BlockChecksums>> checksums_of_parts(const Context& context,
                                                       const ReplicaCore& core,
                                                       const transfer::Uploaded& upload) {
  BlockChecksums all;
  for (const transfer::UploadedPart& part : upload.parts) {
    const std::string key = part_key(upload.id, part);
    GODWIT_CO_TRY(const catalog::KeyState state, co_await core.catalog.find(context, key));
    const auto version = core.winner(state.record.versions);
    if (!version || !version->content || !version->content->crc) co_return std::nullopt;
    all.append(checksums_in(version->content.get(), part.size));
  }
  co_return all;
}

/// Returns nullopt for a streamed body of unknown length.
std::optional<Bytes> size_of_body(const transfer::PrefetchedBody& body) {
  if (body.rest.uploaded != nullptr) return body.rest.uploaded->size();
  return body.is_whole ? body.begun.size() : body.rest.size;
}

/// Returns the content that is known before the object of the put `request` is written.
Task<catalog::SharedContent> content_of(const Context& context, const ReplicaCore& core,
                                        const ClientWrite& request) {
  const transfer::PrefetchedBody& body = *request.body();
  catalog::Content content;
  if (kind_of(request.key).has_value_in_catalog)
    content = {.value = body.begun, .region = core.options.region};
  if (auto imported = imported_stamp(request))
    content = {.region = core.options.region, .label = std::move(imported->label)};
  if (!request.options.merge) content.attributes = request.options.attributes;
  if (body.is_whole) {
    if (!content.attributes.empty())
      content.attributes = transfer::with_digest(content.attributes, body.rest);
    set_checksums(content, co_await checksums_of(core.world, body.begun));
  } else if (request.upload() != nullptr) {
    content.etag = request.upload()->etag;  // the store may use other parts, or opaque ETags
    GODWIT_CO_TRY(const auto parts, co_await checksums_of_parts(context, core, *request.upload()));
    if (parts) set_checksums(content, *parts);
  }
  co_return std::make_shared<const catalog::Content>(std::move(content));
}

/// A body that appends the bytes that are read to `copy`, unless `copy` is null.
class TeeBody final : public Body {
 public:
  TeeBody(Body& source, std::string* copy) : source_(source), copy_(copy) {}
  Task<std::size_t> read(MutableByteSpan into) override {
    return copy_ == nullptr ? source_.read(into) : read_and_copy(into);
  }

 private:
  Task<std::size_t> read_and_copy(MutableByteSpan into) {
    GODWIT_CO_TRY(const std::size_t count, co_await source_.read(into));
    copy_->append(as_text(into.first(count)));
    co_return count;
  }

  Body& source_;
  std::string* copy_;
};

/// Writes a streamed body to the store, and then adds its checksums to the key's intent. The store
/// has applied the write by then, so a failure of the catalog only leaves the object without them.
/// Unless `copy` is null, it receives the bytes.
Task<PutResult> stream_body(const Context& context, ReplicaCore& core, const ClientWrite& request,
                            const PutOptions& options, std::string* copy) {
  transfer::PrefetchedBody& body = *request.body();
  if (copy != nullptr) {
    *copy = body.begun;
    copy->reserve(body.rest.size.value_or(0));
  }
  TeeBody source_and_copy(*body.rest.body, copy);
  BlockChecksums checksums = co_await checksums_of(core.world, body.begun);
  transfer::BlockHashingBody rest(source_and_copy, checksums);
  Body* const source = std::exchange(body.rest.body, &rest);
  Result<PutResult> put =
      co_await transfer::put_body(context, core.store, request.key, body, options);
  body.rest.body = source;
  if (!put) co_return put;
  catalog::Content content{.attributes =
                               transfer::with_digest(request.options.attributes, body.rest)};
  set_checksums(content, checksums);
  auto step = [key = request.key, content = std::move(content)](catalog::CatalogTables& tables,
                                                                catalog::RowBatch& /*changes*/) {
    tables.amend(key, content);
    return Result<void>();
  };
  core.report("record a checksum",
              co_await core.catalog.write(context, std::move(step), kv::Durability::later));
  co_return put;
}

/// Writes the request's body to the store, and describes the stored object for the catalog.
Task<StoredObject> store_body(const Context& context, ReplicaCore& core, const ClientWrite& request,
                              const PutOptions& options, std::string* streamed) {
  transfer::PrefetchedBody& body = *request.body();
  std::vector<Bytes> part_sizes = transfer::part_sizes_of(body);
  auto storing = body.is_whole ? transfer::put_body(context, core.store, request.key, body, options)
                               : stream_body(context, core, request, options, streamed);
  GODWIT_CO_TRY(PutResult put, co_await std::move(storing));
  co_return StoredObject{.size = body.is_whole ? body.begun.size() : body.rest.size.value_or(0),
                         .etag = std::move(put.etag),
                         .part_sizes = std::move(part_sizes)};
}

/// Like `store_body`, for the completion of an upload.
Task<StoredObject> store_upload(const Context& context, Assembler& assembler,
                                const std::string& key, const transfer::PrefetchedBody& body,
                                PutOptions options) {
  const transfer::Uploaded& upload = *body.rest.uploaded;
  GODWIT_CO_TRY(PutResult put,
                co_await assembler.assemble(context, key, upload, std::move(options)));
  co_return StoredObject{.size = upload.size(),
                         .etag = std::move(put.etag),
                         .part_sizes = transfer::part_sizes_of(body)};
}

/// Copies the parts of `upload` that the store has lost from the other replicas.
Task<void> restore_parts(const Context& context, KeyLocks& locks, Reconciler& reconciler,
                         const transfer::Uploaded& upload) {
  for (const transfer::UploadedPart& part : upload.parts) {
    const std::string key = part_key(upload.id, part);
    GODWIT_CO_TRY(const Held held, co_await locks.acquire(context, key));
    GODWIT_CO_CHECK(co_await reconciler.reconcile(context, held));
  }
  co_return Result<void>();
}

/// Returns true if an earlier attempt to complete `upload` has created `object`.
Task<bool> is_result_of(const Context& context, const ReplicaCore& core, ObjectInfo object,
                        const transfer::Uploaded& upload) {
  const auto list = object.metadata.user.find(kPartListMetadata);
  if (list == object.metadata.user.end() || upload_id_in(list->second) != upload.id)
    co_return false;
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core.catalog.find_latest(context, object.key));
  if (const auto current = core.winner(entry.record.versions))
    set_public_attributes(object, *current);
  co_return object.etag == upload.etag;
}

/// Returns true if the hole `entry` is what a conditional write expects. Only the object would name
/// the version's region.
bool is_expected_hole(const ReplicaCore& core, const catalog::Entry& entry,
                      const Expected& expected) {
  const auto current = core.winner(entry.record.versions);
  if (!current || !expected.version) return !current && !expected.version;
  return public_version(*current, expected.version->region) == *expected.version;
}

std::unexpected<Error> unmet_precondition(const Store& store, const std::string& key) {
  return fail(Error(Code::precondition_failed, "the object does not match the write's precondition")
                  .with(Reason::condition_failed)
                  .at(location_of(store, "put", key)));
}

/// Checks that the put `request` is valid for a system record.
Result<void> check_record(const ClientWrite& request) {
  if (request.options.merge) return fail(Code::unsupported, "system records cannot be merged");
  if (!request.is_large() && request.body()->begun.size() <= kMaxSystemRecordSize) return {};
  return fail(Code::limit_exceeded, "a system record holds at most 64 KiB");
}

/// Returns the object that was just stored as `written`, with the content `bytes`.
std::shared_ptr<const PushedObject> object_to_push(const ReplicaCore& core, std::string bytes,
                                                   Metadata metadata, const Written& written) {
  const auto etag = ContentEtag::parse(written.etag);
  const bool is_md5 = core.store.capabilities().etag_is_md5 && etag && etag->parts == 0;
  ObjectInfo info{.modified = core.world.wall_now(), .metadata = std::move(metadata)};
  info.metadata.storage_class.clear();  // a copy gets the default class of its own store
  const WallTime modified = transfer::modified_of(info);
  return std::make_shared<const PushedObject>(PushedObject{.metadata = std::move(info.metadata),
                                                           .md5 = is_md5 ? written.etag : "",
                                                           .modified = modified,
                                                           .body = std::move(bytes)});
}

/// Returns true if the history of `key` ends with a client's delete marker from an epoch after that
/// of `origin`. The marker outlasts the key's tombstone.
Task<bool> has_later_marker(const Context& context, ReplicaCore& core, const std::string& key,
                            Origin origin) {
  bool is_later = false;
  const catalog::Catalog::EntryVisitor visit = [&](std::string_view, catalog::Entry& entry) {
    const catalog::Version& newest = *labelled(entry.record);
    is_later = Label::of(newest).is_marker && origin_of_version(newest).epoch > origin.epoch;
    return kv::WalkStep{.stops = true};
  };
  const std::string prefix = catalog::history_name(key, "");
  GODWIT_CO_CHECK(co_await core.catalog.walk_history(context, prefix, prefix, visit));
  co_return is_later;
}

}  // namespace

Task<Written> Writer::put(const Context& context, const ClientWrite& request,
                          const Replication& replication) {
  const std::string& key = request.key;
  const bool is_record = kind_of(key).has_value_in_catalog;
  if (is_record) GODWIT_CO_CHECK(check_record(request));
  GODWIT_CO_TRY(const Held held, co_await prepare(context, request));
  if (request.keeps_replaced) GODWIT_CO_CHECK(co_await archive_current(context, held));
  transfer::PrefetchedBody& body = *request.body();
  const transfer::Uploaded* const upload = request.upload();
  PutOptions options{.metadata = is_record ? Metadata() : request.options.metadata};
  LocalWrite write{
      .replaced = request.replaced, .guard = request.guard, .firmness = replication.firmness};
  if (request.options.merge) {
    GODWIT_CO_TRY(write.merged, co_await merge_stored(context, held, body, options.metadata));
  }
  GODWIT_CO_TRY(write.content, co_await content_of(context, core_, request));
  write.time = core_.clock.tick(core_.world.wall_now());
  if (const auto imported = imported_stamp(request)) write.time = imported->version.time;
  if (request.options.time) {
    write.time = exact_time(*request.options.time);
    GODWIT_CO_TRY(const bool is_late, co_await is_superseded(context, held, *write.time));
    const Version version{.epoch = 1, .time = *write.time, .region = core_.options.region};
    if (is_late) co_return Written{.stamp = {.version = version}, .is_superseded = true};
  }
  VersionedWrite versions(components_, context, held, request, write);
  GODWIT_CO_CHECK(co_await versions.begin_put());
  write.expected_object.part_sizes = transfer::part_sizes_of(body);
  std::string streamed;
  const IntentLog::Send send = [&](const catalog::Intent& intent) {
    put_stamp(options.metadata, core_.options.owner_of(key), intents_.stamp(intent));
    if (const auto size = size_of_body(body))
      store_attributes(options.metadata, key, *size, *write.content);
    std::string* const copy = replication.is_kept ? &streamed : nullptr;
    if (upload == nullptr) return store_body(context, core_, request, options, copy);
    options.metadata.user[kPartListMetadata] = part_list_name(*upload);
    return store_upload(context, fetcher_.assembler(), key, body, options);
  };
  const auto resend = body.is_whole ? IntentLog::Resend::if_in_doubt : IntentLog::Resend::never;
  auto executed = co_await intents_.execute(context, held, write, send, resend);
  if (upload != nullptr && is_not_found(executed)) {
    // The catalog lists every part, so the store has lost data that its peers may still hold.
    core_.report("restore the parts of an upload",
                 co_await restore_parts(context, core_.locks, reconciler_, *upload));
    co_return fail(Error(Code::unavailable, "the store had lost a part of the upload")
                       .with(executed.error().outcome())
                       .with_hint("repeat the completion"));
  }
  GODWIT_CO_TRY(auto done, std::move(executed));
  Written written{.stamp = intents_.stamp(done.intent), .etag = std::move(done.stored.etag)};
  if (upload != nullptr) written.assembled_etag = std::exchange(written.etag, upload->etag);
  if (request.overwrite != nullptr && done.intent.entry)
    *request.overwrite = Overwrite{written.stamp.dot, *std::move(done.intent.entry)};
  const bool is_small = body.is_whole && body.begun.size() <= kMaxPushedSize;
  if (replication.is_spooled) {
    written.object = object_to_push(core_, "", std::move(options.metadata), written);
  } else if (replication.is_pushed && upload != nullptr) {
    written.object =
        object_to_push(core_, encode_part_list(*upload), std::move(options.metadata), written);
  } else if (replication.is_kept || (replication.is_pushed && is_small && !is_record)) {
    written.object = object_to_push(core_, body.is_whole ? body.begun : std::move(streamed),
                                    std::move(options.metadata), written);
  }
  if (!kind_of(key).is_user_data) GODWIT_CO_CHECK(co_await publish(context, held));
  co_return written;
}

/// Executes an operation that has no body.
Task<Written> Writer::change(const Context& context, const ClientWrite& request,
                             const Replication& replication) {
  GODWIT_CO_TRY(const Held held, co_await prepare(context, request));
  LocalWrite write{
      .replaced = request.replaced, .guard = request.guard, .firmness = replication.firmness};
  VersionedWrite versions(components_, context, held, request, write);
  GODWIT_CO_TRY(Written written, co_await versions.execute());
  GODWIT_CO_CHECK(co_await publish(context, held));
  co_return written;
}

/// Makes a write that the store has applied visible to the readers that do not ask the store.
Task<void> Writer::publish(const Context& context, const Held& held) {
  const catalog::KeyKind& kind = kind_of(held.key());
  if (kind.has_draft) co_await fetcher_.assembler().update_draft(context, held);
  if (!kind.has_value_in_catalog) co_return Result<void>();
  auto recorded = co_await core_.catalog.read_key(context, held.key());  // fsyncs the catalog
  if (!recorded) co_return fail(std::move(recorded).error().with(Outcome::applied));
  co_return Result<void>();
}

/// Locks the key and checks the request's precondition. If the write depends on the current
/// version, first makes the catalog agree with the store.
Task<Held> Writer::prepare(const Context& context, const ClientWrite& request) {
  GODWIT_CO_CHECK(check_writable_key(request));
  const std::string& key = request.key;
  const std::optional<Expected>& expected = request.options.expected;
  const transfer::Uploaded* const upload = request.upload();
  GODWIT_CO_CHECK(co_await trust_.until_open(context));
  GODWIT_CO_TRY(Held held, co_await core_.locks.acquire(context, key));
  if (request.guard) GODWIT_CO_CHECK(request.guard(WriteStage::locked));
  if (upload != nullptr) {
    // Another completion may have responded already, and later writes must prevail over this one.
    GODWIT_CO_TRY(const UploadRecord record,
                  co_await fetcher_.assembler().find_upload(context, upload->id));
    if (!record.is_open()) co_return no_such_upload();
  }
  const std::optional<Replay>& replay = request.options.replay;
  // A rewrite keeps no version, and reconciles the rows that it needs.
  const bool keeps_version = core_.keeps_versions_of(key) && !is_any<Rewrite>(request.operation);
  if (!expected && !replay && !keeps_version && trust_.is_known()) co_return held;
  GODWIT_CO_CHECK(co_await intents_.until_resolved(context, held));
  std::optional<ObjectInfo> object;
  const ReconcileOptions options{.matched = &object};
  auto reconciled = co_await reconciler_.reconcile(context, held, options);
  if (!reconciled) co_return fail(std::move(reconciled).error().with(Outcome::not_applied));
  if (replay) {
    GODWIT_CO_TRY(const catalog::Entry row, co_await core_.catalog.find_latest(context, key));
    if (!replay->may_replace(row.record, row.position))
      co_return unmet_precondition(core_.store, key);
    if (replay->is_forced) {
      GODWIT_CO_CHECK(co_await archive_current(context, held));
    } else if (row.record.versions.empty()) {
      GODWIT_CO_TRY(const bool is_deleted,
                    co_await has_later_marker(context, core_, key, replay->origin));
      if (is_deleted) co_return unmet_precondition(core_.store, key);
    }
  }
  if (!expected) co_return held;
  if (core_.catalog.self().holes > 0) {
    GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, key));
    if (entry.stored.is_hole() && is_expected_hole(core_, entry, *expected)) co_return held;
    if (entry.stored.is_hole()) co_return unmet_precondition(core_.store, key);
  }
  if (!object) {
    GODWIT_CO_TRY(object, co_await head_if_exists(context, core_.store, key));
  }
  const ObjectInfo* const present = object ? &*object : nullptr;
  GODWIT_CO_TRY(auto version, co_await reconciler_.match(context, key, present));
  // A late write may have arrived since the key was reconciled.
  if (!version && core_.exposed.contains(key)) co_return core_.in_doubt_error(key);
  if (!object) version.reset();
  if (object && upload != nullptr) {
    GODWIT_CO_TRY(const bool is_repeated, co_await is_result_of(context, core_, *object, *upload));
    if (is_repeated) co_return held;
  }
  const bool exists_as_expected = object.has_value() == expected->version.has_value();
  if (exists_as_expected && version == expected->version) co_return held;
  co_return unmet_precondition(core_.store, key);
}

/// Copies the key's current object to the conflict archive before it is replaced.
Task<void> Writer::archive_current(const Context& context, const Held& held) {
  const std::string& key = held.key();
  GODWIT_CO_CHECK(co_await intents_.until_resolved(context, held));
  GODWIT_CO_CHECK(co_await reconciler_.reconcile(context, held));
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, core_.store, key));
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, key));
  const auto current = core_.winner(entry.record.versions);
  if (!object || !current || entry.stored.is_hole()) co_return Result<void>();
  co_return co_await fetcher_.archive_object(context, *object, resolved_key(current->dot, key));
}

/// Merges all stored versions of the key into `body`. Returns a version vector of the merged
/// versions, so that the write replaces those versions and no others.
Task<catalog::VersionVector> Writer::merge_stored(const Context& context, const Held& held,
                                                  transfer::PrefetchedBody& body,
                                                  Metadata& metadata) {
  const std::string& key = held.key();
  if (!core_.options.merger) {
    co_return fail(Error(Code::unsupported, "merging is not enabled for this group")
                       .with_hint("set conflict_resolution = \"merge\""));
  }
  GODWIT_CO_CHECK(co_await intents_.until_resolved(context, held));
  GODWIT_CO_CHECK(co_await reconciler_.reconcile(context, held));
  // Read via the catalog's write queue, to see the previous write's result. Save the version vector
  // now, so that the write does not replace versions that arrive later and were never merged.
  auto step = [key](catalog::CatalogTables& tables,
                    catalog::RowBatch& changes) -> Result<catalog::VersionVector> {
    GODWIT_TRY(const catalog::Entry old, catalog::CatalogTables::find(changes, key));
    return seen(old.record, tables.self().clock);
  };
  GODWIT_CO_TRY(catalog::VersionVector covered,
                co_await core_.catalog.write(context, step, kv::Durability::later));
  GODWIT_CO_TRY(const catalog::KeyState row, co_await core_.catalog.find(context, key));
  if (row.stored.is_hole()) co_return fail(missing_body(key));
  const GetOptions options;
  auto response = co_await core_.store.get(context, key, options);
  if (is_not_found(response)) {
    // The key is new. Merge the body with itself, to reject a body that could never be merged.
    const MergeSide first{.body = body.begun, .version = {}};
    GODWIT_CO_CHECK(core_.options.merger({first, first, metadata.content_type}));
    co_return covered;
  }
  if (!response) co_return std::unexpected(response.error());
  GODWIT_CO_TRY(auto version, co_await reconciler_.match(context, key, &response->info));
  if (!version) co_return core_.in_doubt_error(key);
  // The result of a merge gets a new checksum, which would make damage permanent in every store.
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core_.catalog.find(context, key));
  if (const auto base = core_.winner(state.record.versions); base && base->time == version->time) {
    verify_whole(
        core_.world, *response,
        fetcher_.verification(context, key, *base, response->info, IfDamaged::read_elsewhere));
  }
  ReadResult current{*std::move(response), *std::move(version)};
  GODWIT_CO_TRY(ReadResult merged, co_await merger_.read_merged(
                                       context, key, options, std::move(current), IfMissing::skip));
  GODWIT_CO_CHECK(co_await merger_.merge_into(std::move(merged), body, metadata));
  co_return covered;
}

/// Returns true if the key has a version at `time` or later.
Task<bool> Writer::is_superseded(const Context& context, const Held& held, HybridTime time) {
  GODWIT_CO_CHECK(co_await intents_.until_resolved(context, held));
  GODWIT_CO_TRY(const catalog::Entry entry,
                co_await core_.catalog.find_latest(context, held.key()));
  co_return std::ranges::any_of(entry.record.versions,
                                [time](const auto& version) { return version.time >= time; });
}

}  // namespace godwit::replica
