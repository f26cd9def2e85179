#include "node/calls/calls.h"

#include <algorithm>
#include <utility>

#include "node/session/objects.h"
#include "objects/encryption.h"
#include "objects/object.h"
#include "replica/format/key_kind.h"
#include "store/objects.h"
#include "world/tracer.h"

namespace godwit::node::calls {
namespace {

Context context_of(const Call& call, Duration timeout, const std::string& request_id) {
  const Context context = call.context.with_request_id(request_id);
  return timeout > Duration::zero() ? context.with_timeout(timeout) : context;
}

Duration or_default(const Call& call, Duration timeout) {
  return timeout > Duration::zero() ? timeout : call.session.call_timeout();
}

Task<objects::Object> object_of(const Call& call, CallKind kind, const std::string& key,
                                ReadOptions reads) {
  // A daemon's client has no access to the stores, whose dumps and copies contain system records.
  const replica::KeyKind& key_kind = replica::kind_of(key);
  const bool is_private = call.rules && !key_kind.is_user_data && !key_kind.is_in_history;
  GODWIT_CO_CHECK(kind == CallKind::write || is_private ? check_user_key(key)
                                                        : check_readable(key));
  if (reads.region.empty()) reads.region = call.session.region();
  const Duration timeout = or_default(call, reads.timeout);
  objects::Object object{{.group = &call.session.group(),
                          .context = context_of(call, {}, reads.request_id),
                          .timeout = timeout > Duration::zero() ? timeout : std::chrono::days(1),
                          .reads = reads},
                         key};
  if (call.rules) GODWIT_CO_CHECK(co_await call.rules(object, kind));
  co_return object;
}

/// Returns the context of `call`, with `name` as its request ID unless the caller has given one.
Context named(const Call& call, const std::string& name) {
  return call.context.request_id().empty() ? call.context.with_request_id(name) : call.context;
}

/// Traces a call, whose context belongs to the trace from then on.
struct TracedCall : TracedRequest {
  TracedCall(Call& call, const auto& options, const RequestOutcome& outcome)
      : TracedRequest(call.session.tracer(), call.context, options, outcome) {
    call.context = context();
  }
};

/// Puts `body`, or deletes the key if `body` is null.
Task<Receipt> write_key(Call& call, const std::string& key, transfer::Incoming* body,
                        const WriteOptions& options) {
  const Context context = context_of(call, options.timeout, options.request_id);
  const ReadOptions reads{.timeout = options.timeout, .request_id = options.request_id};
  GODWIT_CO_TRY(const objects::Object object,
                co_await object_of(call, CallKind::write, key, reads));
  if (body != nullptr) body->s3_etag = object.bucket.state != nullptr;
  CallUpdate applied;
  WriteParams params = write_params(options);
  params.receipt = &applied.receipt.emplace();
  auto writing =
      body != nullptr ? object.put(context, *body, params) : object.remove(context, params);
  Result<Receipt> written = objects::to_result(co_await std::move(writing));
  if (written || written.error().outcome() != Outcome::applied) co_return written;
  Result<void> emitted = co_await call.emit(call.context, std::move(applied));
  if (!emitted) co_return fail(std::move(emitted).error().with(Outcome::applied));
  co_return written;
}

/// Emits the findings and the progress of one comparison in batches.
class Reporter {
 public:
  Reporter(Call& call, Duration timeout, const std::string& request_id)
      : call_(call),
        failed_(call.context.cancel()),
        context_(
            context_of(call, or_default(call, timeout), request_id).with_cancel(failed_.token())) {}

  [[nodiscard]] const Context& context() const { return context_; }
  [[nodiscard]] FindingSink findings() { return std::bind_front(&Reporter::add, this); }
  [[nodiscard]] ProgressSink progress() {
    return [this](const WorkProgress& latest) {
      pending_.progress = latest;
      changed_.notify_all();
    };
  }

  template <class Report>
  Task<Report> run(Task<Report> comparison) {
    Result<void> emitted;
    TaskGroup emitter(context_.world().executor());
    emitter.spawn(store_result(emit_all(), emitted));
    Result<Report> report = co_await std::move(comparison);
    has_ended_ = true;
    changed_.notify_all();
    co_await emitter.join();
    // The report of a cancelled comparison states the cancellation.
    if (call_.context.check()) GODWIT_CO_CHECK(emitted);
    co_return report;
  }

 private:
  /// Maximum number of buffered findings. The comparison pauses while the buffer is full.
  static constexpr std::size_t kMaxQueued = 1000;

  Task<void> add(Finding finding) {
    const auto has_space = [this] { return pending_.findings.size() < kMaxQueued; };
    GODWIT_CO_CHECK(co_await changed_.wait_until(context_, has_space));
    pending_.findings.push_back(std::move(finding));
    changed_.notify_all();
    co_return Result<void>();
  }
  Task<void> emit_all() {
    const auto has_news = [this] { return !pending_.findings.empty() || pending_.progress; };
    Result<void> emitted;
    while (emitted && (has_news() || !has_ended_)) {
      changed_.notify_all();
      auto step = has_news() ? call_.emit(call_.context, std::exchange(pending_, {}))
                             : changed_.wait(call_.context);
      emitted = co_await std::move(step);
    }
    if (!emitted) failed_.cancel();
    co_return emitted;
  }

  Call& call_;
  CancelSource failed_;
  const Context context_;
  CallUpdate pending_;
  bool has_ended_ = false;
  ConditionVariable changed_;
};

/// Runs `function`, which is Upkeep::verify or Upkeep::repair, with the matching `options`.
template <class Function, class Options>
Task<RepairReport> compare(Call& call, Function function, std::string target, Options options) {
  Reporter reporter(call, options.timeout, options.request_id);
  options.progress = reporter.progress();
  const FindingSink findings = reporter.findings();
  co_return co_await reporter.run(
      (call.session.admin().upkeep().*function)(reporter.context(), target, options, findings));
}

}  // namespace

Greeting greet(Call& call) {
  World& world = call.session.world();
  return {.clock = {call.server.id(), world.mono_now().time_since_epoch()},
          .now = world.wall_now(),
          .settings = call.server.settings,
          .shards = call.session.hosting().shard.count};
}

Duration extend(Call& call, std::uint64_t id, Duration deadline) {
  return call.server.extend(id, MonoTime(deadline));
}

Task<CloseReport> finish(Call& call, std::optional<Duration> limit, const OwnKeys& keys) {
  const Context context = limit ? call.context.with_timeout(*limit) : call.context;
  const Callers callers{.are_running = call.server.watch_running_calls(),
                        .have_company = [] { return true; },
                        .keys = &keys};
  co_return co_await call.session.admin().shutdown().await_callers(context, callers);
}

Task<Receipt> put(Call& call, const std::string& key, std::optional<Bytes> size,
                  const WriteOptions& options) {
  if (!objects::envelope_in(options.metadata).empty()) co_return objects::ciphertext_uploaded();
  TracedCall request(call, options, {"put", key, size.value_or(0)});
  transfer::Incoming body{.body = call.upload, .size = size};
  co_return request.check(co_await write_key(call, key, &body, options));
}

Task<Receipt> remove(Call& call, const std::string& key, const WriteOptions& options) {
  TracedCall request(call, options, {"remove", key});
  co_return request.check(co_await write_key(call, key, nullptr, options));
}

Task<Head> get(Call& call, const std::string& key, const ReadOptions& options) {
  TracedCall request(call, options, {"get", key});
  const Context context = context_of(call, options.timeout, options.request_id);
  GODWIT_CO_TRY(const objects::Object object,
                request.check(co_await object_of(call, CallKind::repeatable, key, options)));
  std::optional<objects::RequestedRange> range;
  if (options.range) range = {options.range->offset, options.range->size};
  GODWIT_CO_TRY(const group::ReadResult read, request.check(co_await object.open(context, range)));
  if (!read.object.body) co_return fail(Code::invalid_argument, "the range is outside the object");
  const Bytes size = range ? std::min(read.object.info.size, range->size) : read.object.info.size;
  GODWIT_CO_CHECK(request.check(check_body_size(size, options.max_bytes)));
  request.set_bytes(size);
  // The extra byte makes one read reach the end of a small body.
  const std::size_t chunk = std::min<Bytes>(size + 1, kChunkSize);
  for (bool is_last = false; !is_last;) {
    CallUpdate update;
    StageTimer reading(context, StageKind::store, read.from, kReadBody);
    GODWIT_CO_TRY(update.data, request.check(co_await read_whole(*read.object.body, chunk, chunk)));
    reading.end();
    const StageTimer sending(context, StageKind::client);
    is_last = update.data.size() < chunk;
    if (!update.data.empty()) GODWIT_CO_CHECK(co_await call.emit(context, std::move(update)));
  }
  co_return Head{read.object.info, read.version, read.from};
}

Task<Head> head(Call& call, const std::string& key, const ReadOptions& options) {
  TracedCall request(call, options, {"head", key});
  const Context context = context_of(call, options.timeout, options.request_id);
  GODWIT_CO_TRY(const objects::Object object,
                request.check(co_await object_of(call, CallKind::repeatable, key, options)));
  GODWIT_CO_TRY(const group::ReadResult read, request.check(co_await object.head(context)));
  co_return Head{read.object.info, read.version, read.from};
}

Task<std::vector<ListEntry>> list(Call& call, const ListRange& range, const ReadOptions& options) {
  if (!call.rules) co_return co_await list_objects(call, range, kListPageSize, options);
  TracedCall request(call, options, {"list", range.prefix});
  GODWIT_CO_CHECK(request.check(check_listing(range, options)));
  GODWIT_CO_TRY(const objects::Object any,
                co_await object_of(call, CallKind::repeatable, range.prefix, options));
  const objects::PageQuery query{
      .prefix = range.prefix, .after = range.start_after, .max_entries = kListPageSize};
  GODWIT_CO_TRY(objects::ListPage page, request.check(co_await any.bucket.list(query)));
  co_return std::move(page.entries);
}

Task<void> resolve(Call& call, const std::string& id, ReviewAction action) {
  const Context context = named(call, "resolve");
  co_return co_await call.session.admin().archive().resolve(context, id, action, call.find_bucket);
}

Task<VersionList> list_versions(Session& session, const std::string& key) {
  GODWIT_CO_TRY(std::vector<ObjectVersion> found, co_await versions(session, key));
  co_return VersionList{std::move(found)};
}

Task<RestoreReport> restore(Call& call, const RestoreOptions& options) {
  const Context context = named(call, "restore");
  co_return co_await call.session.admin().archive().restore(context, options, call.find_bucket);
}

Task<RestoreReport> undelete(Call& call, const RestoreOptions& options) {
  const Context context = named(call, "undelete");
  co_return co_await call.session.admin().archive().undelete(context, options, call.find_bucket);
}

Task<DeletedPage> list_deleted(Call& call, const DeletedQuery& query) {
  const Context context = call.session.context({}, std::string(call.context.request_id()));
  co_return co_await call.session.admin().archive().list_deleted(context, query);
}

Task<RepairReport> verify(Call& call, const std::string& target, VerifyOptions options) {
  return compare(call, &Upkeep::verify, target, std::move(options));
}

Task<RepairReport> repair(Call& call, const std::string& target, RepairOptions options) {
  return compare(call, &Upkeep::repair, target, std::move(options));
}

Task<SyncAllReport> sync(Call& call, const std::string& target, Duration timeout) {
  Reporter reporter(call, timeout, "sync");
  const ProgressSink progress = reporter.progress();
  co_return co_await reporter.run(
      call.session.admin().upkeep().sync(reporter.context(), target, progress));
}

Task<JobTicket> begin_job(Call& call, JobTicket ticket) {
  if (std::exchange(ticket.server, call.server.id()) == call.server.id()) co_return ticket;
  GODWIT_CO_TRY(ticket.number, co_await replicate(call, ticket.key, ticket.priority));
  co_return ticket;
}

Task<JobStatus> job_status(Call& call, const JobTicket& ticket) {
  GODWIT_CO_TRY(const JobTicket own, co_await begin_job(call, ticket));
  co_return call.session.admin().upkeep().job_status(own.number);
}

Task<JobStatus> await_job(Call& call, const JobTicket& ticket, Duration timeout) {
  const Context context = context_of(call, or_default(call, timeout), {});
  GODWIT_CO_TRY(const JobTicket own, co_await begin_job(call, ticket));
  co_return co_await call.session.admin().upkeep().await_job(context, own.number);
}

GroupStatus status(Session& session) { return session.status(); }

GroupStatus node_status(Session& session) { return session.status(); }

ReplicationMetrics metrics(Session& session) { return session.metrics(); }

EventLogs events(Call& call, const EventQuery& query) {
  std::vector<Event> all = call.saved_events ? call.saved_events() : std::vector<Event>();
  const std::uint64_t last_saved = all.empty() ? 0 : all.back().number;
  for (Event& event : new_events(call, query.after)) {
    const bool is_write = event.type == EventType::write_replicated;
    if (is_write ? !query.omits_writes : event.number > last_saved) all.push_back(std::move(event));
  }
  std::erase_if(all, [&query](const Event& event) { return event.number <= query.after; });
  return {.logs = {{.events = std::move(all)}}};
}

std::vector<Event> new_events(Session& session, std::uint64_t after) {
  return session.group().events().recent(after);
}

}  // namespace godwit::node::calls
