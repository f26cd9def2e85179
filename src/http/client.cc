#include "http/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "http/connection.h"
#include "http/exchange.h"
#include "http/response_body.h"
#include "http/response_head.h"

namespace godwit::http {
namespace {

/// A line break in a header or in the request target would allow header injection.
bool is_one_line(std::string_view text) {
  return !text.contains('\r') && !text.contains('\n') && !text.contains('\0');
}

Result<void> check(const Request& request) {
  for (const auto& [name, value] : request.headers.fields()) {
    // A colon or space would change where the server sees the end of the name.
    if (is_field_name(name)) continue;
    return fail(Code::invalid_argument, fmt::format("'{}' is not a valid header name", name));
  }
  const auto fits = [](const Headers::Field& field) { return is_one_line(field.second); };
  const bool is_valid = is_one_line(request.method) && is_one_line(request.target) &&
                        is_one_line(request.endpoint.host) &&
                        std::ranges::all_of(request.headers.fields(), fits);
  if (is_valid) return {};
  return fail(Code::invalid_argument,
              "the request target or a header contains a line break or NUL");
}

class AsioClient final : public Client {
 public:
  AsioClient(World& world, ClientOptions options, Resolver resolver)
      : pool_(std::make_shared<Pool>(world, std::move(options), std::move(resolver))) {}

  const ClientStats& stats() const override { return pool_->stats(); }

  Task<Response> send(const Context& context, Request& request) override {
    GODWIT_CO_CHECK(check(request));
    // GET and HEAD have no side effects, so they are always safe to retry.
    const bool reads = request.method == "GET" || request.method == "HEAD";
    Reuse reuse = Reuse::allowed;
    for (;;) {
      GODWIT_CO_TRY(Lease lease, co_await pool_->acquire(context, request, reuse));
      ++pool_->stats().requests;
      ClientExchange exchange(context, lease, request);
      Result<ResponseHead> head = co_await exchange.run();
      if (head) {
        const Outcome outcome_on_error = reads ? Outcome::not_applied : Outcome::unknown;
        Response response;
        response.status = head->status;
        response.body = make_response_body(context, std::move(lease), *head, outcome_on_error);
        response.headers = std::move(head->headers);
        co_return response;
      }
      const bool stale = lease->uses > 0 && exchange.received_nothing() && !exchange.body_failed();
      // Never resend a request that may have been applied: the caller must see the unknown outcome.
      const bool harmless = reads || head.error().outcome() == Outcome::not_applied;
      const bool again =
          stale && harmless && (request.body == nullptr || request.body->rewind().has_value());
      if (!again) co_return fail(std::move(head).error());
      reuse = Reuse::never;
    }
  }

  Task<void> close() override {
    co_await pool_->close();
    co_return Result<void>();
  }

 private:
  std::shared_ptr<Pool> pool_;
};

}  // namespace

std::unique_ptr<Client> make_client(World& world, ClientOptions options) {
  return make_client(world, std::move(options), resolve_host);
}

std::unique_ptr<Client> make_client(World& world, ClientOptions options, Resolver resolver) {
  return std::make_unique<AsioClient>(world, std::move(options), std::move(resolver));
}

}  // namespace godwit::http
