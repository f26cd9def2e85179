#include "primary/serving/primary_group.h"

#include <fmt/core.h>

#include "base/described.h"
#include "base/timestamp.h"
#include "group/probe.h"
#include "group/versions.h"
#include "primary/serving/addressing.h"
#include "primary/serving/listings.h"
#include "primary/serving/status.h"
#include "primary/serving/verifier.h"
#include "replica/decide/attributes.h"
#include "replica/decide/decide.h"
#include "replica/decide/history.h"
#include "replica/format/upload_state.h"
#include "transfer/attributes.h"

namespace godwit::log {
namespace {

using replica::is_any;

constexpr Duration kRecheckInterval = std::chrono::seconds(2);
constexpr Duration kExpiryInterval = std::chrono::hours(1);
/// A later process finishes the installs that take longer.
constexpr Duration kCloseTimeout = std::chrono::seconds(30);
constexpr Duration kLastScanTimeout = std::chrono::seconds(5);

Result<void> check_write(const std::string& key, const WriteParams& options) {
  if (options.merge || options.time || !options.region.empty()) {
    return fail(
        Error(Code::unsupported, "a group with a primary takes no `merge`, `time` or `region`")
            .with_hint("omit the option, or use the multi_primary topology"));
  }
  return check_addressable(key);
}

/// The entry of a completion has the list of the parts, and also marks the upload as completed.
bool is_part_of_completion(const std::string& key, const replica::Operation& operation) {
  if (replica::kind_of(key).is_part) return replica::part_number_in(key) == 0;
  return completed_key(key, operation).has_value();
}

/// Calls Leader::wait_until_installed, and continues after a failover that has kept the write.
Task<void> await_install(const Context& context, ReplicaSet& stores, Leader& leader,
                         const std::string& key, std::uint64_t index, Mode mode) {
  Result<void> installed = co_await leader.wait_until_installed(context, key, index, mode);
  if (installed) co_return installed;
  if (&leader == stores.current_leader() || !context.check()) {
    // The cause must not look like a condition that the write has failed to meet.
    co_return fail(Error(context.check() ? Code::unavailable : installed.error().code(),
                         "the write is committed, but its plain object is not ready: " +
                             installed.error().message())
                       .with(Outcome::applied));
  }
  const std::shared_ptr<Leader> next = (co_await stores.leader(context)).value_or(nullptr);
  Result<void> waited;
  if (next) waited = co_await next->wait_for_first_commit(context);
  if (!next || !waited || !next->has_committed() || is_stronger(stores.policy().mode, mode) ||
      next->record().last_unproven() > leader.last_visible().epoch.number)
    co_return fail(Error(Code::unavailable, "the primary has failed, and the write may be lost")
                       .with(Outcome::unknown));
  co_return co_await await_install(context, stores, *next, key, next->last_visible().index, mode);
}

/// Waits until the working read replicas have the entry `index`. They have no vote, so a failure
/// shows only in the receipt.
asio::awaitable<void> await_read_replicas(const Context& context, Leader& leader,
                                          std::uint64_t index) {
  std::vector<const Peer*> replicas;
  for (const Feed& feed : leader.feeds()) {
    if (feed.target().options().is_read_replica && feed.is_in_sync() && !feed.is_filling())
      replicas.push_back(&feed.target());
  }
  for (const Peer* const replica : replicas)
    std::ignore = co_await leader.wait_for(context, *replica, 0, index);
}

/// Returns which targets have the entry `index`, with its bodies.
std::vector<TargetAck> acks_of(Leader& leader, const Result<std::uint64_t>& index) {
  std::vector<TargetAck> acks;
  for (const Feed& feed : leader.feeds()) {
    const bool has_entry = index && feed.complete_index() >= *index;
    const Ack waiting = feed.target().is_paused() ? Ack::excluded : Ack::pending;
    acks.push_back({feed.target().name(), has_entry ? Ack::acknowledged : waiting});
  }
  return acks;
}

void report_missing_acks(Events& events, const std::string& key, const Error& error) {
  if (error.code() == Code::timed_out && error.outcome() != Outcome::not_applied)
    events.emit({.type = EventType::insufficient_acks, .key = key, .message = error.message()});
}

std::optional<RowKey> new_marker_in(const format::Entry& entry) {
  for (const format::Row& row : entry.rows()) {
    if (!row.is_tombstone() && row.attributes().is_delete_marker()) return RowKey::of(row);
  }
  return std::nullopt;
}

/// Returns true if the key of a put or a delete is in the state that `write` has aimed at.
asio::awaitable<bool> has_result(const Context& context, Replica& primary, const ClientWrite& write,
                                 const std::optional<RowKey>& marker) {
  // The key may be absent although the new epoch has undone the write's delete marker.
  const RowKey name = marker.value_or(RowKey{.key = write.key});
  const Result<OptionalRow> row = co_await primary.catalog().find(context, name);
  if (!row || !replica::kind_of(write.key).is_user_data) co_return false;
  if (marker) co_return row->has_value();
  if (!*row) co_return is_any<replica::Delete>(write.operation);
  co_return write.content.has_body() && (*row)->body().id() == write.content.body().id();
}

/// Waits for the failover that follows a failed append at the primary of `leader`. Returns the next
/// leader once the catalog shows the inherited entries, or else null.
asio::awaitable<std::shared_ptr<Leader>> await_successor(const Context& context, ReplicaSet& stores,
                                                         const Leader& leader) {
  constexpr Duration kCommitPatience = std::chrono::seconds(5);
  if (leader.is_alone() || leader.primary().is_available()) co_return nullptr;
  std::shared_ptr<Leader> next = (co_await stores.leader(context)).value_or(nullptr);
  if (!next || next.get() == &leader || !next->check_loss()) co_return nullptr;
  const Context limited = context.with_timeout(kCommitPatience);
  if (!co_await next->wait_for_first_commit(limited)) co_return nullptr;
  if (!co_await next->primary().replica()->sequencer().drain(limited)) co_return nullptr;
  co_return next->has_committed() && next.get() == stores.current_leader() ? next : nullptr;
}

/// Completes the progress of each initial sync, because a target counts only the rows that it has.
void add_sync_progress(ReplicaSet& stores, const replica::Usage& usage, GroupStatus& status) {
  if (stores.current_leader() == nullptr) return;
  for (const Peer* const store : stores.peers()) {
    const auto target = std::ranges::find(status.targets, store->name(), &TargetStatus::name);
    if (target == status.targets.end()) continue;
    const bool has_rows = store->state().complete != Position();
    const bool is_new = !has_rows && target->health == Health::healthy && usage.objects > 0;
    if (!target->sync && !is_new) continue;
    SyncProgress& sync = target->sync ? *target->sync : target->sync.emplace();
    sync.total_objects = std::max(usage.objects, sync.total_objects);
    sync.total_bytes = std::max(usage.bytes, sync.total_bytes);
    sync.is_total_known = !stores.replica().importer().is_adopting();
  }
}

void add_external_changes(ReplicaSet& stores, const std::map<std::string, Omissions>& by_store,
                          const replica::ExternalChanges& pace, MonoTime now, GroupStatus& status) {
  for (const auto& [store, omissions] : by_store) {
    status.left_out += omissions.left_out.count;
    status.unreadable += omissions.unreadable.count;
  }
  status.being_written = pace.being_written();
  if (!stores.has_primary() || stores.local().replica() == nullptr) return;
  for (const auto& [key, refusal] : stores.replica().installer().refusals())
    status.removals_held += refusal.is_held ? 1 : 0;
  for (TargetStatus& target : status.targets)
    target.lag = std::max(target.lag, pace.longest_wait(now));
}

/// Deletes the stores' unused side objects, daily (store/escaping/README.md).
asio::awaitable<void> collect_garbage(Context context, ReplicaSet& stores, FailureLog& failures) {
  for (Duration pause = std::chrono::hours(1); co_await context.sleep(pause);
       pause = std::chrono::days(1)) {
    const std::vector<Member*> members = stores.members();
    for (const Member* const member : members) {
      if (!member->is_available()) continue;
      failures.record({"delete unused side objects", member->name()},
                      co_await member->store().collect_garbage(context));
    }
  }
}

/// Imports the objects that have stopped changing, and adds the checksums of imported objects.
asio::awaitable<void> finish_imports(Context context, PrimaryGroup& group, FailureLog& failures) {
  ReplicaSet& stores = group.stores();
  while (co_await context.sleep(kRecheckInterval)) {
    for (const Member* const member : stores.members()) {
      if (!member->is_available() || !stores.is_current(*member)) continue;
      failures.report({"import an object", member->name()},
                      co_await group.scanner_of(*member).import_settled(context));
      failures.report({"record checksums", member->name()},
                      co_await member->replica()->importer().checksums().commit(context));
    }
  }
}

}  // namespace

Task<std::map<std::string, Omissions>> omissions_of(const Context& context, PrimaryGroup& group) {
  GODWIT_CO_TRY(auto by_store, co_await read_omissions(context, group.replica().catalog()));
  for (const Member* const member : group.stores().members()) {
    if (member->replica() != nullptr && group.scanner_of(*member).omissions() != Omissions())
      by_store[member->name()] = group.scanner_of(*member).omissions();
  }
  co_return by_store;
}

PrimaryGroup::PrimaryGroup(World& world, GroupOptions options, FailureLog& failures, Events& events)
    : world_(world),
      failures_(failures),
      options_(std::move(options)),
      pace_(options_.detection),
      monitor_(world, failures, events, options_.alerts.value_or(group::StatusLimits())),
      events_(events),
      background_(Context(world).with_cancel(stop_.token())),
      loops_(world.executor()) {}

Task<std::unique_ptr<PrimaryGroup>> PrimaryGroup::open(const Context& context,
                                                       std::vector<ReplicaSet::Setup> stores,
                                                       const SetFactory& make_set,
                                                       const GroupOptions& options,
                                                       FailureLog& failures, Events& events) {
  std::unique_ptr<PrimaryGroup> group(new PrimaryGroup(context.world(), options, failures, events));
  for (ReplicaSet::Setup& store : stores) group->prepare(store.options);
  ReplicaSet& set = *(group->stores_ = make_set(stores));
  if (const Result<void> started = co_await set.start(context); !started) {
    const Context ended = context.with_timeout({});
    co_await set.close(ended);
    co_return fail(started.error());
  }
  group->router_.emplace(set, options.read_preference, options.region);
  group->view_.emplace(set);
  group->outbox_.emplace(context.world(), set, failures);
  set.observe({std::bind_front(&PrimaryGroup::observe, group.get()),
               std::bind_front(&PrimaryGroup::on_epoch, group.get()),
               std::bind_front(&PrimaryGroup::on_move, group.get()),
               [&events, &set](const Error& obstacle) {
                 events.emit({.type = EventType::failover_failed,
                              .target = set.peers().front()->name(),
                              .message = obstacle.to_string()});
               },
               [&own = *group] { return status_of(own.world_, *own.stores_); },
               [&own = *group] { return own.set_aside_; }});
  if (options.alerts) {
    group->loops_.spawn(group->monitor_.run(group->background_, set,
                                            std::bind_front(&PrimaryGroup::status, group.get())));
  }
  group->loops_.spawn(group->maintain());
  group->loops_.spawn(finish_imports(group->background_, *group, failures));
  group->loops_.spawn(group->scrub_when_due());
  group->loops_.spawn(collect_garbage(group->background_, set, failures));
  co_return group;
}

void PrimaryGroup::prepare(MemberOptions& member) {
  if (options_.alerts) monitor_.attach(member);
  ReplicaOptions& store = member.replica;
  store.keeps_versions = options_.keep_versions > Duration();
  store.installer.has_other_writers = options_.detection.others_write;
  store.on_delete = std::bind_front(&PrimaryGroup::judge_delete, this);
}

Scanner& PrimaryGroup::scanner_of(const Member& member) {
  return scanners_.try_emplace(member.replica(), *member.replica(), pace_).first->second;
}

ExternalChange PrimaryGroup::judge_delete() {
  // Without a primary, no store speaks for the group.
  const bool is_merged = stores_->local().options().replica.merged_stores != nullptr;
  if (!options_.detection.propagate_deletes && (is_merged || !options_.detection.others_write))
    return ExternalChange::kept;
  return pace_.take_removal(world_.mono_now()) ? ExternalChange::removed : ExternalChange::held;
}

void PrimaryGroup::observe(const format::Entry& entry) {
  if (options_.on_entry) options_.on_entry(entry);
  if (entry.ends_conflict()) {
    ++metrics_.conflicts_detected;
    if (stores_->policy().on_conflict != ConflictPolicy::manual) ++metrics_.conflicts_resolved;
    events_.emit({.type = EventType::conflict_detected,
                  .target = stores_->local().name(),
                  .key = entry.rows(0).key()});
  }
  for (const format::Row& row : entry.rows()) {
    if (row.table() == format::RECORD) journal_.add(row.key());
    if (row.key() == kOmissionsKey) has_work_.notify_all();
    if (row.table() == format::EVENT && !row.is_tombstone()) outbox_->on_added(row.key());
    if (row.table() == format::REVIEW && std::exchange(are_reviews_counted_, false))
      has_work_.notify_all();
  }
}

void PrimaryGroup::on_epoch() {
  if (options_.on_epoch) options_.on_epoch();
  journal_.restart();
  outbox_->restart();
  are_reviews_counted_ = false;
  has_work_.notify_all();
}

void PrimaryGroup::on_move(const MoveReport& move) {
  if (move.kind == MoveKind::failover) {
    ++metrics_.failovers;
    const std::string point =
        move.recovery_point ? "; recovery point: " + timestamp(*move.recovery_point) : "";
    events_.emit({.type = EventType::failover_triggered,
                  .target = move.from,
                  .message = "to " + move.to + point});
  }
  events_.emit(
      {.type = EventType::primary_moved, .target = move.to, .message = describe_move(move)});
}

/// Returns true if the store may have a newer object for `key` than the catalog, and that matters.
bool PrimaryGroup::must_refresh(const std::string& key, bool wants_latest) const {
  return replica::kind_of(key).is_user_data && stores_->has_primary() &&
         (replica().importer().is_adopting() || (wants_latest && options_.detection.others_write));
}

Task<void> PrimaryGroup::refresh(const Context& context, const std::string& key) {
  GODWIT_CO_CHECK(co_await replica().importer().adopt_early(context, key));
  if (!options_.detection.others_write) co_return Result<void>();
  monitor_.reads().begin();
  const Result<ExternalChange> inspected = co_await replica().installer().inspect(context, key);
  monitor_.reads().end(inspected);
  co_return inspected ? Result<void>() : fail(inspected.error());
}

Task<Receipt> PrimaryGroup::apply(const Context& context, const std::string& key,
                                  replica::Operation operation, const WriteParams& options) {
  ClientStream stream(operation);
  co_return co_await apply(context, key, operation, options, stream);
}

Task<Receipt> PrimaryGroup::apply(const Context& context, const std::string& key,
                                  const replica::Operation& operation, const WriteParams& options,
                                  ClientStream& stream, Decision amend) {
  const MonoTime begun = world_.mono_now();
  GODWIT_CO_CHECK(check_write(key, options));
  if (is_part_of_completion(key, operation)) co_return Receipt();
  // In the other modes, a visible protection is safe, and the answer must not need a target.
  if (is_any<replica::ConfirmProtections>(operation) && stores_->policy().mode != Mode::async)
    co_return fail(
        Error(Code::precondition_failed, "the protections are safe").with(Outcome::not_applied));
  if (must_refresh(key, true)) {
    Result<void> fresh = co_await refresh(context, key);
    // Whether a bucket exists, and is empty, depends on all its keys.
    if (fresh && is_any<replica::CreateBucket, replica::DeleteBucket>(operation))
      fresh = co_await replica().importer().wait_until_adopted(context);
    if (!fresh) co_return fail(std::move(fresh).error().with(Outcome::not_applied));
  }
  const auto* const put = std::get_if<replica::Put>(&operation);
  const bool is_watched =
      put == nullptr || (put->body->is_whole && put->body->begun.size() <= kMiB);
  while (true) {
    GODWIT_CO_TRY(const std::shared_ptr<Leader> leader, co_await stores_->leader(context));
    if (is_watched) monitor_.writes().begin();
    Result<Receipt> receipt =
        co_await write(context, *leader, key, operation, options, stream, amend);
    if (is_watched) monitor_.writes().end(receipt);
    if (put != nullptr) monitor_.record_put(leader->primary(), receipt);
    if (receipt && replica::kind_of(key).is_user_data) {
      ++metrics_.writes_to_primary;
      metrics_.write_time.add(world_.mono_now() - begun);
    }
    const bool can_repeat =
        !receipt && receipt.error().outcome() == Outcome::not_applied && stream.is_unread();
    if (!can_repeat || leader.get() == stores_->current_leader()) co_return receipt;
  }
}

Task<Receipt> PrimaryGroup::write(const Context& context, Leader& leader, const std::string& key,
                                  const replica::Operation& operation, const WriteParams& options,
                                  ClientStream& stream, const Decision& amend) {
  group::Subscriptions subscriptions;
  if (!options.subscriptions.empty() && !unpack(options.subscriptions, subscriptions))
    co_return fail(Code::invalid_argument, "the subscriptions of the write are malformed");
  format::Row content;
  std::vector<StagedBody> bodies;
  transfer::PrefetchedBody empty{.is_whole = true};
  const auto* const put = std::get_if<replica::Put>(&operation);
  const auto* const bucket = std::get_if<replica::CreateBucket>(&operation);
  if (put != nullptr || (bucket != nullptr && bucket->pointer.empty())) {
    transfer::PrefetchedBody& bytes = put != nullptr ? *put->body : empty;
    GODWIT_CO_TRY(content, co_await prepare_content(context, leader, key, bytes, options, bodies));
  }
  outbox_->admit(subscriptions);
  const ClientWrite request{key, operation, options, content, subscriptions};
  Receipt receipt;
  Position entry;
  std::optional<RowKey> marker;
  const auto decision = [&](Draft& draft) -> Result<void> {
    entry = from_message(draft.entry.position());
    GODWIT_TRY(receipt, decide(draft, request));
    marker = new_marker_in(draft.entry);
    if (amend) GODWIT_CHECK(amend(draft));
    const Result<void> admitted = leader.check_loss();
    if (admitted) return admitted;
    GODWIT_TRY(const bool is_at_risk,
               continues_from_before(draft.rows, draft.entry, leader.record().last_loss()));
    return is_at_risk ? admitted : Result<void>();
  };
  const Mode mode = options.mode.value_or(stores_->policy().mode);
  const Result<std::uint64_t> index = co_await leader.write(context, decision, bodies, mode);
  // If the copy is unreadable, the client has to repeat the put.
  if (!bodies.empty() && &leader != stores_->current_leader()) {
    failures_.report(
        {"repeat a put after a move", leader.primary().name()},
        co_await stream.restart(context, *leader.primary().replica(), std::move(bodies.back())));
  }
  if (!index && context.check()) report_missing_acks(events_, key, index.error());
  // No SDK repeats the write of a library, which therefore learns its fate from the next primary.
  const bool awaits_fate = !index && index.error().outcome() == Outcome::unknown &&
                           options_.waits_for_installs && mode == stores_->policy().mode;
  std::shared_ptr<Leader> next;
  if (awaits_fate) next = co_await await_successor(context, *stores_, leader);
  if (next) {
    if (!replica().journal().received().contains(entry) && stream.is_unread()) {
      auto again = co_await write(context, *next, key, operation, options, stream, amend);
      if (again || again.error().outcome() != Outcome::not_applied) co_return again;
    } else if (co_await has_result(context, replica(), request, marker)) {
      receipt.version.region = next->primary().options().replica.region;
      GODWIT_CO_CHECK(
          co_await await_install(context, *stores_, *next, key, next->last_visible().index, mode));
      co_return receipt;
    }
  }
  if (!index && index.error().outcome() != Outcome::applied) co_return fail(index.error());
  if (Result<void> confirmed = co_await stores_->confirm(context, leader); !confirmed)
    co_return fail(std::move(confirmed).error().with(Outcome::unknown));
  receipt.version.region = leader.primary().options().replica.region;
  if (index && mode == Mode::sync && options_.waits_for_installs)
    co_await await_read_replicas(context, leader, *index);
  receipt.targets = acks_of(leader, index);
  if (options.receipt != nullptr) *options.receipt = receipt;
  GODWIT_CO_CHECK(index);
  if (options_.waits_for_installs && replica::kind_of(key).is_user_data)
    GODWIT_CO_CHECK(co_await await_install(context, *stores_, leader, key, *index, mode));
  co_return receipt;
}

/// Returns ClientWrite::content, and adds any new body to `bodies`.
Task<format::Row> PrimaryGroup::prepare_content(const Context& context, Leader& leader,
                                                const std::string& key,
                                                transfer::PrefetchedBody& bytes,
                                                const WriteParams& options,
                                                std::vector<StagedBody>& bodies) {
  format::Row content;
  if (replica::kind_of(key).has_value_in_catalog) {
    if (!bytes.is_whole || bytes.begun.size() > replica::kMaxSystemRecordSize)
      co_return fail(Code::limit_exceeded, "a system record holds at most 64 KiB");
    content.set_value(bytes.begun);
    co_return content;
  }
  if (options.imported && replica::Label::parse(options.imported->label).is_marker)
    co_return content;
  format::Attributes& attributes = *content.mutable_attributes() = attributes_of(options.metadata);
  if (bytes.rest.uploaded != nullptr) {
    content.mutable_body()->set_id(replica().new_id(key));
    attributes.set_etag(bytes.rest.uploaded->etag);
  } else {
    const Mode mode = options.mode.value_or(stores_->policy().mode);
    const bool is_current = !options.imported;
    std::optional<transfer::Origin>& origin = bytes.rest.origin;
    if (origin) GODWIT_CO_CHECK(co_await resolve_origin(context, replica(), bytes.rest));
    GODWIT_CO_TRY(StagedBody && body,
                  co_await leader.stage(context, key, options.metadata, bytes, mode, is_current));
    *content.mutable_body() = body.body;
    if (origin) content.mutable_body()->set_origin_id(origin->body_id);
    if (origin) content.mutable_body()->set_origin_offset(origin->range.offset);
    attributes.set_etag(body.etag);
    bodies.push_back(std::move(body));
  }
  if (bytes.rest.seal) {
    attributes.set_checksums(bytes.rest.seal());
    (*attributes.mutable_user_metadata())[transfer::kEnvelopeMetadata] =
        transfer::decode_envelope(attributes.checksums());
  } else if (!options.attributes.empty()) {
    attributes.set_checksums(transfer::with_digest(options.attributes, bytes.rest));
  }
  co_return content;
}

/// Returns the store whose catalog serves a read.
Task<Member*> PrimaryGroup::source_of(const Context& context, const std::string& key,
                                      const ReadOptions& options) {
  if (options.from.empty()) {
    GODWIT_CO_CHECK(co_await stores_->await_readable(context));
    GODWIT_CO_CHECK(check_confirmed(*stores_, replica::client_key_of(key)));
    co_return &stores_->local();
  }
  co_return co_await readable_store(context, *stores_, options.from);
}

Task<group::ReadResult> PrimaryGroup::read(const Context& context, const std::string& key,
                                           const RowFinder& find, const ReadOptions& options) {
  GODWIT_CO_TRY(const Member* const source, co_await source_of(context, key, options));
  const std::vector<Peer*> targets =
      options.from.empty() ? router_->targets_for(options) : std::vector<Peer*>();
  const Peer* server = source;
  // Whoever names a store wants to see that store's copy.
  BodyCache* const cache =
      options.from.empty() || options.may_be_local ? options_.cache.get() : nullptr;
  bool is_cached = false;
  const BodyReader preferred = [&](const format::Body& body) -> Task<GetResult> {
    if (cache != nullptr) {
      Result<GetResult> cached = cache->open(body, options.range);
      is_cached = cached.has_value();
      if (is_cached) co_return cached;
    }
    for (Peer* const target : targets) {
      const auto open = [&](const Context& each) {
        return target->open_body(each, body, options.range);
      };
      const bool is_last = target == targets.back() && router_->excludes_primary(options);
      Result<GetResult> object;
      if (is_last) {
        object = co_await open(context);
      } else {
        object = co_await promptly<GetResult>(context, open);
      }
      if (!object) continue;
      server = target;
      co_return object;
    }
    co_return no_such_object();
  };
  GODWIT_CO_TRY(
      Replica::Object && object,
      co_await source->replica()->get(context, find, options.range,
                                      targets.empty() && cache == nullptr ? nullptr : preferred));
  if (server == source && !is_cached && object.row.has_body() && options.from.empty() &&
      router_->excludes_primary(options))
    co_return fail(Code::unavailable, "no target has the object's latest version");
  // Another program can change the metadata of its own object, and keep the ETag.
  const bool may_change =
      options_.detection.others_write && !object.row.body().adopted_etag().empty();
  if (cache != nullptr && object.row.has_body() && !options.range && !may_change)
    cache->fill_from(object.row.body(), object.content);
  co_return group::ReadResult{std::move(object.content),
                              version_of(object.row, source->options().replica.region),
                              server->name()};
}

Task<group::ReadResult> PrimaryGroup::get(const Context& context, const std::string& key,
                                          const ReadOptions& options) {
  const MonoTime begun = world_.mono_now();
  GODWIT_CO_TRY(const RowFinder find, finder_of(key));
  // The GET of an installed body shows whether that is still the object. An error shows nothing.
  const bool may_miss_change =
      options_.cache || replica().installer().has_work_for(key) ||
      options.preference.value_or(options_.read_preference) != ReadPreference::primary;
  if (must_refresh(key, may_miss_change)) GODWIT_CO_CHECK(co_await refresh(context, key));
  monitor_.reads().begin();
  auto object = co_await read(context, key, find, options);
  monitor_.reads().end(object);
  const bool is_refused = !object && (object.error().code() == Code::not_found ||
                                      object.error().code() == Code::invalid_argument);
  if (is_refused && must_refresh(key, true)) {
    GODWIT_CO_CHECK(co_await refresh(context, key));
    object = co_await read(context, key, find, options);
  }
  if (object && replica::kind_of(key).is_user_data)
    metrics_.read_time.add(world_.mono_now() - begun);
  co_return object;
}

Task<Head> PrimaryGroup::head(const Context& context, const std::string& key,
                              const ReadOptions& options) {
  GODWIT_CO_TRY(const RowFinder& find, finder_of(key));
  if (must_refresh(key, true)) GODWIT_CO_CHECK(co_await refresh(context, key));
  GODWIT_CO_TRY(const Member* const source, co_await source_of(context, key, options));
  co_return co_await source->replica()->head(context, find);
}

std::unique_ptr<Listing> PrimaryGroup::list(const ListOptions& range, const ReadOptions& options) {
  if (options.from.empty()) return list_rows(*stores_, range);
  return list_rows(*stores_, range, Freshness::applied, options.from);
}

GroupStatus PrimaryGroup::status() const {
  GroupStatus status = status_of(world_, *stores_);
  monitor_.add_refusal(status);
  status.conflicts = conflicts_;
  for (const auto& [epoch, count] : set_aside_) status.set_aside += count;
  add_external_changes(*stores_, omissions_, pace_, world_.mono_now(), status);
  add_sync_progress(*stores_, usage_, status);
  status.background_errors = failures_.count();
  for (const auto& [activity, since, error] : failures_.persistent()) {
    const auto is_subject = [&activity](const Member* member) {
      return member->name() == activity.subject ||
             member->store().identity().url == activity.subject;
    };
    const std::vector<Member*> members = stores_->members();
    const auto subject = std::ranges::find_if(members, is_subject);
    const std::string store = subject == members.end() ? "" : (*subject)->name();
    const auto target = std::ranges::find(status.targets, store, &TargetStatus::name);
    if (target != status.targets.end() && target->is_full) continue;  // That explains the failure.
    status.background_failures.push_back({store, activity.work, since, error});
  }
  return status;
}

ReplicationMetrics PrimaryGroup::metrics() const {
  ReplicationMetrics metrics = metrics_;
  add_target_metrics(status_of(world_, *stores_), *stores_, metrics);
  if (options_.cache) options_.cache->add_counts(metrics);
  return metrics;
}

asio::awaitable<std::vector<StoreProbe>> PrimaryGroup::probe(const Context& context) {
  const std::vector<Member*> members = stores_->members();
  std::vector<StoreProbe> probes(members.size());
  TaskGroup probing(world_.executor());
  for (std::size_t i = 0; i < members.size(); ++i) {
    probes[i] = {.store = members[i]->name(), .asked = !members[i]->is_paused()};
    if (probes[i].asked)
      probing.spawn(probe_store(context, members[i]->options().check_timeout, members[i]->store(),
                                probes[i]));
  }
  co_await probing.join();
  for (const Peer* const store : stores_->peers()) {
    if (store->is_remote()) probes.push_back({.store = store->name(), .asked = false});
  }
  co_return probes;
}

asio::awaitable<bool> PrimaryGroup::scan_where_due(const Context& context) {
  const Position before = replica().journal().received().end();
  for (const Member* const member : stores_->members()) {
    if (!member->is_available() || member->is_filling() || !member->replica()->is_scan_due())
      continue;
    // Without all rows, a store would take its objects for another program's.
    if (!stores_->is_current(*member)) continue;
    const MonoTime begun = world_.mono_now();
    // A crash is no reason to touch a target's extra objects, which `copy_back` may be about to
    // take.
    const bool takes_changes = member->replica()->sequencer().is_leading() ||
                               member->options().replica.installer.submits_changes;
    const ScanReport report = co_await scanner_of(*member).scan(
        context, takes_changes ? Scanner::Extras::review : Scanner::Extras::keep);
    const bool is_complete = !report.error && report.failed == 0;
    Result<void> finished;
    if (is_complete) {
      finished = co_await member->replica()->finish_scan(context, begun);
    } else if (begun >= member->replica()->installer().late_until()) {
      // One unreadable object keeps every scan incomplete.
      finished = co_await member->replica()->sweep_spares(context);
    }
    failures_.report({"end a scan", member->name()}, finished);
    if (context.check() && (!is_complete || !finished)) member->replica()->postpone_scan();
  }
  co_return replica().journal().received().end() != before;
}

asio::awaitable<void> PrimaryGroup::maintain() {
  const std::string all_keys;
  MonoTime next_expiry = world_.mono_now() + stores_->local().options().check_interval;
  do {
    while (!std::exchange(are_reviews_counted_, true))
      failures_.report({"count the review items", ""}, co_await count_review_items());
    const auto omissions = co_await omissions_of(background_, *this);
    failures_.report({"count the names without a copy", ""}, omissions);
    omissions_ = omissions.value_or(omissions_);
    usage_ = (co_await replica().catalog().usage(background_, all_keys)).value_or(usage_);
    co_await scan_where_due(background_);
    if (world_.mono_now() >= next_expiry && stores_->current_leader() != nullptr) {
      failures_.record({"delete expired data", ""}, co_await expire());
      const Duration kept =
          options_.keep_versions > Duration() ? options_.keep_versions : kExpiryInterval;
      next_expiry = world_.mono_now() + std::min(kExpiryInterval, kept);
    }
  } while (co_await has_work_.wait(background_, world_.mono_now() + kRecheckInterval));
}

asio::awaitable<void> PrimaryGroup::scrub_when_due() {
  constexpr Duration kMaxPause = std::chrono::seconds(30);
  const Duration shortest = stores_->local().options().scrub_interval;
  const Duration pause = shortest > Duration() ? std::min(shortest, kMaxPause) : kMaxPause;
  const WallTime opened = world_.wall_now();
  while (co_await background_.sleep(pause)) {
    for (Member* const member : stores_->members()) {
      const Duration interval = member->options().scrub_interval;
      if (interval == Duration() || !member->is_available() || member->is_filling()) continue;
      const Journal& journal = member->replica()->journal();
      const WallTime last =
          journal.notes().has_last_scrub()
              ? WallTime(Duration(journal.notes().last_scrub().finished()))
              : std::min(opened, HybridTime{journal.applied().first_time()}.wall());
      if (world_.wall_now() >= last + interval)
        failures_.record({"scrub", member->name()}, co_await scrub_now(*member));
    }
  }
}

Task<void> PrimaryGroup::scrub_now(Member& member) {
  const RepairReport report = co_await scrub(background_, *stores_, member);
  if (report.error) co_return fail(*report.error);
  if (const Error* const fault = member.fault()) co_return fail(*fault);
  format::Notes change;
  format::Scrub& done = *change.mutable_last_scrub();
  done.set_finished(world_.wall_now().time_since_epoch().count());
  done.set_objects(report.found.total - report.found.unreadable);
  done.set_bytes(report.found.bytes_read);
  GODWIT_CO_CHECK(member.replica()->journal().note(change));
  if (report.found.unreadable == 0) co_return Result<void>();
  co_return fail(
      Error(Code::unavailable, fmt::format("{} objects were unreadable", report.found.unreadable)));
}

Task<void> PrimaryGroup::count_review_items() {
  constexpr std::size_t kMaxCount = 1000;
  const std::string all_keys;
  const RowKey first{format::REVIEW, ""};
  GODWIT_CO_TRY(auto items,
                co_await replica().catalog().scan(background_, all_keys, first, kMaxCount));
  if (!stores_->has_primary()) items.clear();  // Only one node reports them.
  set_aside_.clear();
  conflicts_ = 0;
  for (const format::Row& item : items) {
    if (is_set_aside(item)) ++set_aside_[item.diverged_at().epoch_number()];
    if (!is_set_aside(item) && !item.awaits_replay() && !item.is_leftover() && !item.is_extra())
      ++conflicts_;
  }
  co_return Result<void>();
}

/// Deletes the retained versions, the tombstones and the review items that have expired.
Task<void> PrimaryGroup::expire() {
  const WallTime now = world_.wall_now();
  const auto has_expired = [&](const format::Attributes& version) {
    return WallTime(Duration(version.destroyed())) + options_.keep_versions <= now;
  };
  // Without `keep_versions`, the versions of an earlier configuration wait for a purge.
  for (PurgeOptions page; options_.keep_versions > Duration();) {
    GODWIT_CO_TRY(const auto report,
                  co_await purge_retained(background_, replica(), page, has_expired));
    page.start_after = report.next;
    if (report.next.empty()) break;
  }
  GODWIT_CO_TRY(const std::shared_ptr<Leader> leader, co_await stores_->leader(background_));
  GODWIT_CO_CHECK(co_await drop_tombstones(
      background_, replica(), std::bind_front(&Leader::is_known_everywhere, leader.get())));
  const std::string all_keys;
  for (RowKey after{format::REVIEW, ""}; options_.review_retention > Duration();) {
    GODWIT_CO_TRY(const auto items,
                  co_await replica().catalog().scan(background_, all_keys, after, 1000));
    if (items.empty()) break;
    after = RowKey::of(items.back());
    GODWIT_CO_CHECK(co_await replica().write(background_, [&](Draft& draft) -> Result<void> {
      for (const format::Row& item : items) {
        if (!is_set_aside(item) &&
            HybridTime{item.time()}.wall() + options_.review_retention <= now)
          draft.erase(RowKey::of(item));
      }
      return {};
    }));
  }
  co_return Result<void>();
}

Task<void> PrimaryGroup::close() {
  co_await close_within(kCloseTimeout);
  co_return Result<void>();
}

asio::awaitable<void> PrimaryGroup::close_within(Duration patience) {
  stop_.cancel();
  co_await loops_.join();
  const Context limited = Context(world_).with_timeout(patience);
  const Context brief = limited.with_timeout(kLastScanTimeout);
  // A target moves a stray object aside only once it has the primary's entry.
  if (co_await scan_where_due(brief)) co_await stores_->drain(brief);
  co_await stores_->close(limited);
}

}  // namespace godwit::log
