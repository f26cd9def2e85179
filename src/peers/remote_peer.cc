#include "peers/remote_peer.h"

#include <fmt/format.h>

#include <tuple>
#include <utility>

#include "base/integer.h"
#include "world/tracer.h"

namespace godwit::peers {
namespace {

/// Delay after a failed poll.
constexpr Duration kPollRetryDelay = std::chrono::seconds(1);
/// Timeout of the `who` call, which asks a node for the ID of its process.
constexpr Duration kWhoTimeout = std::chrono::seconds(2);
/// How long a second process that claims a node's name stays reported after its last call.
constexpr Duration kDuplicateRetention = std::chrono::seconds(30);

/// Asks `node` to check `key`, and then removes the key from `pending`.
asio::awaitable<void> request_check(Context context, const http::RpcClient& node, const char* call,
                                    std::string key, std::set<std::string>& pending) {
  // A lost request is harmless: the next failed copy of the key sends another.
  std::ignore = co_await ask<void>(context, node, call, encode(KeyRequest{key}));
  pending.erase(key);
}

/// Adds the holes in the response to a push to `holes`, because the peer's next report comes later
/// than the commits that rest on them.
Task<std::vector<PushResult>> count_pushed_holes(Task<std::vector<PushResult>> response,
                                                 std::uint64_t& holes) {
  GODWIT_CO_TRY(std::vector<PushResult> results, co_await std::move(response));
  for (const PushResult& result : results) {
    if (!result.error && result.holding == replica::Holding::hole) ++holes;
  }
  co_return results;
}

/// Lets the copies of the changes in a page join the traces of their writes.
Task<catalog::FeedPage> learn_traces(Tracer* tracer, Task<catalog::FeedPage> response) {
  GODWIT_CO_TRY(catalog::FeedPage page, co_await std::move(response));
  std::vector<std::string> traceparents = std::exchange(page.traceparents, {});
  if (tracer == nullptr) co_return page;
  traceparents.resize(page.offers.size());
  for (std::size_t i = 0; i < traceparents.size(); ++i)
    tracer->remember_write(page.offers[i].key, traceparents[i]);
  co_return page;
}

}  // namespace

RemotePeer::RemotePeer(World& world, http::Transport& transport, const NodeInfo& own,
                       RemoteOptions options)
    : own_(own),
      options_(std::move(options)),
      client_(transport, options_.node, options_.calls()),
      store_(make_remote_store(client_, is_unresponsive_)),
      pushes_([this](const Context& context, const std::vector<replica::Push>& pushes) {
        return count_pushed_holes(call<std::vector<PushResult>>(context, "take", encode(pushes)),
                                  self_.holes);
      }),
      world_(world),
      changed_(world.executor()),
      tasks_(world.executor()) {}

asio::awaitable<void> RemotePeer::run(Context context) {
  while (context.check()) {
    // The long poll returns once the state differs from ours, or immediately after a failure.
    const std::string request = encode(ReportRequest{last_error_.empty() ? last_report_.tag : 0});
    const MonoTime sent = world_.mono_now();
    const std::uint64_t holes_before = self_.holes;
    Result<ReplicaReport> report =
        validate(co_await ask<ReplicaReport>(context, client_, "self", request));
    // The first poll also pays for the connection.
    if (report && last_error_.empty()) round_trip_.add(world_.mono_now() - sent - report->waited);
    last_error_ = report ? "" : report.error().to_string();
    is_unresponsive_ = !report && report.error().code() == Code::timed_out;
    if (report) {
      // The report may predate the holes that pushes have left during the poll.
      self_.holes = report->report.holes + (self_.holes - holes_before);
      record_report(*std::move(report));
    } else {
      changed_.notify_all();
      std::ignore = co_await context.sleep(kPollRetryDelay);
    }
  }
  stopped_.cancel();
  co_await tasks_.join();
}

/// Validates a poll response, and records a rejection by either side until the next valid response.
Result<ReplicaReport> RemotePeer::validate(Result<ReplicaReport> response) {
  if (!response) {
    record_refusal(response.error());
    return response;
  }
  refusal_.reset();
  process_ = response->node.process;
  const std::string difference = describe_difference(own_.settings, response->node.settings);
  if (difference.empty()) return response;
  refusal_ =
      Error(Code::invalid_argument, difference)
          .with_hint("these settings must match on all nodes of a group: correct the config");
  return fail(Error(*refusal_));
}

Task<void> RemotePeer::verify_process(const Context& context, const std::string& process) {
  is_unresponsive_ = false;
  if (process == process_) co_return Result<void>();
  // The node may have restarted since the last poll.
  const Context limited = context.with_timeout(kWhoTimeout);
  GODWIT_CO_TRY(const NodeInfo node, co_await ask<NodeInfo>(limited, client_, "who", ""));
  process_ = node.process;
  if (process == process_) co_return Result<void>();
  duplicate_seen_ = world_.mono_now();
  const std::string url = options_.node.endpoint.to_string();
  co_return fail(
      Error(Code::precondition_failed,
            fmt::format("another process serves '{}', at {}: this process may be running on a "
                        "cloned machine",
                        name(), url))
          .with_hint(
              "stop this process, or restart it with an empty data_dir, an empty store and a new "
              "name"));
}

bool RemotePeer::has_duplicate() const {
  return duplicate_seen_ && world_.mono_now() < *duplicate_seen_ + kDuplicateRetention;
}

bool RemotePeer::has_met_duplicate() const {
  return last_error_.empty() && last_report_.duplicates.contains(own_.store);
}

/// Makes a call, unless the node has different settings or rejects this process as a duplicate.
template <class T>
Task<T> RemotePeer::call(const Context& context, std::string name, std::string arguments) const {
  if (refusal_) co_return fail(Error(*refusal_));
  // A push and the polls of its progress belong to the stage `target`.
  const bool is_push = name == "take" || name == "copied";
  const StageTimer stage(is_push ? nullptr : context.trace().get(), StageKind::forward,
                         options_.name, name);
  auto response = co_await ask<T>(context, client_, std::move(name), std::move(arguments));
  if (response) co_return response;
  // Report not_applied, or the client write that made this call would count as possibly applied.
  co_return fail(std::move(response).error().with(Outcome::not_applied));
}

void RemotePeer::recheck(const std::string& key) {
  const bool is_new = !stopped_.token().cancelled() && rechecking_.insert(key).second;
  if (!is_new) return;
  tasks_.spawn(request_check(Context(world_).with_cancel(stopped_.token()), client_, "recheck", key,
                             rechecking_));
}

void RemotePeer::suspect(const std::string& key) {
  if (stopped_.token().cancelled() || !suspecting_.insert(key).second) return;
  tasks_.spawn(request_check(Context(world_).with_cancel(stopped_.token()), client_, "suspect", key,
                             suspecting_));
}

void RemotePeer::record_report(ReplicaReport report) {
  self_.id = report.id;
  self_.last = report.last;
  self_.counter = report.counter;
  self_.is_paused = report.is_paused || is_paused_by_group_;
  self_.is_complete = report.is_complete;
  self_.may_vote = report.may_vote;
  self_.stage = report.is_seed ? catalog::SyncStage::seeding : catalog::SyncStage::copying;
  if (report.has_synced) self_.stage = catalog::SyncStage::synced;
  self_.objects = report.objects;
  self_.bytes = report.bytes;
  self_.clock = report.clock;
  self_.cut = {.timeline = report.last_cut, .is_torn = report.is_torn};
  last_report_ = std::move(report);
  changed_.notify_all();
}

Task<catalog::FeedPage> RemotePeer::read_feed(const Context& context, catalog::FeedPosition after,
                                              std::size_t max_rows) {
  return learn_traces(options_.tracer, call<catalog::FeedPage>(
                                           context, "feed", encode(FeedRequest{after, max_rows})));
}

Task<catalog::FeedPage> RemotePeer::read_cut(const Context& context,
                                             const replica::CutRequest& request) {
  return learn_traces(options_.tracer, call<catalog::FeedPage>(context, "cut", encode(request)));
}

Task<replica::LastCut> RemotePeer::last_cut(const Context& context, std::uint32_t epoch) {
  return call<replica::LastCut>(context, "last_cut", encode(Counter{epoch}));
}

Task<catalog::FeedPage> RemotePeer::read_history(const Context& context, const std::string& key,
                                                 catalog::FeedPosition after) {
  if (is_unresponsive_) co_return fail(Code::unavailable, client_.url() + " is not responding");
  co_return co_await call<catalog::FeedPage>(context, "history",
                                             encode(HistoryRequest{key, after}));
}

Task<catalog::FeedEntry> RemotePeer::read_key(const Context& context, const std::string& key) {
  // Fail fast, because the caller may hold the key's lock and so block writes of the key.
  if (is_unresponsive_) co_return fail(Code::unavailable, client_.url() + " is not responding");
  auto entry = co_await call<catalog::FeedEntry>(context, "key", encode(KeyRequest{key}));
  if (entry && entry->key != key)
    co_return fail(Code::corrupted, client_.url() + " returned the state of another key");
  co_return entry;
}

Task<catalog::FeedEntry> RemotePeer::renounce(const Context& context,
                                              const catalog::FeedEntry& put) {
  if (is_unresponsive_) co_return fail(Code::unavailable, client_.url() + " is not responding");
  // The checksums of a large object would exceed kMaxArgumentsSize.
  const catalog::FeedEntry brief{.key = put.key, .own = put.own};
  co_return co_await call<catalog::FeedEntry>(context, "renounce", encode(brief));
}

Task<replica::Vote> RemotePeer::state_of(const Context& context, const std::string& key) {
  return call<replica::Vote>(context, "state", encode(KeyRequest{key}));
}

Task<Bytes> RemotePeer::copied_bytes(const Context& context) {
  GODWIT_CO_TRY(const Counter copied, co_await call<Counter>(context, "copied", ""));
  co_return copied.value;
}

Task<std::uint64_t> RemotePeer::last_of(const Context& context, catalog::ReplicaId replica) {
  const std::string request = encode(WriterRequest{replica});
  GODWIT_CO_TRY(const Counter last, co_await call<Counter>(context, "last", request));
  co_return last.value;
}

Task<void> RemotePeer::acknowledge_feed(const Context& context, catalog::ReplicaId reader,
                                        catalog::FeedPosition position) {
  const ClockReading sent{.process = parse_integer<std::uint64_t>(own_.process).value_or(0),
                          .time = world_.mono_now().time_since_epoch()};
  return call<void>(context, "read", encode(FeedAck{reader, position, sent}));
}

}  // namespace godwit::peers
