#include "group/quorum.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/duration.h"
#include "world/trace.h"

namespace godwit::group {
namespace {

using catalog::Record;

/// Delay after which a slow request is hedged with a request to another store.
constexpr Duration kHedgeDelay = std::chrono::milliseconds(250);

/// Follows the progress of the store that a request waits for.
class ProgressPoll {
 public:
  ProgressPoll(World& world, const AckCollector::Request& request, Duration limit)
      : world_(world), request_(request), limit_(limit) {}

  /// Asks the store, and returns true if it has made no progress for the limit.
  asio::awaitable<bool> is_stalled(const Context& context) {
    if (asks_) {
      const Context bounded = context.with_timeout(limit_ / 4);
      // A node that does not respond shows no progress.
      const Result<Bytes> moved = co_await request_.progress(bounded);
      if (moved && std::exchange(moved_, *moved).value_or(*moved) != *moved) {
        moved_at_ = world_.mono_now();
        if (request_.moved_at != nullptr) *request_.moved_at = moved_at_;
      }
    }
    co_return timer_.observe(world_.mono_now() - moved_at_) >= limit_;
  }
  /// Ignores all further progress.
  void stop_asking() { asks_ = false; }

 private:
  World& world_;
  const AckCollector::Request& request_;
  Duration limit_;
  bool asks_ = request_.progress != nullptr;
  std::optional<Bytes> moved_;
  MonoTime moved_at_ = world_.mono_now();
  StallTimer timer_{world_, limit_ / 2};
};

/// One replica's response to a quorum read.
struct Reply {
  std::size_t rank = 0;  ///< index in `QuorumRead::order`
  Record record;         ///< the key's versions, and all writes that the replica has seen
  bool counts = true;    ///< false for a new replica, which may lack acknowledged writes
};

/// The state of a quorum read in progress.
struct Tally {
  const QuorumRead& read;
  std::size_t next = 0;
  std::vector<Reply> replies = {};
  std::optional<Error> error = {};
  CancelSource decided = {};  ///< cancelled once a quorum, or every replica, has responded

  [[nodiscard]] std::size_t votes() const {
    return static_cast<std::size_t>(std::ranges::count(replies, true, &Reply::counts));
  }
  [[nodiscard]] bool is_decided() const {
    return votes() >= read.quorum || replies.size() == read.order.size();
  }
};

/// Queries the next replicas in turn until a response counts toward the quorum.
asio::awaitable<void> query_next(const Context& context, Tally& tally) {
  while (tally.next < tally.read.order.size()) {
    const std::size_t rank = tally.next++;
    replica::Peer& peer = *tally.read.order[rank];
    const Context bounded = context.with_timeout(tally.read.timeout);
    auto vote = co_await peer.state_of(bounded, tally.read.key);
    if (vote) {
      const bool counts = vote->missing.empty();
      tally.replies.push_back({.rank = rank, .record = std::move(vote->record), .counts = counts});
      if (tally.is_decided()) tally.decided.cancel();
      if (counts || tally.is_decided()) co_return;
      tally.error = Error(Code::unavailable, std::move(vote->missing));
      continue;
    }
    if (tally.decided.token().cancelled()) co_return;
    peer.report_failure();
    tally.error = std::move(vote).error().with_context(peer.name());
  }
}

/// Queries one more replica every kHedgeDelay until a quorum has responded.
asio::awaitable<void> hedge(const Context& context, Tally& tally, TaskGroup& queries) {
  while (tally.next < tally.read.order.size()) {
    const auto slept = co_await context.sleep(kHedgeDelay);
    if (!slept) co_return;
    if (tally.next < tally.read.order.size()) queries.spawn(query_next(context, tally));
  }
}

}  // namespace

std::size_t write_quorum_for(const ReplicaSet& replicas, Mode mode) {
  const GroupOptions& options = replicas.options();
  if (mode == Mode::async) return 1;
  if (mode == Mode::semi_sync) return 1 + options.min_sync_replicas;
  const auto is_omitted = [&replicas](const replica::Peer* peer) {
    return peer->self().is_paused || !replicas.roster().of(peer->name()).is_counted;
  };
  const auto omitted = std::ranges::count_if(replicas.members(), &Member::is_paused) +
                       std::ranges::count_if(options.remote, is_omitted);
  return std::max<std::size_t>(1, replicas.size() - static_cast<std::size_t>(omitted));
}

bool quorums_overlap(const ReplicaSet& replicas) {
  const GroupOptions& options = replicas.options();
  return options.topology == Topology::leaderless &&
         write_quorum_for(replicas, options.mode) + options.read_quorum > replicas.size();
}

AckCollector::AckCollector(std::size_t needed, std::vector<Request> requests)
    : needed_(needed), requests_(std::move(requests)) {
  std::ranges::stable_sort(requests_, {}, &Request::seems_unreachable);
}

void AckCollector::start(const std::shared_ptr<AckCollector>& acks, TaskGroup& tasks,
                         const Context& context) {
  const auto reachable = std::ranges::count(acks->requests_, false, &Request::seems_unreachable);
  const std::size_t concurrent = std::max(static_cast<std::size_t>(reachable), acks->needed_);
  acks->in_flight_ = std::min(concurrent, acks->requests_.size());
  for (std::size_t i = acks->in_flight_; i > 0; --i) tasks.spawn(send_next(acks, context));
  if (acks->should_send_another()) tasks.spawn(hedge(acks, tasks, context));
}

/// Sends the write to one more store every kHedgeDelay until enough have acknowledged.
asio::awaitable<void> AckCollector::hedge(std::shared_ptr<AckCollector> acks, TaskGroup& tasks,
                                          Context context) {
  while (acks->should_send_another()) {
    const auto slept = co_await context.sleep(kHedgeDelay);
    if (!slept) co_return;
    if (!acks->should_send_another()) co_return;
    ++acks->in_flight_;
    tasks.spawn(send_next(acks, context));
  }
}

/// Tries the next stores in turn until one acknowledges the write.
asio::awaitable<void> AckCollector::send_next(std::shared_ptr<AckCollector> acks, Context context) {
  while (acks->should_send_another()) {
    const Request& request = acks->requests_[acks->next_++];
    StageTimer stage(context, StageKind::target, request.store);
    const auto sent = co_await acks->send(context, request);
    stage.end(sent);
    if (sent) {
      acks->acknowledged_.push_back(request.store);
      break;
    }
    if (sent.error().reason() == Reason::hole) acks->holes_.push_back(request.store);
    // A refusal decides what becomes of the write, so no other store's error may hide it.
    if (acks->last_error_ && acks->last_error_->reason() == Reason::key_rejected) continue;
    acks->last_error_ = Error(Code::unavailable, sent.error().to_string())
                            .with_context(request.store)
                            .caused_by(sent.error());
  }
  GODWIT_ASSERT(acks->in_flight_ > 0);
  --acks->in_flight_;
  if (acks->has_quorum() || acks->in_flight_ == 0) acks->finished_.notify_all();
}

Task<void> AckCollector::send(const Context& context, const Request& request) const {
  if (request.timeout == Duration::zero()) co_return co_await send_paced(context, request);
  if (!request.may_copy) {
    const Context bounded = context.with_timeout(request.timeout);
    co_return co_await send_paced(bounded, request);
  }
  CancelSource ended(context.cancel());
  const Context until_ended = context.with_cancel(ended.token());
  TaskGroup watch(context.world().executor());
  watch.spawn(cancel_if_stalled(until_ended, request, ended));
  Result<void> sent = co_await send_paced(until_ended, request);
  if (!sent && ended.token().cancelled() && context.check()) {
    sent = fail(Code::timed_out, "no data was copied for " + format_duration(request.timeout));
  }
  ended.cancel();
  co_await watch.join();
  co_return sent;
}

/// Sends the write, and repeats it while the store throttles the write but makes progress.
Task<void> AckCollector::send_paced(const Context& context, const Request& request) const {
  constexpr int kMaxSends = 60;
  constexpr Duration kMaxPause = std::chrono::milliseconds(500);
  Result<void> sent = co_await request.send(context);
  ProgressPoll poll(context.world(), request, kMaxStall);
  Duration pause = std::chrono::milliseconds(50);
  for (int sends = 1; sends < kMaxSends; ++sends, pause = std::min(2 * pause, kMaxPause)) {
    if (sent || sent.error().code() != Code::throttled || has_quorum()) break;
    if (!co_await context.sleep(pause)) break;
    if (co_await poll.is_stalled(context)) break;
    sent = co_await request.send(context);
  }
  co_return sent;
}

/// Cancels `ended` once `request` has made no progress for its timeout.
asio::awaitable<void> AckCollector::cancel_if_stalled(const Context& context,
                                                      const Request& request,
                                                      CancelSource& ended) const {
  World& world = context.world();
  const Duration interval = std::min<Duration>(request.timeout / 4, std::chrono::seconds(1));
  ProgressPoll poll(world, request, request.timeout);
  while (co_await world.sleep_until(world.mono_now() + interval, context.cancel())) {
    if (has_quorum()) poll.stop_asking();
    if (co_await poll.is_stalled(context)) break;
  }
  ended.cancel();
}

Task<void> AckCollector::wait(const Context& context) {
  return finished_.wait_until(context, [this] { return has_quorum() || in_flight_ == 0; });
}

Task<NewestVersion> find_newest(const Context& context, const QuorumRead& read) {
  const std::size_t quorum = read.quorum;
  Tally tally{.read = read};
  {
    const CancelScope until(context, tally.decided.token());
    TaskGroup queries(context.world().executor());
    for (std::size_t i = 0; i < quorum; ++i) queries.spawn(query_next(until.context(), tally));
    queries.spawn(hedge(until.context(), tally, queries));
    co_await queries.join();
  }
  GODWIT_CO_CHECK(context.check());
  if (tally.votes() < quorum && tally.replies.size() < read.order.size()) {
    std::string message =
        fmt::format("no quorum: {} of {} stores responded", tally.votes(), quorum);
    if (tally.error) message += ": " + tally.error->to_string();
    const Reason reason = tally.error ? tally.error->reason() : Reason::none;
    co_return fail(Error(Code::unavailable, std::move(message)).with(reason).with(Retry::later));
  }
  std::ranges::sort(tally.replies, {}, &Reply::rank);
  Record all;
  for (const Reply& reply : tally.replies) all = join(all, reply.record);
  NewestVersion newest{.context = std::move(all.context)};
  const catalog::Version* const version = chosen(read.policy, all.versions);
  if (version == nullptr) co_return newest;
  newest.version = *version;
  const bool is_merged = read.policy == ConflictPolicy::merge;
  const auto required = is_merged ? all.versions : std::vector{*version};
  for (const Reply& reply : tally.replies) {
    newest.responders.push_back(read.order[reply.rank]);
    const bool has_all = std::ranges::includes(reply.record.versions, required);
    if (has_all) newest.holders.push_back(read.order[reply.rank]);
  }
  co_return newest;
}

}  // namespace godwit::group
