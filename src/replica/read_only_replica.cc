#include "replica/read_only_replica.h"

#include "replica/decide/attributes.h"
#include "replica/format/operation.h"
#include "replica/log/checkpoints.h"

namespace godwit::log {
namespace {

/// Sorts after the run of every writer, so that all spares are visible.
constexpr RunId kAfterAllRuns{std::numeric_limits<std::uint64_t>::max()};

}  // namespace

ReadOnlyReplica::ReadOnlyReplica(World& world, Store& store, const Marker& marker)
    : group_(marker.group),
      objects_(store, marker.fencing),
      catalog_(world, database_),
      bodies_(world, store, objects_, catalog_, kAfterAllRuns),
      turn_(world) {}

// Following the log.

Task<void> ReadOnlyReplica::catch_up(const Context& context) {
  const std::uint64_t earlier = reads_begun_;
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  if (last_success_ > earlier && has_rows_) co_return Result<void>();
  const std::uint64_t number = ++reads_begun_;
  reading_ = &context;
  const Result<void> read = co_await read_log(context);
  if (read) last_success_ = number;
  // The segments that the reader has kept may be from before a restore.
  if (!read && is_unusable(read.error())) reader_.reset();
  // A store without a log must not look like a store without the key.
  if (!replica::is_not_found(read)) co_return read;
  co_return fail(Error(Code::unavailable, read.error().message())
                     .caused_by(read.error())
                     .at({.store = objects_.store().identity().url}));
}

Task<void> ReadOnlyReplica::read_log(const Context& context) {
  if (!reader_) reader_.emplace(objects_, static_cast<RowLoader&>(*this));
  GODWIT_CO_TRY(const Tail tail, co_await reader_->read(context));
  GODWIT_CO_TRY(Remainder rest, co_await replay(context, catalog_, tail, sequence_));
  GODWIT_CO_TRY(const Catalog::Progress progress, co_await catalog_.progress(context));
  sequence_ = std::max(sequence_, progress.sequence);
  applied_ = rest.pieces.empty() ? tail.end.next() : rest.pieces.front().place;
  history_ = history_of(tail, sequence_);
  notes_ = std::move(rest.notes);
  first_unlisted_spare_ = tail.checkpoint.first_unlisted_spare();
  has_rows_ = true;
  co_return Result<void>();
}

// A busy writer replaces its checkpoints within seconds, so only the new layers are loaded.
Task<bool> ReadOnlyReplica::begin(const format::Manifest& checkpoint) {
  has_rows_ = false;
  sequence_ = checkpoint.sequence();
  // A layer can have changes from after its place, but none from after the next layer's place.
  int known = 0;
  while (known + 1 < checkpoint.layers_size() &&
         from_message(checkpoint.layers(known + 1).place()) < applied_)
    ++known;
  const EpochEnds theirs(checkpoint.history());
  if (known > 0 && (theirs.reaches(history_) || history_.reaches(theirs))) {
    format::Manifest news = checkpoint;
    news.mutable_layers()->DeleteSubrange(0, known);
    applied_ = from_message(news.layers(0).place()).next();
    const BlockSink sink = std::bind_front(&ReadOnlyReplica::add, this);
    const Result<void> loaded = co_await read_rows(*reading_, objects_, news, sink);
    if (loaded) co_return false;
    if (!is_unusable(loaded.error())) co_return fail(loaded.error());
  }
  applied_ = {};
  GODWIT_CO_CHECK(co_await catalog_.begin_load(*reading_, checkpoint));
  co_return true;
}

Task<void> ReadOnlyReplica::add(format::Block block) {
  co_return co_await catalog_.load(*reading_, block);
}

// Reads.

Task<Replica::Object> ReadOnlyReplica::read(const Context& context, const std::string& key,
                                            std::optional<GetOptions> get) {
  constexpr int kMaxAttempts = 5;  // for a key that keeps changing
  if (has_rows_) {
    GODWIT_CO_TRY(const OptionalRow row, rows().find({.key = key}));
    Result<Replica::Object> object = no_such_object();
    if (row) object = co_await open_named(context, *row, get);
    if (!replica::is_not_found(object) &&
        (object || object.error().code() != Code::invalid_argument))
      co_return object;
  }
  std::string missing;
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    GODWIT_CO_CHECK(co_await catch_up(context));
    GODWIT_CO_TRY(const OptionalRow row, rows().find({.key = key}));
    if (!row) co_return co_await open_foreign(context, key, get);
    if (std::exchange(missing, row->body().id()) == row->body().id()) break;
    Result<Replica::Object> object = co_await open(context, *row, get);
    if (replica::is_not_found(object)) object = co_await open_foreign(context, key, get);
    if (!replica::is_not_found(object)) co_return object;
  }
  co_return fail(
      Error(Code::unavailable, "the store lacks the object's latest data").with(Retry::later));
}

Task<Replica::Object> ReadOnlyReplica::open(const Context& context, format::Row row,
                                            std::optional<GetOptions> get) {
  GODWIT_CO_TRY(std::optional<format::Location> body, rows().locate(row.body().id()));
  Result<Replica::Object> object = co_await open_named(context, row, get);
  if (!body || !replica::is_not_found(object)) co_return object;
  if (!get && row.body().adopted_etag().empty()) co_return Replica::Object{row, {info_of(row)}};
  if (body->spare_case() != format::Location::SPARE_NOT_SET) {
    object = co_await open_at(context, row, *body, get);
    if (object || !is_unusable(object.error())) co_return object;
  }
  // Only a listing finds a spare that is newer than the checkpoint.
  const Bodies::SpareVisitor take = [&](const std::string& name,
                                        const std::string& id) -> Task<void> {
    if (id == body->id()) body->set_spare_object(name);
    co_return Result<void>();
  };
  const std::string first = first_unlisted_spare_;
  GODWIT_CO_CHECK(co_await bodies_.visit_spares(context, first, take));
  co_return co_await open_at(context, row, *body, get);
}

/// Fails with not_found unless the plain object has the body of `row`.
Task<Replica::Object> ReadOnlyReplica::open_named(const Context& context, const format::Row& row,
                                                  const std::optional<GetOptions>& get) {
  GODWIT_CO_TRY(std::optional<format::Location> body, rows().locate(row.body().id()));
  if (!body) co_return no_such_object();
  body->clear_spare();
  // A change of the storage class can change the object's ETag, and the log does not record that.
  if (!row.body().block_checksums().empty()) body->clear_has_name();
  co_return co_await open_at(context, row, *body, get);
}

Task<Replica::Object> ReadOnlyReplica::open_at(const Context& context, const format::Row& row,
                                               const format::Location& body,
                                               const std::optional<GetOptions>& get) {
  GetResult content;
  if (get) {
    GODWIT_CO_TRY(content, co_await bodies_.open(context, row.body(), body, get->range));
  } else {
    GODWIT_CO_TRY(content.info, co_await bodies_.head(context, body));
  }
  Metadata stored = std::exchange(content.info, info_of(row)).metadata;
  stored.user.erase(kBodyMetadata);
  if (!row.body().adopted_etag().empty())
    content.info.metadata = with_class_of(row, std::move(stored));
  co_return Replica::Object{row, std::move(content)};
}

/// Fails with not_found unless another program has written the plain object.
Task<Replica::Object> ReadOnlyReplica::open_foreign(const Context& context, const std::string& key,
                                                    const std::optional<GetOptions>& get) {
  Store& store = objects_.store();
  GetResult content;
  GODWIT_CO_TRY(content.info, co_await store.head(context, key));
  if (get && !is_body_id_of(body_id_of(content.info), group_, key)) {
    GODWIT_CO_TRY(content, co_await store.get(context, key, *get));
  }
  if (is_body_id_of(body_id_of(content.info), group_, key)) co_return no_such_object();
  content.info.metadata.user.erase(kBodyMetadata);
  co_return Replica::Object{{}, std::move(content)};
}

}  // namespace godwit::log
