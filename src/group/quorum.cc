#include "group/quorum.h"

#include <algorithm>
#include <utility>

namespace godwit::group {
namespace {

using catalog::Record;

/// Delay after which a slow request is hedged with a request to another store.
constexpr Duration kHedge = std::chrono::milliseconds(250);

/// One replica's response to a quorum read.
struct Reply {
  std::size_t rank = 0;  ///< index in `Question::order`
  Record record;         ///< with a complete context
  bool counts = true;    ///< false for a new replica, which counts only if all respond
};

/// The state of a quorum read in progress.
struct Poll {
  const Question& asked;
  std::size_t next = 0;
  std::vector<Reply> replies = {};
  std::optional<Error> error = {};
  CancelSource enough = {};  ///< cancelled when the read is decided

  [[nodiscard]] std::size_t votes() const {
    return static_cast<std::size_t>(std::ranges::count(replies, true, &Reply::counts));
  }
  [[nodiscard]] bool is_decided() const {
    return votes() >= asked.quorum || replies.size() == asked.order.size();
  }
};

/// Queries the next replicas in turn until one returns a vote that counts.
asio::awaitable<void> ask_next(const Context& context, Poll& poll) {
  while (poll.next < poll.asked.order.size()) {
    const std::size_t rank = poll.next++;
    replica::Peer& peer = *poll.asked.order[rank];
    const Context patient = context.with_timeout(poll.asked.patience);
    auto vote = co_await peer.state_of(patient, poll.asked.key);
    if (vote) {
      const bool counts = vote->missing.empty();
      poll.replies.push_back({.rank = rank, .record = std::move(vote->record), .counts = counts});
      if (poll.is_decided()) poll.enough.cancel();
      if (counts || poll.is_decided()) co_return;
      poll.error = Error(Code::unavailable, std::move(vote->missing));
      continue;
    }
    if (poll.enough.token().cancelled()) co_return;
    peer.note_failure();
    poll.error = std::move(vote).error().with_context(peer.name());
  }
}

/// Queries one more replica every kHedge until the read is decided.
asio::awaitable<void> hedge(const Context& context, Poll& poll, TaskGroup& asked) {
  while (poll.next < poll.asked.order.size()) {
    const auto slept = co_await context.sleep(kHedge);
    if (!slept) co_return;
    if (poll.next < poll.asked.order.size()) asked.spawn(ask_next(context, poll));
  }
}

}  // namespace

Acks::Acks(std::size_t wanted, std::vector<Ask> others)
    : wanted_(wanted), order_(std::move(others)) {
  std::ranges::stable_sort(order_, {}, &Ask::seems_unreachable);
}

void Acks::ask(const std::shared_ptr<Acks>& acks, TaskGroup& tasks, const Context& context) {
  const auto answer = std::ranges::count(acks->order_, false, &Ask::seems_unreachable);
  const std::size_t at_once = std::max(static_cast<std::size_t>(answer), acks->wanted_);
  acks->asking_ = std::min(at_once, acks->order_.size());
  for (std::size_t i = acks->asking_; i > 0; --i) tasks.spawn(ask_next(acks, context));
  if (acks->wants_another()) tasks.spawn(hedge(acks, tasks, context));
}

/// Sends the write to one more store every kHedge until enough have acknowledged.
asio::awaitable<void> Acks::hedge(std::shared_ptr<Acks> acks, TaskGroup& tasks, Context context) {
  while (acks->wants_another()) {
    const auto slept = co_await context.sleep(kHedge);
    if (!slept) co_return;
    if (!acks->wants_another()) co_return;
    ++acks->asking_;
    tasks.spawn(ask_next(acks, context));
  }
}

/// Tries the next stores in turn until one acknowledges the write.
asio::awaitable<void> Acks::ask_next(std::shared_ptr<Acks> acks, Context context) {
  while (acks->wants_another()) {
    const Ask& asked = acks->order_[acks->next_++];
    const Context patient =
        asked.timeout > Duration() ? context.with_timeout(asked.timeout) : context;
    const auto brought = co_await asked.replicate_now(patient);
    if (brought) {
      acks->have_.push_back(asked.store);
      break;
    }
    acks->trouble_ = asked.store + ": " + brought.error().to_string();
  }
  --acks->asking_;
  if (acks->is_enough() || acks->asking_ == 0) acks->heard_.cancel();
}

Task<void> Acks::wait(const Context& context) {
  if (is_enough() || asking_ == 0) co_return Result<void>();
  const CancelScope until(context, heard_.token());
  (void)co_await context.world().sleep_until(context.deadline(), until.context().cancel());
  if (heard_.token().cancelled()) co_return Result<void>();
  co_return context.check();
}

Task<Newest> find_newest(const Context& context, const Question& question) {
  const std::size_t quorum = question.quorum;
  Poll poll{.asked = question};
  {
    const CancelScope until(context, poll.enough.token());
    TaskGroup asked(context.world().executor());
    for (std::size_t i = 0; i < quorum; ++i) asked.spawn(ask_next(until.context(), poll));
    asked.spawn(hedge(until.context(), poll, asked));
    co_await asked.join();
  }
  GODWIT_CO_CHECK(context.check());
  if (poll.votes() < quorum && poll.replies.size() < question.order.size()) {
    const std::string answers =
        std::to_string(poll.votes()) + " of " + std::to_string(quorum) + " stores responded";
    const std::string reason = poll.error ? ": " + poll.error->to_string() : "";
    co_return fail(Error(Code::unavailable, "no quorum: " + answers + reason).with(Retry::later));
  }
  std::ranges::sort(poll.replies, {}, &Reply::rank);
  Record all;
  for (const Reply& each : poll.replies) all = join(all, each.record);
  Newest newest{.known = std::move(all.context)};
  const catalog::Version* const version = chosen(question.policy, all.versions);
  if (version == nullptr) co_return newest;
  newest.version = *version;
  const bool is_merged = question.policy == ConflictPolicy::merge;
  const auto needed = is_merged ? all.versions : std::vector{*version};
  for (const Reply& each : poll.replies) {
    newest.answered.push_back(question.order[each.rank]);
    const bool has_all = std::ranges::includes(each.record.versions, needed);
    if (has_all) newest.holders.push_back(question.order[each.rank]);
  }
  co_return newest;
}

}  // namespace godwit::group
