#include "peers/admin_calls.h"

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "base/integer.h"
#include "peers/peer_server.h"

namespace godwit::peers {
namespace {

constexpr const char* kAdminClock = "admin/clock";
constexpr const char* kAdminRequest = "admin/request";
constexpr const char* kAdminExtend = "admin/extend";

/// One call of another node.
struct AdminCall {
  World& world;
  http::Exchange& link;
  const KnownNodes& nodes;
  const AdminHandler& handler;
  bool is_reading = true;  ///< see http::serve_call

  Task<std::string> answer(const std::string& name) {
    if (name == kAdminExtend) co_return co_await extend();
    if (!handler) co_return fail(Code::unavailable, "the node is starting, or is not a daemon");
    if (name == kAdminClock) co_return http::clock_report(world, process());
    if (name == kAdminRequest) co_return co_await execute();
    co_return needs_upgrade(fmt::format("the node does not know the call '{}'", name));
  }

  Task<std::string> extend() const {
    GODWIT_CO_TRY(const std::string arguments, co_await link.read_body(kMaxArgumentsSize));
    const auto extension = http::PermitExtension::decode(arguments);
    if (!extension) co_return fail(Code::invalid_argument, "the extension is malformed");
    for (RemotePeer* const peer : nodes.others) {
      GODWIT_CO_TRY(const bool is_extended, co_await peer->admin().extend(*extension));
      if (is_extended) co_return "";
    }
    co_return fail(Code::unavailable, "the sender no longer awaits the response");
  }

  Task<std::string> execute() {
    const http::Headers& headers = link.head().headers;
    const auto arguments = from_base64(headers.find(http::kArgumentsHeader).value_or(""));
    std::optional<http::Envelope> envelope = http::Envelope::decode(arguments.value_or(""));
    const std::string_view from = headers.find(http::kFromHeader).value_or("");
    const auto sender =
        std::ranges::find(nodes.others, from.substr(0, from.find(' ')), &RemotePeer::name);
    if (!envelope || (envelope->head.method != "GET" && envelope->permit.id == 0) ||
        sender == nodes.others.end())
      co_return fail(Code::invalid_argument, "the forwarded request is malformed");
    http::EnvelopeExchange request(link, *std::move(envelope));
    request.hold_permit(world, process(),
                        std::bind_front(&AdminClient::ask_for, &(*sender)->admin()));
    GODWIT_CO_CHECK(co_await request.prefetch(kMaxArgumentsSize));
    is_reading = false;
    co_return co_await handler(request);
  }

  [[nodiscard]] std::uint64_t process() const {
    return parse_integer<std::uint64_t>(nodes.own.process).value_or(0);
  }
};

}  // namespace

Task<std::string> AdminClient::send(const Context& context, http::Envelope envelope,
                                    const std::string& body) {
  if (is_unresponsive_) co_return fail(Code::unavailable, client_.url() + " is not responding");
  std::optional<http::PermitIssuer::Grant> grant;
  if (envelope.head.method != "GET") {
    // With a current reading, a short command works even if the receiver cannot call this node.
    Result<std::string> clock = co_await client_.ask(context, kAdminClock, "");
    if (!clock) co_return fail(std::move(clock).error().with(Outcome::not_applied));
    GODWIT_CO_CHECK(permits_.record_clock(client_.url(), *clock));
    if (WritePermit* const own = context.permit())
      GODWIT_CO_CHECK(co_await own->ensure(http::kFirstPermitPeriod));
    envelope.permit = grant.emplace(permits_, client_.url()).terms("");
    sending_.emplace(envelope.permit.id, context);
  }
  envelope.body_size = body.size();
  const std::string arguments = envelope.encode();
  ViewBody bytes(as_bytes(body));
  Result<std::string> response =
      co_await client_.send(context, kAdminRequest, arguments, bytes, body.size());
  sending_.erase(envelope.permit.id);
  if (!response && grant) co_await grant->expire(context, response.error().outcome());
  co_return response;
}

Task<bool> AdminClient::extend(http::PermitExtension extension) {
  if (!sending_.contains(extension.id)) co_return false;
  const Context context = sending_.at(extension.id);  // the call can end during the wait
  if (WritePermit* const own = context.permit())
    GODWIT_CO_CHECK(co_await own->ensure(extension.period));
  co_return permits_.extend(extension);
}

Task<void> AdminClient::ask_for(http::PermitExtension extension) const {
  const Context context = Context(world_).with_timeout(extension.period);
  const std::string arguments = extension.encode();
  GODWIT_CO_CHECK(co_await client_.ask(context, kAdminExtend, arguments));
  co_return Result<void>();
}

asio::awaitable<void> serve_admin_call(World& world, http::Exchange& link, std::string call,
                                       KnownNodes nodes, AdminHandler handler) {
  AdminCall served{world, link, nodes, handler};
  co_await http::serve_call(world, link, served.answer(call), &served.is_reading);
}

}  // namespace godwit::peers
