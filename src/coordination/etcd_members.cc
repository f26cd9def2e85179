#include "coordination/etcd_members.h"

#include "coordination/etcd_health.h"

#include <fmt/format.h>

#include <utility>

namespace godwit::etcd {
namespace {

constexpr Duration kMemberCheckInterval = std::chrono::seconds(3);
constexpr Duration kMemberCheckTimeout = std::chrono::seconds(5);
constexpr Bytes kMaxHealthResponseSize = 64 * kKiB;

}  // namespace

MemberMonitor::MemberMonitor(World& world, http::Transport& transport, Options options,
                             LogSink& log)
    : transport_(transport),
      options_(std::move(options)),
      failures_(world, log),
      context_(Context(world).with_cancel(stopped_.token())),
      tasks_(world.executor()) {
  for (const std::string& endpoint : options_.endpoints) tasks_.spawn(monitor(endpoint));
}

asio::awaitable<void> MemberMonitor::stop() {
  stopped_.cancel();
  co_await tasks_.join();
}

std::vector<MemberMonitor::Member> MemberMonitor::members() const {
  const std::vector<FailureLog::PersistentFailure> failures = failures_.persistent();
  std::vector<Member> members;
  for (const std::string& endpoint : options_.endpoints) {
    Member& member = members.emplace_back(endpoint);
    for (const FailureLog::PersistentFailure& failure : failures) {
      if (failure.activity.subject == endpoint) member.error = failure.error;
    }
  }
  return members;
}

asio::awaitable<void> MemberMonitor::monitor(std::string endpoint) {
  const FailureLog::Activity activity{"use an etcd member", endpoint};
  do {
    failures_.record(activity, co_await check(endpoint));
  } while (co_await context_.sleep(kMemberCheckInterval));
}

Task<void> MemberMonitor::check(const std::string& endpoint) {
  return check_member(context_, transport_, options_, endpoint);
}

/// etcd responds with 200 only if the member has a leader and no alarm, such as a full database.
Task<void> check_member(const Context& context, http::Transport& transport, const Options& options,
                        const std::string& endpoint) {
  GODWIT_CO_TRY(const http::Url url, http::parse_url(endpoint));
  http::Request request{.method = "GET",
                        .endpoint = url.endpoint,
                        .target = "/health",
                        .tls = &options.tls,
                        .proxying = http::Proxying::never};
  const Context bounded = context.with_timeout(kMemberCheckTimeout);
  GODWIT_CO_TRY(const http::Response response, co_await transport.send(bounded, request));
  GODWIT_CO_CHECK(co_await read_all(*response.body, kMaxHealthResponseSize));
  if (response.status == 200) co_return Result<void>();
  co_return fail(Code::unavailable,
                 fmt::format("/health responds with status {}; the member may have no leader, or "
                             "an active alarm",
                             response.status));
}

}  // namespace godwit::etcd
