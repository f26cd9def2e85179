#include "primary/serving/log_outbox.h"

#include <fmt/core.h>

#include "base/integer.h"
#include "replica/decide/decide.h"
#include "world/for_each.h"
#include "world/test_hooks.h"

namespace godwit::log {

constexpr Duration kMinSendPause = std::chrono::milliseconds(250);
constexpr Duration kMaxSendPause = std::chrono::seconds(10);

LogOutbox::LogOutbox(World& world, ReplicaSet& stores, FailureLog& failures)
    : stores_(stores), failures_(failures) {
  if (const auto text = read_test_hook(world, TestHook::max_events))
    max_backlog_ = parse_integer<std::uint64_t>(*text).value_or(max_backlog_);
}

std::map<std::string, group::Backlog> LogOutbox::backlogs() const {
  std::map<std::string, group::Backlog> backlogs;
  for (const auto& [destination, queue] : queues_) backlogs[destination] = queue.backlog;
  return backlogs;
}

void LogOutbox::admit(group::Subscriptions& subscriptions) {
  std::erase_if(subscriptions, [this](const auto& subscription) {
    group::Backlog& backlog = queues_[subscription.first].backlog;
    const bool is_full = backlog.waiting >= max_backlog_;
    if (is_full) ++backlog.dropped;
    return is_full;
  });
}

void LogOutbox::on_added(const std::string& destination) {
  Queue& queue = queues_[destination];
  ++queue.backlog.waiting;
  queue.has_news = true;
  has_work_.notify_all();
}

void LogOutbox::restart() {
  knows_destinations_ = false;
  for (auto& [destination, queue] : queues_) queue.has_news = true;
  has_work_.notify_all();
}

Task<void> LogOutbox::find_destinations(const Context& context) {
  const std::string all;
  for (RowKey after{format::EVENT, ""};;) {
    GODWIT_CO_TRY(const auto next,
                  co_await stores_.replica().catalog().scan(context, all, after, 1));
    if (next.empty()) co_return Result<void>();
    after = {format::EVENT, next.front().key(), "\xff"};
    queues_[after.key].has_news = true;
  }
}

asio::awaitable<void> LogOutbox::run(Context context, Send send) {
  TaskGroup senders(context.world().executor());
  do {
    while (!std::exchange(knows_destinations_, true)) {
      const Result<void> found = co_await find_destinations(context);
      failures_.report({"read the notifications", ""}, found);
      if (!found) {
        if (co_await context.sleep(kMaxSendPause)) knows_destinations_ = false;
      }
    }
    for (auto& [destination, queue] : queues_) {
      if (queue.has_news && !std::exchange(queue.has_sender, true))
        senders.spawn(serve(context, destination, send));
    }
  } while (co_await has_work_.wait(context));
  co_await senders.join();
}

asio::awaitable<void> LogOutbox::serve(Context context, std::string destination, Send send) {
  Queue& queue = queues_.at(destination);
  for (Duration pause = kMinSendPause; std::exchange(queue.has_news, false);) {
    const std::uint64_t before = queue.delivered;
    const Result<void> sent = co_await send_page(context, destination, send);
    if (context.check()) report(destination, sent);
    // A subscriber that rejects one request in ten would hardly ever take a whole page.
    if (sent || queue.delivered > before) pause = kMinSendPause;
    if (sent) continue;
    queue.has_news = true;
    if (!co_await context.sleep(std::exchange(pause, std::min(2 * pause, kMaxSendPause)))) break;
  }
  queue.has_sender = false;
}

/// Makes the status show a destination that fails or falls far behind.
void LogOutbox::report(const std::string& destination, Result<void> sent) const {
  const group::Backlog& backlog = queues_.at(destination).backlog;
  if (sent && backlog.waiting >= max_backlog_ / 10 && backlog.waiting > 0)
    sent = fail(Code::throttled, "the destination is too slow");
  // The status shows the outage of a primary anyway.
  if (backlog.waiting == 0 || stores_.current_leader() == nullptr) sent = {};
  if (!sent) {
    const std::string message =
        fmt::format("{} (waiting: {} of at most {}; dropped: {})", sent.error().message(),
                    backlog.waiting, max_backlog_, backlog.dropped);
    sent = fail(Error(sent.error().code(), message).caused_by(sent.error()));
  }
  failures_.record({fmt::format("deliver events to '{}'", destination), ""}, sent);
}

/// Sends the oldest notices, concurrently for different keys, and deletes the delivered notices.
Task<void> LogOutbox::send_page(const Context& context, const std::string& destination,
                                const Send& send) {
  constexpr std::size_t kPageSize = 256;
  constexpr std::size_t kConcurrentSends = 8;
  Queue& queue = queues_.at(destination);
  if (!stores_.has_primary()) {
    queue.backlog.waiting = 0;
    co_return Result<void>();
  }
  // An inherited entry announces a write only once it is committed.
  GODWIT_CO_TRY(const std::shared_ptr<Leader> leader, co_await stores_.leader(context));
  if (!leader->has_committed()) co_return fail(Code::unavailable, "the epoch has no commit yet");
  Catalog& catalog = stores_.replica().catalog();
  const std::string counter = std::string(kEventUsage) + destination;
  GODWIT_CO_TRY(const replica::Usage waiting, co_await catalog.usage(context, counter));
  queue.backlog.waiting = waiting.objects;
  const std::string prefix = destination + '\0';
  const RowKey first{format::EVENT, ""};
  GODWIT_CO_TRY(const auto rows, co_await catalog.scan(context, prefix, first, kPageSize));
  if (rows.empty()) co_return Result<void>();

  std::map<std::string, std::vector<std::pair<group::Notice, const format::Row*>>> by_key;
  for (const format::Row& row : rows) {
    GODWIT_CO_TRY(const group::Notice notice, notice_in(row));
    by_key[notice.version.key].emplace_back(notice, &row);
  }
  std::map<std::string, std::vector<RowKey>> delivered;  // by bucket
  const auto send_in_order = [&](std::size_t i) -> Task<void> {
    const auto& notices = std::next(by_key.begin(), static_cast<std::ptrdiff_t>(i))->second;
    for (const auto& [notice, row] : notices) {
      GODWIT_CO_CHECK(co_await send(context, notice));
      delivered[row->owner()].push_back(RowKey::of(*row));
    }
    co_return Result<void>();
  };
  const Result<void> sent =
      co_await for_each_index(context.world(), by_key.size(), kConcurrentSends, send_in_order);
  for (const auto& [bucket, notices] : delivered) {
    GODWIT_CO_CHECK(co_await stores_.replica().write(context, [&](Draft& draft) -> Result<void> {
      draft.entry.set_bucket(bucket);
      for (const RowKey& notice : notices) draft.erase(notice);
      return {};
    }));
    queue.delivered += notices.size();
  }
  queue.has_news = true;
  co_return sent;
}

}  // namespace godwit::log
