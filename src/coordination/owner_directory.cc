#include "coordination/owner_directory.h"

#include <fmt/format.h>

#include <utility>

#include "base/text.h"

namespace godwit {
namespace {

/// No real host has this suffix (RFC 6761).
constexpr std::string_view kOwnerDomain = ".owner.invalid";
constexpr Duration kOwnerCheckInterval = std::chrono::milliseconds(100);

/// One request to an owner, and then the body of its response.
struct OwnerCall final : Body {
  OwnerCall(const Context& context, const CancelToken& replaced)
      : caller(context.cancel()), scope(context, replaced) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    co_return explain(co_await body->read(into));
  }
  template <class T>
  Result<T> explain(Result<T> result) const {
    if (result || caller.cancelled() || !scope.context().cancel().cancelled()) return result;
    return fail(Error(Code::unavailable, "another node has taken the shard over")
                    .with(result.error().outcome()));
  }

  CancelToken caller;
  CancelScope scope;
  std::unique_ptr<Body> body;
};

}  // namespace

std::string OwnerDirectory::host_of(const std::string& region, std::uint32_t shard) {
  return fmt::format("shard-{}.{}{}", shard, lower(region), kOwnerDomain);
}

void OwnerDirectory::publish(View view) {
  const std::scoped_lock lock(mutex_);
  view_ = std::move(view);
}

std::optional<OwnerDirectory::Owner> OwnerDirectory::find(const std::string& host) const {
  const std::scoped_lock lock(mutex_);
  const auto found = view_.owners.find(host);
  return found == view_.owners.end() ? std::nullopt : std::optional(found->second);
}

std::set<std::string> OwnerDirectory::candidates_in(const std::string& region) const {
  const std::scoped_lock lock(mutex_);
  const auto found = view_.candidates.find(region);
  return found == view_.candidates.end() ? std::set<std::string>() : found->second;
}

Task<http::Response> OwnerTransport::send(const Context& context, http::Request& request) {
  const std::string& host = request.endpoint.host;
  if (!host.ends_with(kOwnerDomain)) co_return co_await inner_.send(context, request);
  const auto owner = directory_.find(host);
  if (!owner) {
    co_return fail(Error(Code::unavailable, "no node of the region owns the shard")
                       .with(Outcome::not_applied));
  }
  const auto [replaced, is_new] = replaced_.try_emplace({host, owner->claim});
  auto call = std::make_unique<OwnerCall>(context, replaced->second.token());
  if (is_new) tasks_.spawn(abort_when_replaced(replaced->first));
  http::Request routed = request;
  routed.endpoint = owner->endpoint;
  GODWIT_CO_TRY(http::Response response,
                call->explain(co_await inner_.send(call->scope.context(), routed)));
  call->body = std::move(response.body);
  response.body = std::move(call);
  co_return response;
}

asio::awaitable<void> OwnerTransport::abort_when_replaced(Claim claim) {
  const Context context = Context(world_).with_cancel(closed_.token());
  // One more interval lets the last responses of an owner that has stopped gracefully arrive.
  for (bool is_current = true; is_current;) {
    const auto owner = directory_.find(claim.first);
    is_current = owner && owner->claim == claim.second;
    const Duration pause =
        is_current ? until_next(world_, kOwnerCheckInterval) : kOwnerCheckInterval;
    if (!co_await context.sleep(pause)) break;
  }
  replaced_.extract(claim).mapped().cancel();
}

Task<void> OwnerTransport::close() {
  closed_.cancel();
  co_await tasks_.join();
  co_return Result<void>();
}

}  // namespace godwit
