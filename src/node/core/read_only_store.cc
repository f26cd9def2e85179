#include "node/interface/read_only_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/core/read_sources.h"
#include "node/session/objects.h"
#include "replica/decide/attributes.h"
#include "store/errors.h"
#include "store/objects.h"
#include "transfer/attributes.h"
#include "world/tracer.h"

namespace godwit::node {
namespace {

/// Returns the first user objects among `keys`, or none if there are none.
Task<std::vector<ListEntry>> first_page_at(const Context& context, ReadSources& sources,
                                           ReadSource& source, ListOptions keys) {
  GODWIT_CO_TRY(auto page, co_await list_page(context, *source.log, *source.store, keys));
  GODWIT_CO_CHECK(sources.check_complete(source));
  co_return page;
}

/// Awaits `read`, and reports its failure if the whole store may be at fault.
template <class T>
Task<T> with_failure_report(World& world, ReadSources& sources, ReadSource& source, Task<T> read) {
  const MonoTime start = world.mono_now();
  Result<T> result = co_await std::move(read);
  if (result) co_return result;
  const Error& error = result.error();
  if (error.code() == Code::cancelled && world.mono_now() - start >= kUnresponsive) {
    sources.report_failure(source, Error(Code::timed_out, "the store responds too slowly"));
  } else if (error.retry() == Retry::later && !error.where().store.empty()) {
    sources.report_failure(source, error);
  }
  co_return result;
}

/// Fails if only the gateway can decrypt the object.
Result<void> check_not_encrypted(const ReadSource& source, const ObjectInfo& info) {
  if (!info.metadata.user.contains(transfer::kEnvelopeMetadata)) return {};
  return fail(Error(Code::unsupported, "the object has server-side encryption")
                  .at(location_of(*source.store, "get", info.key))
                  .with_hint("read it through the S3 endpoint"));
}

std::unexpected<Error> lacks_version(const ReadSource& source) {
  return fail(Code::unavailable, fmt::format("'{}' lacks the version `at_least`", source.name));
}

/// A body with the scope that cancels its reads.
struct StoppableBody final : Body {
  StoppableBody(const Context& context, const std::stop_token& stop) : scope(context, stop) {}
  Task<std::size_t> read(MutableByteSpan into) override { return inner->read(into); }

  StopScope scope;
  std::unique_ptr<Body> inner;
};

}  // namespace

struct ReadOnlyStore::Request {
  const std::string& key;
  const ReadOptions& options;
  std::optional<GetOptions> get = {};  ///< absent for a HEAD
  ReadSource* lacking = nullptr;       ///< the last store that has not found the key
};

struct ReadOnlyStore::Found {
  Head head;
  std::unique_ptr<Body> body;
};

ReadOnlyStore::ReadOnlyStore(Engine& engine, GroupConfig config, LogSink& log)
    : engine_(engine), config_(std::move(config)), log_(log) {}

ReadOnlyStore::~ReadOnlyStore() = default;

Task<void> ReadOnlyStore::open() {
  http::ClientOptions options;
  options.tls.ca_file = config_.ca_file;
  client_ = http::make_client(world(), options);
  sources_ = std::make_unique<ReadSources>(world(), config_, log_);
  Result<void> opened = open_stores();
  if (opened) opened = co_await sources_->start(context_of({}, Duration::zero()));
  if (!opened) GODWIT_CO_CHECK(co_await release());
  co_return opened;
}

Result<void> ReadOnlyStore::open_stores() {
  GODWIT_TRY(const Plan plan, make_plan(config_));
  opener_.emplace(
      world(), *client_, databases_, "",
      std::make_shared<Tracer>(
          world(), log_, listener_for(config_.observer, config_.slow_request, log_), config_.name),
      OnOverload::wait);
  for (const Member& member : plan.members) {
    GODWIT_TRY(auto store, opener_->open(member));
    sources_->add(member.name, std::move(store));
  }
  return {};
}

Task<CloseReport> ReadOnlyStore::close() {
  GODWIT_ASSERT(engine_.is_refusing());
  cancel_.cancel();
  GODWIT_CO_CHECK(co_await engine_.wait_until_idle(Context(world())));
  GODWIT_CO_CHECK(co_await release());
  co_return CloseReport{.drained = true};
}

Task<void> ReadOnlyStore::release() {
  cancel_.cancel();
  released_.cancel();
  const Result<void> stores = co_await sources_->close();
  sources_.reset();
  opener_.reset();
  const Result<void> connections = co_await client_->close();
  client_.reset();
  co_return stores ? connections : stores;
}

Context ReadOnlyStore::context_of(const ReadOptions& options, Duration default_timeout) const {
  const Context context = Context(world())
                              .with_cancel(cancel_.token())
                              .with_retry_budget(budget_)
                              .with_request_id(options.request_id);
  const Duration timeout = options.timeout > Duration::zero() ? options.timeout : default_timeout;
  return timeout > Duration::zero() ? context.with_timeout(timeout) : context;
}

/// Calls `read` for the stores of `order`, moving on whenever a store fails or is slow.
template <class T, class Read>
Task<T> ReadOnlyStore::read_first(const Context& context, const Order& order,
                                  const ReadOptions& options, Read read) {
  const auto reported = [&](const Context& own, ReadSource& source) {
    return with_failure_report(world(), *sources_, source, read(own, source));
  };
  HedgedRead<T, decltype(reported), ReadSource> hedged(context, order, reported);
  const ReadPreference preference = options.preference.value_or(config_.read_preference);
  co_return co_await hedged.run(hedge_delay(preference, order), sources_->hedges());
}

Task<ReadOnlyStore::Found> ReadOnlyStore::find(const Context& context, const Order& order,
                                               Request& request) {
  GODWIT_CO_CHECK(check_user_key(request.key));
  const MonoTime start = world().mono_now();
  const auto read = [&](const Context& own, ReadSource& at) {
    return find_in_logs(own, Order(1, &at), 1, request);
  };
  const MeshReader* const mesh = sources_->mesh();
  const bool needs_quorum = mesh != nullptr && mesh->quorum() > 1 && request.options.from.empty();
  auto first = needs_quorum ? find_in_logs(context, order, mesh->quorum(), request)
                            : read_first<Found>(context, order, request.options, read);
  Result<Found> found = co_await std::move(first);
  const auto primary = std::ranges::find_if(order, [this](const ReadSource* source) {
    return sources_->is_primary(*source) && source->health;
  });
  const bool is_absent = !found && found.error().code() == Code::not_found;
  if (is_absent && primary != order.end() && *primary != request.lacking) {
    // The target may lag or have a hole, so its answer counts only if the primary gives none.
    const Order again{*primary, request.lacking};
    const ReadOptions patient{.preference = ReadPreference::primary};
    found = co_await read_first<Found>(context, again, patient, read);
  }
  if (found) read_time_.add(world().mono_now() - start);
  co_return found;
}

/// Asks `quorum` of `stores`. Only a leaderless group has a quorum above 1.
Task<ReadOnlyStore::Found> ReadOnlyStore::find_in_logs(const Context& context, Order stores,
                                                       std::size_t quorum, Request& request) {
  ReadSource& source = *stores.front();
  std::vector<log::ReadOnlyReplica*> logs;
  for (const ReadSource* const each : stores) logs.push_back(each->log.get());
  const MeshReader* const mesh = sources_->mesh();
  if (request.options.at_least && quorum == 1)
    GODWIT_CO_CHECK(co_await source.log->catch_up(context));
  auto reading = mesh != nullptr && mesh->needs_versions()
                     ? mesh->read(context, logs, quorum, request.key, request.get)
                     : source.log->read(context, request.key, request.get);
  Result<log::Replica::Object> got = co_await std::move(reading);
  if (!got && got.error().code() == Code::not_found) {
    if (request.options.at_least) co_return lacks_version(source);
    if (quorum == 1) GODWIT_CO_CHECK(sources_->check_complete(source));
    request.lacking = &source;
  }
  GODWIT_CO_TRY(log::Replica::Object object, std::move(got));
  ObjectInfo& info = object.content.info;
  GODWIT_CO_CHECK(check_not_encrypted(source, info));
  if (!object.row.has_body()) object.row.set_time(HybridTime::at(info.modified).value);
  Version version = log::version_of(object.row, sources_->primary_region());
  // The writer may have another name for the region.
  if (request.options.at_least && version.time < request.options.at_least->time)
    co_return lacks_version(source);
  co_return Found{{std::move(info), std::move(version), source.name},
                  std::move(object.content.body)};
}

Task<Object> ReadOnlyStore::get(std::string key, ReadOptions options, std::stop_token stop) {
  const StopScope scope(context_of(options, config_.call_timeout), stop);
  TracedRequest traced(*opener_->tracer(), scope.context(), options, {"get", key});
  const Context& context = traced.context();
  GODWIT_CO_TRY(Order order, sources_->order(options));
  Request request{key, options, GetOptions{.range = options.range}};
  while (true) {
    GODWIT_CO_TRY(Found found, traced.check(co_await find(context, order, request)));
    GODWIT_CO_TRY(const ByteRange range,
                  traced.check(resolve_range(*request.get, found.head.info.size)));
    traced.set_bytes(range.size);
    auto body = co_await read_whole(*found.body, range.size, options.max_bytes);
    if (body) co_return Object{.body = *std::move(body), .head = std::move(found.head)};
    std::erase_if(order, [&](const ReadSource* each) { return each->name == found.head.from; });
    if (order.empty() || range.size > options.max_bytes || !context.check())
      co_return fail(traced.check(std::move(body)).error());
    log_.write(LogLevel::warning, "cannot read a copy, so trying another store",
               {{"at", found.head.from}, {"error", body.error().to_string()}});
  }
}

Task<Head> ReadOnlyStore::head(std::string key, ReadOptions options, std::stop_token stop) {
  const StopScope scope(context_of(options, config_.call_timeout), stop);
  TracedRequest traced(*opener_->tracer(), scope.context(), options, {"head", key});
  GODWIT_CO_TRY(const Order order, sources_->order(options));
  Request request{key, options};
  GODWIT_CO_TRY(Found found, traced.check(co_await find(traced.context(), order, request)));
  co_return std::move(found.head);
}

Task<Head> ReadOnlyStore::open_body(const std::string& key, const ReadOptions& options,
                                    Handle<Body>& body, std::stop_token stop) {
  auto stream = std::make_unique<StoppableBody>(context_of(options, Duration::zero()), stop);
  TracedRequest traced(*opener_->tracer(), stream->scope.context(), options, {"get", key});
  GODWIT_CO_TRY(const Order order, sources_->order(options));
  Request request{key, options, GetOptions{.range = options.range}};
  GODWIT_CO_TRY(Found found, traced.check(co_await find(traced.context(), order, request)));
  stream->inner = std::move(found.body);
  body = Handle<Body>(*this, std::move(stream));
  co_return std::move(found.head);
}

Task<std::vector<ListEntry>> ReadOnlyStore::first_page(const Order& order, const ListOptions& keys,
                                                       const ReadOptions& options,
                                                       std::stop_token stop) {
  const StopScope scope(context_of(options, config_.call_timeout), stop);
  TracedRequest traced(*opener_->tracer(), scope.context(), options, {"list", keys.prefix});
  const auto read = [&](const Context& own, ReadSource& source) {
    return first_page_at(own, *sources_, source, keys);
  };
  co_return traced.check(
      co_await read_first<std::vector<ListEntry>>(traced.context(), order, options, read));
}

Result<ReadOnlyStore::Order> ReadOnlyStore::order(const ReadOptions& options) {
  return sources_->order(options);
}

Task<GroupStatus> ReadOnlyStore::status() const { co_return sources_->status(); }

Task<ReplicationMetrics> ReadOnlyStore::metrics() const {
  co_return ReplicationMetrics{.hedged_reads = sources_->hedges().started,
                               .hedges_won = sources_->hedges().won,
                               .read_time = read_time_,
                               .store_calls = opener_->store_calls()};
}

}  // namespace godwit::node
