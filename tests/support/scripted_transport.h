#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "http/transport.h"

namespace godwit::test {

/// A request as the server saw it.
struct Asked {
  std::string method;
  http::Endpoint endpoint;
  std::string target;
  http::Headers headers;
  std::string body;

  /// Returns the request in the form "METHOD http://host/target".
  [[nodiscard]] std::string line() const { return method + " " + endpoint.to_string() + target; }
  /// Returns the value of a header, or "" if the header is absent.
  [[nodiscard]] std::string header(std::string_view name) const {
    return std::string(headers.find(name).value_or(""));
  }
};

/// A response from a scripted server.
struct ScriptedResponse {
  unsigned status = 200;
  std::vector<http::Headers::Field> headers;
  std::string body;
};

/// An in-process server that is scripted by the test. Reads each request body completely, and
/// responds after `delay` of simulated time.
class ScriptedTransport final : public http::Transport {
 public:
  using Script = std::function<Result<ScriptedResponse>(const Asked&)>;

  ScriptedTransport(World& world, Script first) : script(std::move(first)), world_(world) {}

  Task<http::Response> send(const Context& context, http::Request& request) override {
    Asked one{request.method, request.endpoint, request.target, request.headers, {}};
    std::optional<ScriptedResponse> early = before_body ? before_body(one) : std::nullopt;
    if (request.body != nullptr && !early) {
      GODWIT_CO_TRY(one.body, co_await read_all(*request.body, 64 * kMiB));
      if (one.body.size() != request.body_size) co_return fail(Code::corrupted, "another length");
    }
    asked.push_back(one);
    if (delay > Duration::zero()) {
      const MonoTime then = world_.mono_now() + delay;
      GODWIT_CO_CHECK(co_await world_.sleep_until(then, context.cancel()));
    }
    GODWIT_CO_TRY(ScriptedResponse said,
                  early ? Result<ScriptedResponse>(*std::move(early)) : script(one));
    http::Response response;
    response.status = said.status;
    for (auto& [name, value] : said.headers) response.headers.add(name, std::move(value));
    response.body = std::make_unique<MemoryBody>(std::move(said.body));
    co_return response;
  }
  Task<void> close() override { co_return Result<void>(); }

  Script script;
  /// Optionally responds before the request body is read.
  std::function<std::optional<ScriptedResponse>(const Asked&)> before_body;
  Duration delay{};
  std::vector<Asked> asked;

 private:
  World& world_;
};

}  // namespace godwit::test
