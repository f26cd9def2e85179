#include "replica/replica.h"

#include "replica/decide/attributes.h"
#include "replica/format/marker.h"
#include "replica/format/operation.h"
#include "replica/log/old_format.h"
#include "replica/resuming_body.h"
#include "store/errors.h"
#include "transfer/block_checksums.h"

namespace godwit::log {
namespace {

using format::Location;

constexpr std::optional<ByteRange> kWholeBody{};
constexpr Duration kSlowRequest = std::chrono::milliseconds(500);

/// Returns how long requests of the earlier processes can still change the store.
Duration late_time(World& world, const Tail& tail, Duration window) {
  if (!tail.is_closed()) return kInstallerHandoverTime + window;
  if (tail.segments.empty()) return {};
  // The closing process's clock may be ahead by any time, or behind by one window.
  const WallTime late_until{Duration(tail.segments.back().late_until())};
  return std::clamp<Duration>(late_until + window - world.wall_now(), {},
                              kInstallerHandoverTime + window);
}

/// Opens an inline body, whose segment may not be in the store yet.
Result<GetResult> open_bytes(const format::Body& body, std::string_view bytes,
                             const std::optional<ByteRange>& range) {
  transfer::BlockChecksums checksums;
  checksums.update(as_bytes(bytes));
  if (!body.block_checksums().empty() && checksums.encode() != body.block_checksums())
    return no_such_object();
  GODWIT_TRY(const ByteRange part, resolve_range({.range = range}, bytes.size()));
  return GetResult{
      .info = {.size = bytes.size()},
      .body = std::make_unique<MemoryBody>(std::string(bytes.substr(part.offset, part.size)))};
}

/// A replay cannot know which bodies an earlier process has put under their names.
bool may_have(const Installer& installer, const Location& body) {
  return !body.is_missing() || installer.is_in_doubt(body.key());
}

/// Repeats a failed read while `has_failed` is true, because no client may read the store again.
asio::awaitable<void> retry_read(Context context, const bool& has_failed,
                                 std::function<Task<GetResult>(const Context&)> read,
                                 std::function<void()> on_success) {
  constexpr Duration kInterval = std::chrono::minutes(1);
  while (co_await context.sleep(kInterval)) {
    if (!has_failed) break;
    const Result<GetResult> object = co_await read(context.with_timeout(kInterval));
    if (object || replica::is_not_found(object)) on_success();
  }
}

/// Holds MountPoint::name of the last opening. No key of the catalog starts with a capital.
constexpr std::string_view kLastMount = "M";

/// Returns the directory in which the catalog has last seen the store, or "" for a new store.
Task<std::string> read_last_mount(const Context& context, Replica::Resources resources) {
  Catalog catalog(context.world(), resources.database);
  GODWIT_CO_TRY(const Catalog::Progress known, co_await catalog.progress(context));
  if (!known.checkpoint || known.store != resources.store.identity().location) co_return "";
  const auto read = [&resources] { return resources.database.get(kLastMount); };
  GODWIT_CO_TRY(const auto saved, co_await run_blocking(context.world(), read));
  co_return saved.value_or("");
}

std::unexpected<Error> not_mounted(const Store& store) {
  return fail(
      Error(Code::unavailable, store.identity().url + " is missing or points to another directory")
          .with_hint("mount the disk or restore the directory, or else replace the store or start "
                     "with a new data_dir"));
}

/// Calls Run::is_intact, which can wait for a write. Fails as soon as a write is overdue.
Task<bool> check_run(Context context, Run& run, Duration patience) {
  while (!run.is_hung(patience)) {
    const MonoTime overdue = run.overdue_at(patience);
    const Context limited = context.with_deadline(overdue);
    Result<bool> is_intact = co_await run.is_intact(limited, Run::Check::routine);
    if (is_intact || context.world().mono_now() < overdue) co_return is_intact;
  }
  co_return fail(Code::timed_out, "the store does not complete its writes");
}

Result<void> note_restore(World& world, Journal& journal) {
  format::Notes change;
  change.set_restored_at(Duration(world.wall_now().time_since_epoch()).count());
  GODWIT_CHECK(journal.note(change));
  return {};
}

/// A snapshot has a marker, unlike a store that a tool has emptied or mirrored.
Task<void> note_if_restored(const Context& context, Store& store, Journal& journal) {
  GODWIT_CO_TRY(const auto marker, co_await head_if_exists(context, store, replica::kMarkerKey));
  co_return marker ? note_restore(context.world(), journal) : Result<void>();
}

/// Has the installer check that each spare still exists, and fetch the others from another store.
Task<void> suspect_spares(const Context& context, Catalog& catalog, Installer& installer) {
  for (std::string cursor;;) {
    GODWIT_CO_TRY(const format::Block block, co_await catalog.dump(context, cursor));
    if (block.rows().empty() && block.locations().empty()) co_return Result<void>();
    for (const Location& body : block.locations()) {
      if (body.spare_case() != Location::SPARE_NOT_SET) installer.suspect(body);
    }
  }
}

/// Makes the capabilities of a service reliable. Its driver assumes that the service has
/// conditional writes, and tests that assumption with the first such write.
Task<void> try_conditions(const Context& context, Store& store) {
  if (store.capabilities().no_late_writes || !store.capabilities().put_if_absent)
    co_return Result<void>();
  const std::string key = ".godwit/candidate";
  MemoryBody empty{std::string()};
  const PutOptions if_absent{.condition = Condition::absent};
  const Result<PutResult> written = co_await store.put(context, key, {&empty, 0}, if_absent);
  if (!written && store.capabilities().put_if_absent && !is_unmet_condition(written.error()))
    co_return fail(written.error());
  co_return co_await remove_one(context, store, key);
}

/// Returns the store's marker. A store of the old format counts as one without a marker.
Task<std::optional<Marker>> find_marker(const Context& context, Replica::Resources resources,
                                        const ReplicaOptions& options) {
  auto marker = co_await read_marker(context, resources.store);
  if (marker || marker.error().code() != Code::unsupported) co_return marker;
  const replica::MarkerNames names{options.group, options.store};
  GODWIT_CO_CHECK(co_await check_old_store(context, resources.store, names));
  co_return std::nullopt;
}

/// Calls `find_marker`, and pins the store to its present directory. Another directory than the
/// last one needs a marker, because the empty mount point of an unmounted disk has none.
Task<std::optional<Marker>> find_mounted_marker(const Context& context,
                                                Replica::Resources resources,
                                                const ReplicaOptions& options) {
  MountPoint* const mount = resources.store.mount_point();
  if (mount == nullptr) co_return co_await find_marker(context, resources, options);
  GODWIT_CO_TRY(const std::string last, co_await read_last_mount(context, resources));
  const Result<std::string> place = co_await mount->name(context);
  if (!place && !last.empty() && place.error().code() == Code::unavailable)
    co_return not_mounted(resources.store);
  GODWIT_CO_CHECK(place);
  mount->bind(*place);
  GODWIT_CO_TRY(std::optional<Marker> marker, co_await find_marker(context, resources, options));
  if (*place == last) co_return marker;
  if (!marker && !last.empty()) {
    mount->bind(last);
    co_return not_mounted(resources.store);
  }
  kv::Batch batch;
  batch.put(std::string(kLastMount), *place);
  const auto write = [&] { return resources.database.write(batch, kv::Durability::now); };
  GODWIT_CO_CHECK(co_await run_blocking(context.world(), write));
  co_return marker;
}

}  // namespace

Replica::Replica(World& world, Resources resources, const ReplicaOptions& options, Marker marker)
    : world_(world),
      resources_(resources),
      options_(options),
      marker_(std::move(marker)),
      background_(Context(world).with_cancel(stop_.token())),
      objects_(resources.store, marker_.fencing),
      catalog_(world, resources.database),
      adoption_(world.executor()),
      loops_(world.executor()) {}

Task<std::unique_ptr<Replica>> Replica::open(const Context& context, Resources resources,
                                             const ReplicaOptions& options) {
  if (options.merged_stores != nullptr) resources.others = options.merged_stores;
  Store& store = resources.store;
  const Context first_request = context.with_timeout(options.patience);
  GODWIT_CO_TRY(const std::optional<Marker> found,
                co_await find_mounted_marker(first_request, resources, options));
  replica::MarkerNames names{options.group, options.store};
  if (!options.stored_group.empty())
    names = {options.stored_group, found ? found->store : options.store};
  if (!found) GODWIT_CO_CHECK(co_await try_conditions(context, store));
  const Marker marker =
      found.value_or(Marker{names.group, names.store, best_fencing(store.capabilities())});
  GODWIT_CO_CHECK(replica::check_marker_names(store, {marker.group, marker.store}, names));
  if (marker.fencing == Fencing::seals && !store.capabilities().put_if_absent)
    co_return fail(Code::unsupported, "the store's log needs conditional writes, which are off");

  std::unique_ptr<Replica> replica(new Replica(context.world(), resources, options, marker));
  GODWIT_CO_TRY(OpenedLog log, co_await open_log(context, replica->objects_, replica->catalog_,
                                                 found.has_value(), resources.others));
  replica->run_ = std::move(log.run);
  GODWIT_CO_CHECK(co_await replica->assemble(context, log));
  const Result<void> started = co_await replica->start(context, log, found.has_value());
  if (started) co_return replica;
  replica->stop_.cancel();
  std::ignore = co_await replica->close(replica->background_);  // The first error explains more.
  co_return fail(started.error());
}

/// Creates the parts, which do nothing yet.
Task<void> Replica::assemble(const Context& context, const OpenedLog& log) {
  Store& store = resources_.store;
  const Duration window =
      store.capabilities().no_late_writes ? Duration() : options_.installer.late_write_window;
  const bool is_rewritten = log.origin == CatalogOrigin::ahead;
  const Duration late =
      is_rewritten ? kInstallerHandoverTime + window : late_time(world_, log.tail, window);
  // A directory shows the last changes of a killed process before those are durable.
  if (is_rewritten || !log.tail.is_closed()) GODWIT_CO_CHECK(co_await store.flush(context));
  bodies_.emplace(world_, store, objects_, catalog_, run_->id());
  bodies_->ignore_runs_before(log.remainder.notes.first_known_run());
  installer_.emplace(world_,
                     Installer::Parts{store, *run_, catalog_, *bodies_, resources_.failures,
                                      std::bind_front(&Replica::review, this), resources_.others},
                     options_.installer, world_.mono_now() + late);
  stager_.emplace(world_, Stager::Parts{store, *run_, catalog_, *bodies_, *installer_},
                  options_.max_inline_size);
  // The catalog counts as complete only with the locations of all bodies.
  GODWIT_CO_CHECK(co_await find_new_spares(context, log.tail.checkpoint.first_unlisted_spare()));
  if (!is_rewritten)
    GODWIT_CO_CHECK(co_await catalog_.set_checkpoint(context, log.tail.checkpoint));

  journal_.emplace(
      Journal::Parts{*run_, catalog_, *bodies_, *installer_, [this] { checkpointer_->notify(); }});
  GODWIT_CO_CHECK(co_await journal_->start(context, log.remainder));
  sequencer_.emplace(
      world_, Sequencer::Parts{*run_, catalog_, *journal_},
      Sequencer::Options{options_.keeps_versions, resources_.others != options_.merged_stores,
                         options_.amend});
  importer_.emplace(
      world_,
      Importer::Parts{store, catalog_, *journal_, *sequencer_, *installer_, resources_.others},
      Importer::Options{marker_.group, options_.store, options_.installer.has_other_writers,
                        options_.installer.submits_changes, options_.on_delete,
                        options_.is_bucket});
  checkpointer_.emplace(
      world_,
      Checkpointer::Parts{objects_, *run_, catalog_, *bodies_, *journal_, resources_.failures}, log,
      options_.segments_per_checkpoint);
  co_return Result<void>();
}

Task<void> Replica::start(const Context& context, const OpenedLog& log, bool has_marker) {
  GODWIT_CO_TRY(const std::vector<Location> pending, co_await catalog_.pending(context));
  for (const Location& body : pending) installer_->inherit(body.key());
  // Only a listing finds the bodies that were staged under their names, and never got an entry,
  // unless the catalog has their announcements. A scan ends with a sweep of all spares.
  const bool knows_names = catalog_.is_remote() && log.origin == CatalogOrigin::kept;
  loops_.spawn(discard_late_spares(knows_names ? "" : log.tail.checkpoint.first_unlisted_spare()));
  if ((installer_->late_until() > world_.mono_now() && !knows_names) ||
      journal_->notes().needs_scan())
    GODWIT_CO_CHECK(request_scan());
  if (log.origin == CatalogOrigin::ahead) {
    GODWIT_CO_CHECK(co_await rewrite_log(context));
  } else if (!has_marker) {
    GODWIT_CO_CHECK(co_await write_marker(context, resources_.store, marker_));
  } else if (journal_->notes().restored_at() != 0 && resources_.others != nullptr) {
    GODWIT_CO_CHECK(co_await suspect_spares(context, catalog_, *installer_));
  }
  loops_.spawn(journal_->run(background_));
  resources_.failures.report({"keep a reserve", resources_.store.identity().url},
                             co_await objects_.keep_reserve(context, options_.reserve_size));
  loops_.spawn(installer_->run(background_));
  loops_.spawn(checkpointer_->run(background_));
  if (store().capabilities().tiers.is_used()) {
    tiering_.emplace(
        Tiering::Parts{store(), catalog_, *installer_, *checkpointer_, resources_.failures});
    loops_.spawn(tiering_->run(background_));
  }
  co_return Result<void>();
}

Task<void> Replica::lead(const Context& context, const Epoch& epoch, Sequencer::Listener listener) {
  GODWIT_CO_CHECK(co_await importer_->start(context));
  sequencer_->begin_epoch(epoch, std::move(listener));
  resignation_ = CancelSource(stop_.token());
  adoption_.spawn(finish_adoption(background_.with_cancel(resignation_.token())));
  co_return Result<void>();
}

Task<void> Replica::lead_alone(const Context& context) {
  if (journal_->unapplied() > 0) {
    co_return fail(Error(Code::precondition_failed, "the store lacks the data of its last writes")
                       .with_hint("fail over to this store before removing the other stores"));
  }
  const std::uint64_t last = std::max(journal_->received().end().epoch.number,
                                      journal_->notes().promised().epoch_number());
  const Epoch epoch{std::max(last + 1, run_->id().generation), run_->id().id};
  journal_->commit(Journal::kEverything);
  co_return co_await lead(context, epoch, nullptr);
}

asio::awaitable<void> Replica::resign() {
  sequencer_->end_epoch();
  resignation_.cancel();
  co_await adoption_.join();
  importer_->stop();
}

asio::awaitable<void> Replica::finish_adoption(Context context) {
  while (importer_->is_adopting()) {
    const Result<void> adopted = co_await importer_->adopt(context);
    resources_.failures.record({"adopt the objects", resources_.store.identity().url}, adopted);
    if (adopted) continue;
    if (!co_await context.sleep(std::chrono::seconds(1))) break;
  }
}

/// An adopted object has no body ID, and so returns from a snapshot like another program's write.
/// Such an object must not replace the later version that the other stores have.
Task<ExternalChange> Replica::review(const Context& context, Finding finding) {
  constexpr Duration kMaxClockSkew = std::chrono::minutes(1);
  if (!finding.object || resources_.others == nullptr || options_.installer.has_other_writers ||
      !sequencer_->is_leading() || importer_->is_adopting())
    co_return co_await importer_->review(context, finding);
  // The new keys of a large scan replace nothing, and so may share a check.
  const RowKey tombstone{format::DELETED, finding.key};
  GODWIT_CO_TRY(const OptionalRow removal, co_await catalog_.find(context, tombstone));
  if (finding.row || removal || world_.mono_now() >= next_import_check_) {
    GODWIT_CO_TRY(const bool is_intact, co_await run_->is_intact(context));
    has_lost_log_ |= !is_intact;
    next_import_check_ = world_.mono_now() + std::chrono::seconds(1);
  }
  if (has_lost_log_ || checkpointer_->has_lost_objects()) {
    is_suspect_ = true;
    GODWIT_CO_CHECK(co_await note_if_restored(context, store(), *journal_));
  }
  const WallTime restored_at{Duration(journal_->notes().restored_at())};
  // One unreadable object keeps every scan from ending, and must not make all later writes suspect.
  const bool is_later =
      scan_pause_ > Duration() && finding.object->modified > restored_at + kMaxClockSkew;
  finding.is_restored = restored_at != WallTime() && !is_later;
  co_return co_await importer_->review(context, finding);
}

Task<void> Replica::rewrite_log(const Context& context) {
  GODWIT_CO_CHECK(request_scan());
  GODWIT_CO_CHECK(co_await note_if_restored(context, store(), *journal_));
  GODWIT_CO_CHECK(co_await checkpointer_->rewrite_log(context));
  GODWIT_CO_CHECK(co_await write_marker(context, resources_.store, marker_));
  if (resources_.others != nullptr)
    GODWIT_CO_CHECK(co_await suspect_spares(context, catalog_, *installer_));
  has_lost_log_ = false;
  co_return Result<void>();
}

Result<void> Replica::request_scan() {
  strays_until_ = std::max(world_.mono_now(), installer_->late_until());
  next_scan_ = {};
  scan_pause_ = {};
  format::Notes change;
  change.set_needs_scan(true);
  if (!journal_->notes().needs_scan()) GODWIT_CHECK(journal_->note(change));
  return {};
}

// A short process must not leave the scan to its successors, so one scan precedes the late
// requests.
bool Replica::is_scan_due() const {
  return journal_->notes().needs_scan() && world_.mono_now() >= next_scan_;
}

void Replica::postpone_scan() {
  scan_pause_ =
      std::clamp<Duration>(2 * scan_pause_, std::chrono::seconds(1), std::chrono::hours(24));
  next_scan_ = world_.mono_now() + scan_pause_;
}

Task<void> Replica::finish_scan(const Context& context, MonoTime begun) {
  next_scan_ = strays_until_;
  if (begun < strays_until_) co_return Result<void>();
  GODWIT_CO_CHECK(co_await sweep_spares(context));
  format::Notes change;
  change.set_needs_scan(false);
  change.set_restored_at(0);
  if (begun >= strays_until_) GODWIT_CO_CHECK(journal_->note(change));
  co_return Result<void>();
}

bool Replica::needs_check() const {
  return is_suspect_ || run_->is_hung(kSlowRequest) ||
         (uploads_ > 0 && world_.mono_now() >= next_probe_);
}

Task<void> Replica::check_store(const Context& context, Duration timeout) {
  is_suspect_ = false;
  // Giving up a target costs less than a failover.
  const Duration patience = sequencer_->is_leading() ? timeout : timeout / 2;
  // Only a segment can distinguish a slow upload from a store whose writes hang.
  if (uploads_ > 0 && resources_.others != nullptr && world_.mono_now() >= next_probe_ &&
      !run_->is_hung(patience)) {
    next_probe_ = world_.mono_now() + timeout;
    GODWIT_CO_CHECK(journal_->note({}));
  }
  GODWIT_CO_TRY(const bool is_intact,
                co_await check_run(context.with_timeout(timeout), *run_, patience));
  has_lost_log_ |= !is_intact || checkpointer_->has_lost_objects();
  if (has_lost_log_) GODWIT_CO_CHECK(co_await rewrite_log(context));
  if (const Error* const fault = journal_->fault())
    co_return fail(Error(*fault).with(Outcome::not_applied));
  co_return Result<void>();
}

/// Gives each body its newest spare, and discards the other spares that the checkpoint lacks.
Task<void> Replica::find_new_spares(const Context& context, const std::string& first) {
  const Bodies::SpareVisitor adopt = [&](const std::string& name,
                                         const std::string& id) -> Task<void> {
    GODWIT_CO_TRY(std::optional<Location> body, co_await catalog_.locate(context, id));
    std::string needless = name;
    // A segment is safer than a spare, whose delete may be on its way.
    if (body && !body->has_spare_segment() && body->spare_object() <= name) {
      needless = body->spare_object() == name ? "" : body->spare_object();
      body->set_spare_object(name);
      body->set_is_pending(true);
      GODWIT_CO_CHECK(co_await catalog_.relocate(context, {&*body, 1}));
      installer_->doubt(body->key());
    }
    if (!needless.empty()) installer_->discard(std::move(needless), installer_->late_until());
    co_return Result<void>();
  };
  co_return co_await bodies_->visit_spares(context, first, adopt);
}

/// Deletes the spares that the late requests of earlier processes have written.
asio::awaitable<void> Replica::discard_late_spares(std::string first) {
  const MonoTime late_until = installer_->late_until();
  if (late_until <= world_.mono_now()) co_return;
  // A checkpoint must not hide these spares from the next process before the sweep.
  const std::string mark =
      first.empty() ? std::string(kSpareKeys) : first.substr(0, kSpareStemSize);
  bodies_->mark_unrecorded(mark);
  if (!co_await background_.sleep(late_until - world_.mono_now())) co_return;
  const Result<void> discarded = co_await sweep_spares(background_, first);
  resources_.failures.report({"delete replaced data", resources_.store.identity().url}, discarded);
  if (discarded) bodies_->mark_recorded(mark);
}

Task<void> Replica::sweep_spares(const Context& context, const std::string& first) {
  const Bodies::SpareVisitor sweep = [&](const std::string& name,
                                         const std::string& id) -> Task<void> {
    GODWIT_CO_TRY(const auto body, co_await catalog_.locate(context, id));
    if (!body || body->spare_object() != name) installer_->discard(name);
    co_return Result<void>();
  };
  co_return co_await bodies_->visit_spares(context, first, sweep);
}

Task<StagedBody> Replica::stage(const Context& context, const Destination& to,
                                transfer::PrefetchedBody& bytes) {
  GODWIT_CO_CHECK(run_->admit());
  if (objects_.has_spent_reserve()) {
    // New data must not take the room that deletes need.
    auto kept = co_await objects_.keep_reserve(context, options_.reserve_size);
    if (!kept) co_return fail(std::move(kept).error().with(Outcome::not_applied));
  }
  // The backlog of an initial sync is no sign of overload.
  if (installer_->backlog() > options_.max_backlog && !journal_->notes().is_filling()) {
    auto waited = co_await installer_->wait_for_backlog(context, options_.max_backlog);
    if (!waited) co_return fail(std::move(waited).error().with(Outcome::not_applied));
  }
  if (uploads_++ == 0) next_probe_ = world_.mono_now() + kSlowRequest;
  const std::optional<transfer::Origin>& origin = bytes.rest.origin;
  Task<StagedBody> staging = origin ? stager_->copy(context, to, bytes.rest,
                                                    journal_->bodies().find_staged(origin->body_id))
                                    : stager_->stage(context, to, bytes);
  Result<StagedBody> staged = co_await std::move(staging);
  --uploads_;
  if (staged && !staged->is_inline()) next_probe_ = world_.mono_now() + kSlowRequest;
  co_return staged;
}

Task<void> Replica::write(const Context& context, Decision decision,
                          std::vector<StagedBody> bodies) {
  return sequencer_->write(context, std::move(decision), std::move(bodies));
}

Result<void> Replica::check_readable() const {
  if (!run_->error()) return {};
  return fail(Error(Code::unavailable, run_->error()->message()).caused_by(*run_->error()));
}

Task<bool> Replica::is_free(const Context& context) {
  return is_log_closed(context, objects_, catalog_);
}

Task<Replica::Object> Replica::get(const Context& context, RowFinder find,
                                   std::optional<ByteRange> range, BodyReader preferred) {
  const Access open = [&](const format::Row& row, const Location& body) -> Task<GetResult> {
    GODWIT_CO_CHECK(resolve_range({.range = range}, body.size()));
    if (preferred) {
      if (auto object = co_await preferred(row.body())) co_return object;
    }
    Result<GetResult> own = no_such_object();
    if (may_have(*installer_, body)) own = co_await bodies_->open(context, row.body(), body, range);
    if (!own && is_damage(store(), own.error())) installer_->repair(body);
    if (own && is_verified_before_release(row.body())) {
      const ByteRange whole{0, body.size()};
      own->body = std::make_unique<ResumingBody>(
          std::move(own->body), resolve_range({.range = range}, body.size()).value_or(whole),
          std::bind_front(&Replica::resume, this, context, row.body(), body));
    }
    co_return co_await or_elsewhere(context, std::move(own), row, body, range);
  };
  GODWIT_CO_TRY(Object object, co_await read(context, std::move(find), open));
  if (object.row.has_body()) co_return object;
  const std::string& value = object.row.value();
  GODWIT_CO_TRY(const ByteRange part, resolve_range({.range = range}, value.size()));
  object.content.body = std::make_unique<MemoryBody>(value.substr(part.offset, part.size));
  co_return object;
}

/// Opens the `rest` of a read that has met `damage`, at another store.
Task<GetResult> Replica::resume(Context context, format::Body content, Location body,
                                ByteRange rest, Error damage) {
  if (is_damage(store(), damage)) installer_->repair(body);
  if (resources_.others == nullptr) co_return fail(std::move(damage));
  world_.mark("a read continues at another store");
  Result<GetResult> other = co_await resources_.others->open(context, content, rest);
  co_return other ? std::move(other) : fail(std::move(damage));
}

Task<Head> Replica::head(const Context& context, const RowFinder& find) {
  GODWIT_CO_CHECK(check_readable());
  GODWIT_CO_TRY(const OptionalRow& found, co_await catalog_.read(context, std::cref(find)));
  if (!found || found->attributes().is_delete_marker()) co_return no_such_object();
  if (found->body().adopted_etag().empty())
    co_return Head{info_of(*found), version_of(*found, options_.region), options_.store};
  // Another program's object keeps its own metadata.
  const Access describe = [&](const format::Row& row, const Location& body) -> Task<GetResult> {
    if (row.body().adopted_etag().empty()) co_return GetResult();
    Result<ObjectInfo> stored = co_await bodies_->head(context, body);
    if (stored) co_return GetResult{*std::move(stored)};
    co_return co_await or_elsewhere(context, fail(std::move(stored).error()), row, body, {});
  };
  GODWIT_CO_TRY(Object object, co_await read(context, find, describe));
  co_return Head{std::move(object.content.info), version_of(object.row, options_.region),
                 options_.store};
}

/// Replaces the failure `own` by another store's copy. A body that has vanished is left to `read`,
/// because another program may have replaced the object.
Task<GetResult> Replica::or_elsewhere(const Context& context, Result<GetResult> own,
                                      const format::Row& row, const Location& body,
                                      std::optional<ByteRange> range) {
  const bool has_vanished = replica::is_not_found(own) && has_place(body);
  const auto record = [this](const Result<void>& read) {
    has_failed_read_ = !read;
    is_suspect_ |= !read;
    resources_.failures.record({"read objects", resources_.store.identity().url}, read);
  };
  if (own && has_failed_read_) record({});
  if (own || has_vanished || resources_.others == nullptr) co_return own;
  Result<GetResult> other = co_await resources_.others->open(context, row.body(), range);
  // The client notices nothing, so only the status can show this failure.
  if (other && !replica::is_not_found(own) && !is_unmet_condition(own.error())) {
    const auto read = [this, content = row.body(), body](const Context& limited) {
      return bodies_->open(limited, content, body, kWholeBody);
    };
    if (!has_failed_read_ && background_.check())
      loops_.spawn(retry_read(background_, has_failed_read_, read, [record] { record({}); }));
    record(fail(own.error()));
  }
  co_return other || replica::is_not_found(own) ? std::move(other) : std::move(own);
}

Task<GetResult> Replica::open_body(const Context& context, const format::Body& body,
                                   const std::optional<ByteRange>& range, OnDamage on_damage) {
  for (std::string missing_at;;) {
    std::optional<Location> location;
    if (const StagedBody* const staged = journal_->bodies().find_staged(body.id())) {
      if (!staged->inline_bytes.empty()) co_return open_bytes(body, staged->inline_bytes, range);
      location = staged->location;
    } else {
      GODWIT_CO_TRY(location, co_await catalog_.locate(context, body.id()));
    }
    if (!location && !body.parts().empty()) {  // The upload's completion is not applied yet.
      location.emplace().set_size(body.size());
      *location->mutable_spare_parts()->mutable_parts() = body.parts();
    }
    if (!location || !may_have(*installer_, *location)) co_return no_such_object();
    const std::string state = location->SerializeAsString();
    if (std::exchange(missing_at, state) == state) {
      // The name may hold an equal object, as after `cp -r`, which the caller's next attempt finds.
      if (on_damage != OnDamage::only_fail && location->has_name() &&
          location->role() == Location::CURRENT && !installer_->has_work_for(location->key()))
        installer_->suspect(*location);
      co_return no_such_object();
    }
    Result<GetResult> object = co_await bodies_->open(context, body, *location, range);
    if (replica::is_not_found(object)) continue;
    if (on_damage == OnDamage::only_fail) co_return object;
    // The reader has the other stores, but only this one can repair its copy.
    const auto repair = [this, damaged = *location](ByteRange, Error damage) -> Task<GetResult> {
      if (is_damage(store(), damage)) installer_->repair(damaged);
      co_return fail(std::move(damage));
    };
    if (!object && is_damage(store(), object.error())) installer_->repair(*location);
    // A service checks its own disks, and would bill the further entry.
    const bool learns = store().capabilities().no_late_writes && options_.merged_stores == nullptr;
    if (object && !range && learns)
      object->body = importer_->checksums().observe(location->key(), body, std::move(object->body));
    if (object) {
      object->body = std::make_unique<ResumingBody>(
          std::move(object->body), ByteRange{0, std::numeric_limits<Bytes>::max()}, repair);
    }
    co_return object;
  }
}

// The installer records a new spare before it reuses a name, and a write replaces the row before
// its body goes. If a body is not in its place although the catalog has not changed, then another
// program has changed the store.
Task<Replica::Object> Replica::read(const Context& context, RowFinder find, Access access) {
  GODWIT_CO_CHECK(check_readable());
  std::optional<Location> body;
  const auto find_with_body = [&](const CatalogRows& rows) -> Result<OptionalRow> {
    GODWIT_TRY(OptionalRow row, find(rows));
    if (!row || !row->has_body()) return row;
    GODWIT_TRY(body, rows.locate(row->body().id()));
    return row;
  };
  std::string missing_at;
  for (bool has_inspected = false;;) {
    GODWIT_CO_TRY(OptionalRow row, co_await catalog_.read(context, find_with_body));
    if (!row || row->attributes().is_delete_marker()) co_return no_such_object();
    Result<GetResult> content = GetResult();
    if (row->has_body() && !body) content = no_such_object();
    if (row->has_body() && body) content = co_await access(*row, *body);
    if (content) {
      Metadata stored = std::exchange(content->info, info_of(*row)).metadata;
      if (!row->body().adopted_etag().empty()) {
        erase_own_metadata(stored);
        content->info.metadata = with_class_of(*row, std::move(stored));
      }
      co_return Object{*std::move(row), *std::move(content)};
    }
    // The service refuses this object to everybody, as if a client's key has encrypted the object.
    if (content.error().code() == Code::invalid_argument && !row->body().adopted_etag().empty())
      co_return fail(blame_store(std::move(content).error()).with(Reason::hole));
    if (content.error().code() != Code::not_found && !is_unmet_condition(content.error()))
      co_return fail(blame_store(std::move(content).error()));
    const std::string state = body ? body->SerializeAsString() : row->body().id();
    if (std::exchange(missing_at, state) != state) {
      has_inspected = false;
    } else if (!std::exchange(has_inspected, true)) {
      if (body && resources_.others != nullptr) installer_->suspect(*body);
      GODWIT_CO_CHECK(co_await installer_->wait_until_installed(context, owner_of(*row)));
      GODWIT_CO_CHECK(co_await installer_->inspect(context, owner_of(*row)));
    } else {
      co_return fail(lost_body().at(location_of(resources_.store, "get", row->key())));
    }
  }
}

Task<void> Replica::close(const Context& context) {
  Result<void> finished = co_await sequencer_->drain(context);
  if (finished) finished = co_await installer_->wait_until_idle(context);
  if (finished) {
    // The next process would examine every key that has been written since the last checkpoint.
    resources_.failures.report({"write a checkpoint", resources_.store.identity().url},
                               co_await checkpointer_->write_if_due(
                                   context, {.segments = 8, .bytes = kMiB, .entries = 16}));
  }
  stop_.cancel();
  co_await resign();
  co_await loops_.join();
  const Duration late = installer_->late_until() - world_.mono_now();
  // Only this process may know the names that a late request can still write, and the spares that
  // await their deletion.
  const bool is_tidy =
      late > Duration() ? catalog_.is_remote() : bodies_->next_deletion() == kNoDeadline;
  has_lost_log_ |= checkpointer_->has_lost_objects();
  if (!is_tidy || has_lost_log_) std::ignore = request_scan();  // `close` returns any error.
  if (has_lost_log_) std::ignore = note_restore(world_, *journal_);
  const WallTime late_until = late > Duration() ? world_.wall_now() + late : WallTime();
  const Result<void> closed = co_await run_->close(late_until);
  co_return finished ? closed : finished;
}

}  // namespace godwit::log
