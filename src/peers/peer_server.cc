#include "peers/peer_server.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "http/calls.h"
#include "peers/primary_calls.h"
#include "world/tracer.h"

namespace godwit::peers {
namespace {

/// Maximum duration of a `self` call, the long poll with which a peer watches a replica's state.
constexpr Duration kLongPollTimeout = std::chrono::seconds(15);
/// How often a long poll checks for changes outside the catalog, such as the store's health.
constexpr Duration kPollInterval = std::chrono::milliseconds(250);
/// Minimum duration of a long poll while writes are pushed between nodes. Each report makes its
/// receiver read the change feed, which then holds little that was not pushed.
constexpr Duration kPollPaceWithPushes = std::chrono::milliseconds(100);

Task<void> serve_get(const Context& context, http::Exchange& exchange,
                     const replica::RecentBodies& bodies, const std::string& arguments) {
  GODWIT_CO_TRY(const auto request, decode<GetRequest>(arguments));
  const auto& [key, options, write] = request;
  GODWIT_CO_TRY(GetResult object, co_await bodies.get(context, key, write, options));
  const std::string head =
      encode(RemoteObjectInfo{object.info, bodies.store().capabilities().etag_is_md5});
  co_return co_await send_object(exchange, head, object, options);
}

/// Returns one page of the store's own listing, without consulting the catalog.
Task<std::vector<ListEntry>> list_page(const Context& context, replica::Replica& replica,
                                       const std::string& arguments) {
  GODWIT_CO_TRY(const ListOptions range, decode<ListOptions>(arguments));
  if (replica.readiness().lacks_objects) {
    co_return fail(Code::unavailable, replica.name() + " is still in initial sync");
  }
  const std::unique_ptr<Listing> listing = replica.store().list(range);
  co_return co_await listing->next(context);
}

/// Serves the calls whose request is a KeyRequest.
Task<std::string> serve_key_call(const Context& context, replica::Replica& replica,
                                 const std::string& call, const KeyRequest& request) {
  const auto& [key, write] = request;
  if (call == "key") co_return encoded(co_await replica.read_key(context, key));
  if (call == "state") co_return encoded(co_await replica.state_of(context, key));
  if (call == "head") {
    GODWIT_CO_TRY(const ObjectInfo info,
                  co_await replica.applier().recent_bodies().head(context, key, write));
    co_return encode(RemoteObjectInfo{info, replica.store().capabilities().etag_is_md5});
  }
  if (call == "recheck") replica.recheck(key);
  if (call == "suspect") replica.suspect(key);
  co_return "";
}

/// Adds the traceparents of the sampled writes to a page of the change feed.
Result<catalog::FeedPage> with_traces(Tracer* tracer, Result<catalog::FeedPage> page) {
  if (tracer == nullptr || !page) return page;
  for (std::size_t i = 0; i < page->offers.size(); ++i) {
    std::string traceparent = tracer->traceparent_of_write(page->offers[i].key);
    if (traceparent.empty()) continue;
    page->traceparents.resize(page->offers.size());
    page->traceparents[i] = std::move(traceparent);
  }
  return page;
}

/// Returns a tag other than 0. Only the process that computed a tag compares it.
std::uint64_t tag_of(const ReplicaReport& report) {
  return std::hash<std::string>()(encode(report)) | 1U;
}

}  // namespace

Result<http::ServerOptions> port_options_of(const NodeLink& link, LogSink& log) {
  // Each other node may have hundreds of copies, acks and forwarded calls in flight.
  constexpr std::size_t kMaxConnections = 4096;
  GODWIT_TRY(const http::Url url, http::parse_url("http://" + link.listen));
  return http::ServerOptions{.address = url.endpoint.host,
                             .port = url.endpoint.port,
                             .max_head = 2 * kMaxArgumentsSize,
                             .max_connections = kMaxConnections,
                             // A node that relays a download to a slow client reads in rare bursts.
                             .send_timeout = std::chrono::minutes(10),
                             .certificate_file = link.certificate_file,
                             .key_file = link.key_file,
                             .client_ca_file = link.client_ca_file,
                             .log = &log,
                             .name = "nodes"};
}

PeerServer::PeerServer(World& world, PeerServerOptions options, const Served& served)
    : world_(world), options_(std::move(options)), served_(served) {}

Result<std::unique_ptr<PeerServer>> PeerServer::start(World& world, PeerServerOptions options,
                                                      const Served& served) {
  auto server = std::make_unique<PeerServer>(world, std::move(options), served);
  auto handler = [self = server.get()](http::Exchange& exchange) { return self->answer(exchange); };
  GODWIT_TRY(server->server_,
             server->options_.listen(world, server->options_.http, std::move(handler)));
  return server;
}

asio::awaitable<void> PeerServer::drain(const Context& context) {
  std::ignore =
      co_await forwarded_call_ended_.wait_until(context, [this] { return forwarded_ == 0; });
}

asio::awaitable<void> PeerServer::stop() { return server_->stop(std::chrono::seconds(1)); }

Result<void> PeerServer::renew(const http::TlsOptions& own, std::string token) {
  if (!own.certificate_file.empty()) GODWIT_CHECK(server_->renew_certificate(own));
  options_.token = std::move(token);
  return {};
}

asio::awaitable<void> PeerServer::answer(http::Exchange& exchange) {
  const http::RequestHead& head = exchange.head();
  const http::Login login = http::check_token(head, options_.token);
  if (!co_await exchange.log_in(login)) co_return co_await http::refuse_call(exchange, 503);
  if (login.result != http::Login::Result::accepted) {
    co_return co_await http::refuse_call(exchange, 401);
  }
  const std::string own = fmt::format("{}/{}/", options_.path, served_.stores.options().group);
  const std::size_t end = head.target.find('/', std::min(own.size(), head.target.size()));
  const bool is_call = head.target.starts_with(own) && end != std::string::npos;
  const std::string store = is_call ? head.target.substr(own.size(), end - own.size()) : "";
  const auto member = served_.stores.replicas().find(store);
  if (!member) co_return co_await http::refuse_call(exchange, 404);
  const auto supported =
      check_protocols(head.headers.find(http::kProtocolHeader).value_or(""), kProtocols);
  if (!supported) co_return co_await http::refuse_call(exchange, supported.error());
  const Context context = Context(world_).with_cancel(exchange.stopping());
  const std::string call = head.target.substr(end + 1);
  Task<void> verification = verify_caller(context, head, call);
  if (call == "primary/heartbeat" && served_.with_primary != nullptr)
    co_return co_await serve_heartbeat(context, exchange, *served_.with_primary,
                                       std::move(verification));
  const auto verified = co_await std::move(verification);
  if (!verified) co_return co_await http::refuse_call(exchange, verified.error());
  if (call.starts_with(kAdminCalls))
    co_return co_await serve_admin_call(world_, exchange, call, options_.known, admin_);
  constexpr std::string_view kPrimaryPrefix = "primary/";
  if (call.starts_with(kPrimaryPrefix) && served_.with_primary != nullptr) {
    const std::string name = call.substr(kPrimaryPrefix.size());
    // Each node always has a long poll for records waiting here, which must not delay `drain`.
    const bool is_awaited = name != "records";
    if (is_awaited) ++forwarded_;
    co_await serve_primary_call(context, exchange, *served_.with_primary, name, options_.tracer);
    if (is_awaited) --forwarded_;
    forwarded_call_ended_.notify_all();
    co_return;
  }
  replica::Replica& replica = *(*member)->replica;
  const Bytes max_size = call == "take" ? kMaxPushesSize : kMaxArgumentsSize;
  const auto arguments = co_await exchange.read_body(max_size);
  if (!arguments) co_return co_await http::refuse_call(exchange, 400);
  if (call != "get") {
    auto response = execute(context, replica, call, *arguments);
    co_return co_await http::serve_call(world_, exchange, std::move(response));
  }
  const auto sent =
      co_await serve_get(context, exchange, replica.applier().recent_bodies(), *arguments);
  if (!sent && !exchange.has_responded()) co_await http::refuse_call(exchange, sent.error());
}

/// Checks that the caller is the process at its node's configured URL, and not a clone. If the
/// check is inconclusive, the status poll (`self`) is allowed, but replication calls fail.
Task<void> PeerServer::verify_caller(const Context& context, const http::RequestHead& head,
                                     const std::string& call) const {
  const bool affects_correctness = call == "take" || call == "read" || call == "primary/heartbeat";
  if (!affects_correctness && call != "self" && call != "admin/request") co_return Result<void>();
  const std::string from(head.headers.find(http::kFromHeader).value_or(""));
  const std::size_t space = from.find(' ');
  const auto& others = options_.known.others;
  if (space == std::string::npos) co_return Result<void>();
  const std::string process = from.substr(space + 1);
  auto caller = std::ranges::find(others, from.substr(0, space), &RemotePeer::name);
  // The store that names a node may join or leave the group, while the node's other stores stay.
  const auto process_of = [](const RemotePeer* peer) { return peer->node().process; };
  if (caller == others.end() && !process.empty())
    caller = std::ranges::find(others, process, process_of);
  if (caller == others.end()) {
    // A node that the config omits could promote itself, or accept writes that nobody copies.
    co_return fail(
        Error(Code::invalid_argument,
              fmt::format("the remote node's config does not list '{}'", from.substr(0, space)))
            .with_hint("add the store to the config on all nodes, and reload them"));
  }
  // Reject a node whose settings differ, except for its status poll, which reports the mismatch.
  const auto& refusal = (*caller)->refusal();
  if (affects_correctness && refusal && refusal->code() == Code::invalid_argument) {
    co_return fail(Code::unavailable, "the nodes have different settings");
  }
  auto verified = co_await (*caller)->verify_process(context, process);
  const bool is_duplicate = !verified && verified.error().code() == Code::precondition_failed;
  if (is_duplicate || affects_correctness) co_return verified;
  co_return Result<void>();
}

ReplicaReport PeerServer::current_report(const replica::Replica& replica) const {
  const catalog::ReplicaState& self = replica.self();
  ReplicaReport report{.id = self.id,
                       .last = self.last,
                       .is_paused = self.is_paused,
                       .is_complete = self.is_complete,
                       .may_vote = self.may_vote,
                       .has_synced = replica.has_synced(),
                       .is_seed = self.stage == catalog::SyncStage::seeding,
                       .objects = self.objects,
                       .bytes = self.bytes,
                       .uncommitted_writes = replica.uncommitted_writes(),
                       .clock = self.clock,
                       .node = options_.known.own,
                       .report = served_.stores.report_of(replica.name()),
                       .is_torn = self.cut.is_torn,
                       .counter = replica.is_target() ? self.counter : 0};
  if (const auto& cut = self.cut.timeline) report.last_cut = {.end = cut->end, .epoch = cut->epoch};
  for (const RemotePeer* const peer : options_.known.others) {
    if (peer->has_duplicate()) report.duplicates.insert(peer->name());
  }
  return report;
}

Task<std::string> PeerServer::execute(const Context& context, replica::Replica& replica,
                                      const std::string& call, const std::string& arguments) {
  if (call == "who") co_return encode(options_.known.own);
  if (call == "self") co_return encoded(co_await wait_for_change(context, replica, arguments));
  if (call == "list") co_return encoded(co_await list_page(context, replica, arguments));
  if (call == "gets")
    co_return encoded(
        co_await read_small_objects(context, replica.applier().recent_bodies(), arguments));
  if (call == "feed") {
    GODWIT_CO_TRY(const auto request, decode<FeedRequest>(arguments));
    const std::size_t max_rows = std::clamp<std::uint64_t>(request.max_rows, 1, kMaxRows);
    co_return encoded(
        with_traces(options_.tracer, co_await replica.read_feed(context, request.after, max_rows)));
  }
  if (call == "cut") {
    GODWIT_CO_TRY(auto request, decode<replica::CutRequest>(arguments));
    request.max_rows = std::clamp<std::uint64_t>(request.max_rows, 1, kMaxRows);
    co_return encoded(with_traces(options_.tracer, co_await replica.read_cut(context, request)));
  }
  if (call == "last_cut") {
    GODWIT_CO_TRY(const auto epoch, decode<Counter>(arguments));
    co_return encoded(co_await replica.last_cut(context, static_cast<std::uint32_t>(epoch.value)));
  }
  if (call == "history") {
    GODWIT_CO_TRY(const auto request, decode<HistoryRequest>(arguments));
    co_return encoded(co_await replica.read_history(context, request.key, request.after));
  }
  if (call == "renounce") {
    GODWIT_CO_TRY(const auto put, decode<catalog::FeedEntry>(arguments));
    co_return encoded(co_await replica.renounce(context, put));
  }
  if (call == "read") {
    GODWIT_CO_TRY(const auto ack, decode<FeedAck>(arguments));
    co_return encoded(co_await record_position(context, replica, ack));
  }
  if (call == "take") co_return encoded(co_await apply_pushes(context, replica.name(), arguments));
  if (call == "copied") {
    GODWIT_CO_TRY(const auto* const member, served_.stores.replicas().find(replica.name()));
    co_return encode(Counter{member->progress->moved()});
  }
  if (call == "last") {
    GODWIT_CO_TRY(const auto writer, decode<WriterRequest>(arguments));
    co_return encode(Counter{replica.self().seen_in_records.of(writer.replica)});
  }
  if (call == "key" || call == "state" || call == "head" || call == "recheck" ||
      call == "suspect") {
    GODWIT_CO_TRY(const auto request, decode<KeyRequest>(arguments));
    co_return co_await serve_key_call(context, replica, call, request);
  }
  co_return needs_upgrade(fmt::format("the node does not know the call '{}'", call));
}

/// Records a reader's position in the change feed of `replica`, unless a later report has arrived.
/// The network can deliver a request long after its sender has given up. The positions themselves
/// do not order the reports, because a reader goes back if either catalog is restored or renewed.
Task<void> PeerServer::record_position(const Context& context, replica::Replica& replica,
                                       FeedAck report) {
  ClockReading& newest = newest_reports_[{replica.name(), report.reader}];
  if (report.sent.process == newest.process && report.sent.time < newest.time)
    co_return Result<void>();
  newest = report.sent;
  co_return co_await replica.acknowledge_feed(context, report.reader, report.position);
}

/// Applies a batch of pushes concurrently, so that they share the catalog's commits.
Task<std::vector<PushResult>> PeerServer::apply_pushes(const Context& context,
                                                       const std::string& store,
                                                       const std::string& arguments) const {
  GODWIT_CO_TRY(const auto pushes, decode<std::vector<replica::Push>>(arguments));
  std::vector<Result<replica::Holding>> applied(pushes.size());
  TaskGroup tasks(world_.executor());
  for (std::size_t i = 0; i < pushes.size(); ++i) {
    tasks.spawn(store_result(apply_push(context, store, pushes[i]), applied[i]));
  }
  co_await tasks.join();
  std::vector<PushResult> results;
  for (const Result<replica::Holding>& holding : applied) {
    results.push_back(holding ? PushResult{.holding = *holding} : PushResult{holding.error()});
  }
  co_return results;
}

/// Applies a write that another node pushes to the local `store`, and returns what the store holds.
Task<replica::Holding> PeerServer::apply_push(const Context& context, const std::string& store,
                                              const replica::Push& push) const {
  TracedRequest request(options_.tracer, context,
                        {push.request_id, push.traceparent, RequestOrigin::Sender::node},
                        {"replicate", push.entry.key});
  GODWIT_CO_TRY(const auto holding, request.check(co_await served_.stores.apply_pushed(
                                        request.context(), store, push)));
  if (served_.with_primary == nullptr) co_return holding;
  // Check for a failover only after applying. The write is then acknowledged only if this node had
  // it before learning of the failover, and the new primary fetches all such writes.
  GODWIT_CO_CHECK(served_.with_primary->role().check_writer(push.epoch));
  co_return holding;
}

/// Long poll: waits until the replica's report differs from the caller's, or the poll times out.
Task<ReplicaReport> PeerServer::wait_for_change(const Context& context, replica::Replica& replica,
                                                const std::string& arguments) const {
  GODWIT_CO_TRY(const auto request, decode<ReportRequest>(arguments));
  const MonoTime begun = world_.mono_now();
  if (replica.has_push_traffic(begun)) GODWIT_CO_CHECK(co_await context.sleep(kPollPaceWithPushes));
  ReplicaReport report = current_report(replica);
  std::uint64_t tag = tag_of(report);
  if (tag == request.tag) {
    while (current_report(replica) == report && context.check() &&
           world_.mono_now() < begun + kLongPollTimeout) {
      std::ignore = co_await replica.wait_for_commit(context, kPollInterval);
    }
    report = current_report(replica);
    tag = tag_of(report);
  }
  report.tag = tag;
  report.waited = world_.mono_now() - begun;
  co_return report;
}

}  // namespace godwit::peers
