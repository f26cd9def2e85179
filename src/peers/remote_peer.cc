#include "peers/remote_peer.h"

#include <utility>

namespace godwit::peers {
namespace {

/// Delay after a failed poll.
constexpr Duration kPause = std::chrono::seconds(1);
/// Timeout of the `who` call.
constexpr Duration kTimeout = std::chrono::seconds(2);
/// How long a duplicate process stays reported. A running duplicate calls every second.
constexpr Duration kDuplicated = std::chrono::seconds(30);

}  // namespace

RemotePeer::RemotePeer(World& world, http::Transport& transport, const NodeInfo& own,
                       RemoteOptions options)
    : own_(own),
      options_(std::move(options)),
      caller_(transport, options_.node, options_.calls()),
      store_(make_remote_store(caller_, is_unresponsive_)),
      world_(world),
      changed_(world.executor()),
      tasks_(world.executor()) {}

asio::awaitable<void> RemotePeer::run(Context context) {
  while (context.check()) {
    // After a failure, send an empty state so that the node responds immediately.
    const std::string asked = pack(trouble_.empty() ? known_ : Known());
    const auto answer = co_await caller_.ask(context, "self", asked);
    Result<Known> known = check(answer ? decode_known(*answer) : std::unexpected(answer.error()));
    trouble_ = known ? "" : known.error().to_string();
    is_unresponsive_ = !answer && answer.error().code() == Code::timed_out;
    if (known) {
      hear(*std::move(known));
    } else {
      (void)co_await context.sleep(kPause);
    }
  }
  stopped_.cancel();
  co_await tasks_.join();
}

/// Validates a poll response, and records a rejection by either side until the next valid response.
Result<Known> RemotePeer::check(Result<Known> heard) {
  if (!heard) {
    note_refusal(heard.error());
    return heard;
  }
  refusal_.reset();
  process_ = heard->node.process;
  const std::string differs = difference(own_.settings, heard->node.settings);
  if (differs.empty()) return heard;
  refusal_ =
      Error(Code::invalid_argument, differs)
          .with_hint("these settings must match on all nodes of a group: correct the config");
  return fail(Error(*refusal_));
}

Task<void> RemotePeer::recognize(const Context& context, const std::string& process) {
  is_unresponsive_ = false;
  if (process == process_) co_return Result<void>();
  // The node may have restarted since the last poll.
  const Context patient = context.with_timeout(kTimeout);
  GODWIT_CO_TRY(process_, co_await ask<std::string>(patient, caller_, "who", ""));
  if (process == process_) co_return Result<void>();
  duplicate_seen_ = world_.mono_now();
  const std::string url = options_.node.endpoint.to_string();
  co_return fail(
      Error(Code::precondition_failed, "another process serves '" + name() + "', at " + url +
                                           ": this process may be running on a cloned machine")
          .with_hint(
              "stop this process, or restart it with an empty data_dir, an empty store and a new "
              "name"));
}

bool RemotePeer::has_duplicate() const {
  return duplicate_seen_ && world_.mono_now() < *duplicate_seen_ + kDuplicated;
}

bool RemotePeer::has_met_duplicate() const {
  return trouble_.empty() && known_.duplicates.contains(own_.store);
}

/// Makes a call, unless the node has different settings or rejects this process as a duplicate.
template <class T>
Task<T> RemotePeer::call(const Context& context, std::string name, std::string arguments) const {
  if (refusal_) co_return fail(Error(*refusal_));
  auto answer = co_await ask<T>(context, caller_, std::move(name), std::move(arguments));
  if (answer) co_return answer;
  // The caller may be in the middle of a write, which this failed call has not applied.
  co_return fail(std::move(answer).error().with(Outcome::not_applied));
}

void RemotePeer::recheck(const std::string& key) {
  const bool is_new = !stopped_.token().cancelled() && rechecked_.insert(key).second;
  if (is_new) tasks_.spawn(ask_to_recheck(key));
}

asio::awaitable<void> RemotePeer::ask_to_recheck(std::string key) {
  const Context context = Context(world_).with_cancel(stopped_.token());
  // A lost request is harmless: the next failed copy of the key sends another.
  (void)co_await ask<void>(context, caller_, "recheck", pack(key));
  rechecked_.erase(key);
}

void RemotePeer::hear(Known known) {
  self_.id = known.id;
  self_.last = known.last;
  self_.is_paused = known.is_paused;
  self_.is_complete = known.is_complete;
  self_.may_vote = known.may_vote;
  self_.clock = known.clock;
  known_ = std::move(known);
  changed_.notify_all();
}

Task<catalog::Page> RemotePeer::read_feed(const Context& context, catalog::FeedPosition after,
                                          std::size_t most) {
  return call<catalog::Page>(context, "feed", pack(after, most));
}

Task<catalog::FeedEntry> RemotePeer::read_key(const Context& context, const std::string& key) {
  // Fail fast, because the caller may hold the key's lock and so block writes of the key.
  if (is_unresponsive_) co_return fail(Code::unavailable, caller_.url() + " is not responding");
  co_return co_await call<catalog::FeedEntry>(context, "key", pack(key));
}

Task<replica::Vote> RemotePeer::state_of(const Context& context, const std::string& key) {
  return call<replica::Vote>(context, "state", pack(key));
}

Task<void> RemotePeer::take(const Context& context, const std::string& from,
                            const catalog::FeedEntry& known) {
  return call<void>(context, "take", pack(from, known));
}

Task<std::uint64_t> RemotePeer::last_of(const Context& context, catalog::ReplicaId replica) {
  return call<std::uint64_t>(context, "last", pack(replica));
}

Task<void> RemotePeer::note_read(const Context& context, catalog::ReplicaId reader,
                                 catalog::FeedPosition position) {
  return call<void>(context, "read", pack(reader, position));
}

}  // namespace godwit::peers
