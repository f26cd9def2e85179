#include "mesh/puller.h"

namespace godwit::mesh {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kMaxMerges = 64;
constexpr Duration kMaxPause = 2s;

/// Returns false for the errors that concern no particular body.
bool may_leave_hole(const Error& error) {
  const Code code = error.code();
  return code != Code::no_space && code != Code::throttled && code != Code::cancelled &&
         code != Code::precondition_failed;
}

}  // namespace

asio::awaitable<void> Puller::run(Context until_closed) {
  const CancelScope until_stopped(until_closed, stop_.token());
  const auto can_pull = [this] {
    return !store_.session().cancelled() && !source_.is_opening() && !source_.is_paused();
  };
  while (co_await is_due_.wait_until(until_stopped.context(), can_pull)) {
    if (!until_stopped.context().check()) break;
    const CancelScope in_session(until_stopped.context(), store_.session());
    const Context& context = in_session.context();
    read_ = store_.progress().merged[source_.name()];
    TaskGroup merges(world_.executor());
    for (Duration pause{}; context.check();) {
      const bool was_away = !source_.is_available();
      const Result<void> pulled = co_await pull(context, merges);
      if (!was_away && !source_.is_paused())
        failures_.report({"read the changes", source_.name()}, pulled);
      pause = pulled ? Duration() : std::clamp<Duration>(2 * pause, 20ms, kMaxPause);
      const auto has_returned = [&] { return was_away && source_.is_available(); };
      if (!pulled)
        std::ignore = co_await is_due_.wait_until(context.with_timeout(pause), has_returned);
    }
    co_await merges.join();
    pages_.clear();
    store_.merge_errors.erase(source_.name());
  }
}

/// Reads one page, and starts its merges.
Task<void> Puller::pull(const Context& context, TaskGroup& merges) {
  const MonoTime asked = world_.mono_now();
  // A waiting query could not report the merges that end meanwhile.
  const ChangeQuery query{store_.name(), read_, store_.progress().merged[source_.name()],
                          pages_.empty() && read_all_at_ >= store_.doubted_since()};
  GODWIT_CO_TRY(ChangePage page, co_await source_.changes(context, query));
  GODWIT_CO_CHECK(context.check());
  const bool is_idle = std::exchange(read_, page.end) == page.end;
  const auto own = pages_.insert(pages_.end(), {page.keys.size() + 1, page.end, {}, page.may_vote});
  if (!page.has_more) own->read_all_at = asked;
  const auto has_room = [this] {
    return running_ < std::min(kMaxMerges, store_.options().workers);
  };
  for (KeyVersions& offer : page.keys) {
    GODWIT_CO_CHECK(co_await has_room_.wait_until(context, has_room));
    merges.spawn(merge(context, std::move(offer), own));
  }
  finish_one(own);
  if (page.has_more && is_idle) co_return co_await context.sleep(100ms);
  if (page.has_more) co_return Result<void>();
  std::ignore = co_await has_room_.wait_until(context.with_timeout(is_idle ? 500ms : 50ms),
                                              [this] { return pages_.empty(); });
  co_return Result<void>();
}

/// Repeats the merge until it succeeds. A body whose copies keep failing while both stores work
/// becomes a hole.
asio::awaitable<void> Puller::merge(Context context, KeyVersions offer, Pages::iterator page) {
  constexpr int kMaxFailures = 8;
  ++running_;
  ++store_.unmerged;
  int failures = 0;
  for (Duration pause = 20ms; context.check(); pause = std::min(2 * pause, kMaxPause)) {
    using enum MeshStore::IfMissing;
    const Result<void> merged =
        co_await store_.merge(context, source_, offer, failures < kMaxFailures ? fail : leave_hole);
    if (merged) {
      if (context.check()) finish_one(page);
      break;
    }
    // A source that has been restored has lost the version. Any other holder offers it too.
    if (replica::is_not_found(merged)) {
      if (Result<Vote> present = co_await source_.vote(context, offer.key, /*pins=*/false))
        offer = std::move(present->state);
    }
    if (store_.is_available() && source_.is_available() && context.check()) {
      if (pause == kMaxPause) store_.merge_errors[source_.name()] = merged.error().to_string();
      failures_.report({"copy objects", store_.name()}, merged);
      failures += may_leave_hole(merged.error()) ? 1 : 0;
    }
    std::ignore = co_await context.sleep(pause);
  }
  --store_.unmerged;
  if (--running_ == 0) store_.merge_errors.erase(source_.name());
  has_room_.notify_all();
}

void Puller::finish_one(Pages::iterator page) {
  if (--page->unmerged > 0) return;
  if (page != pages_.begin()) {
    Page& earlier = *std::prev(page);
    earlier.end = page->end;
    if (page->read_all_at)
      earlier = {earlier.unmerged, page->end, page->read_all_at, page->may_vote};
  } else {
    store_.progress().merged[source_.name()] = page->end;
    if (page->read_all_at) {
      read_all_at_ = *page->read_all_at;
      has_read_voter_ = page->may_vote;
    }
  }
  pages_.erase(page);
  on_change_();
}

}  // namespace godwit::mesh
