#include "sim/network.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "sim/connection.h"
#include "sim/node_world.h"

namespace godwit::sim {
namespace {

constexpr Duration kMaxLanLatency = std::chrono::milliseconds(40);  ///< one way

/// A request and its response, which may outlive the caller.
struct Asked {
  int port = 0;
  http::RequestHead head;
  std::string body;
  CancelToken stopping;
  http::ServerResponse answer = {};
  bool is_whole = false;
  CancelSource over = {};
};

class AskedExchange final : public http::Exchange {
 public:
  explicit AskedExchange(Asked& call) : call_(call) {}

  [[nodiscard]] const http::RequestHead& head() const override { return call_.head; }
  [[nodiscard]] std::optional<Bytes> body_size() const override { return body_size_; }
  Task<void> log_in(const http::Login& /*login*/) override { co_return Result<void>(); }
  bool evict_if_slow() override { return false; }
  Task<std::size_t> read(MutableByteSpan into) override {
    const std::size_t size = std::min(into.size(), call_.body.size());
    std::ranges::copy(as_bytes(call_.body).first(size), into.begin());
    call_.body.erase(0, size);
    co_return size;
  }
  Task<std::string> read_body(Bytes /*most*/) override { co_return std::exchange(call_.body, ""); }
  Task<void> respond(http::ServerResponse answer) override {
    call_.answer = std::move(answer);
    is_answered_ = call_.is_whole = true;
    co_return Result<void>();
  }
  Task<void> begin(http::ServerResponse answer, http::ResponseLength /*size*/) override {
    call_.answer = std::move(answer);
    is_answered_ = true;
    co_return Result<void>();
  }
  Task<void> send(ByteSpan bytes) override {
    call_.answer.body += as_text(bytes);
    co_return Result<void>();
  }
  Task<void> end() override {
    call_.is_whole = true;
    co_return Result<void>();
  }
  [[nodiscard]] bool has_responded() const override { return is_answered_; }
  [[nodiscard]] const CancelToken& stopping() const override { return call_.stopping; }
  // The worst case: the server never learns that the client has closed the connection.
  [[nodiscard]] const CancelToken& abandoned() const override { return unwanted_; }
  void set_response_deadline(MonoTime /*deadline*/) override {}
  void abort_body() override {}

 private:
  Asked& call_;
  const Bytes body_size_ = call_.body.size();  ///< `read` consumes the body
  const CancelToken unwanted_;
  bool is_answered_ = false;
};

}  // namespace

struct Network::Host {
  Host(World& world, http::Handler how)
      : handler(std::move(how)), answers(world.executor()), context(world) {}

  http::Handler handler;
  std::map<int, http::Handler> ports;  ///< `handler` serves all other ports
  TaskGroup answers;
  Context context;
  CancelSource stopping = {};
  bool is_cut = false;
  MonoTime stalled_until{};

  /// Waits for the request to arrive, serves the request, and waits for the response to arrive.
  asio::awaitable<void> answer(std::shared_ptr<Asked> call, Duration one_way) const {
    bool has_arrived = co_await delay(one_way);
    if (has_arrived) has_arrived = co_await delay(remaining_stall());
    if (has_arrived) {
      AskedExchange exchange(*call);
      co_await handler_at(call->port)(exchange);
      if (!co_await delay(one_way)) call->is_whole = false;
    }
    call->over.cancel();
  }

  asio::awaitable<void> serve(std::shared_ptr<Connection> connection, int port) const {
    co_await connection->serve(context.with_cancel(stopping.token()), handler_at(port),
                               [this] { return delay(remaining_stall()); });
  }

  [[nodiscard]] const http::Handler& handler_at(int port) const {
    return ports.contains(port) ? ports.at(port) : handler;
  }

  [[nodiscard]] Duration remaining_stall() const {
    const Duration remaining = stalled_until - context.world().mono_now();
    if (remaining <= Duration::zero()) return Duration::zero();
    return remaining + up_to(context.world(), std::chrono::milliseconds(1));
  }

  /// Returns false if the host is disconnected during the delay.
  asio::awaitable<bool> delay(Duration duration) const {
    if (duration == Duration::zero()) co_return true;
    const Context until_stopped = context.with_cancel(stopping.token());
    co_return (co_await until_stopped.sleep(duration)).has_value();
  }
};

class Network::Way final : public http::Transport {
 public:
  Way(Network& network, std::string from) : network_(network), from_(std::move(from)) {}

  Task<http::Response> send(const Context& context, http::Request& request) override {
    return network_.link_rate_ == 0 ? send_whole(context, request) : stream(context, request);
  }
  Task<void> close() override { co_return Result<void>(); }

 private:
  /// Fails unless the start of a request gets through to `to`.
  Task<void> reach(const Context& context, const std::string& to) {
    if (!network_.blocked_[{from_, to}]) co_return co_await network_.travel(context, from_, to);
    co_await network_.wait(context);
    co_return broken_connection();
  }

  Task<http::Response> stream(const Context& context, http::Request& request) {
    const std::string& to = request.endpoint.host;
    GODWIT_CO_CHECK(co_await reach(context, to));
    const auto state = [&network = network_, from = from_, to] {
      if (network.is_cut(from) || network.is_cut(to)) return PathState::cut;
      const bool is_stalled = network.hosts_.at(to)->stalled_until > network.world_.mono_now();
      return is_stalled ? PathState::stalled : PathState::open;
    };
    const auto connection =
        std::make_shared<Connection>(request, network_.link(from_, to), network_.link(to, from_),
                                     Path{&network_.world_, network_.round_trip_ / 2, state});
    Host& host = *network_.hosts_.at(to);
    host.answers.spawn(host.serve(connection, request.endpoint.port));
    GODWIT_CO_TRY(http::Response response, co_await connection->call(context, request));
    auto arrived = co_await network_.travel(context, to, from_);
    if (!arrived) co_return fail(std::move(arrived).error().with(godwit::Outcome::unknown));
    co_return response;
  }

  Task<http::Response> send_whole(const Context& context, http::Request& request) {
    const std::string& to = request.endpoint.host;
    const auto call = std::make_shared<Asked>();
    call->port = request.endpoint.port;
    call->head = {.method = request.method, .target = request.target, .headers = request.headers};
    GODWIT_CO_TRY(call->body, co_await read_all(*request.body, request.body_size));
    network_.traffic_ += call->body.size();
    GODWIT_CO_CHECK(co_await reach(context, to));
    const std::string name = request.target.substr(request.target.rfind('/') + 1);
    if (const auto delayed = network_.delayed_.extract({to, name})) {
      Host& host = *network_.hosts_.at(to);
      call->stopping = host.stopping.token();
      host.answers.spawn(host.answer(call, delayed.mapped()));
      co_return fail(Error(Code::timed_out, "no response").with(godwit::Outcome::unknown));
    }
    auto answer = co_await deliver(context, to, call);
    if (!answer) co_return fail(std::move(answer).error().with(godwit::Outcome::unknown));
    co_return answer;
  }

  Task<http::Response> deliver(const Context& context, const std::string& to,
                               std::shared_ptr<Asked> call) {
    Host& host = *network_.hosts_.at(to);
    call->stopping = host.stopping.token();
    host.answers.spawn(host.answer(call, network_.round_trip_ / 2));
    const CancelScope until(context, call->over.token());
    while (!call->over.token().cancelled()) {
      co_await network_.wait(until.context());
      GODWIT_CO_CHECK(context.check());
      if (network_.is_cut(from_) || network_.is_cut(to)) co_return broken_connection();
      const bool is_stalled = network_.hosts_.at(to)->remaining_stall() > Duration::zero();
      if (is_stalled && !call->over.token().cancelled()) co_return broken_connection();
    }
    GODWIT_CO_CHECK(co_await network_.travel(context, to, from_));
    if (!call->is_whole) co_return broken_connection();
    http::ServerResponse& answer = call->answer;
    network_.traffic_ += answer.body.size();
    co_return http::Response{.status = answer.status,
                             .headers = std::move(answer.headers),
                             .body = std::make_unique<MemoryBody>(std::move(answer.body))};
  }

  Network& network_;
  const std::string from_;
};

Network::Network(World& world) : world_(world) {}
Network::~Network() = default;

void Network::connect(const std::string& host, http::Handler handler) {
  hosts_[host] = std::make_unique<Host>(world_, std::move(handler));
}

void Network::listen(const std::string& host, int port, http::Handler handler) {
  hosts_.at(host)->ports[port] = std::move(handler);
}

void Network::cut(const std::string& host, bool is_cut) {
  const auto found = hosts_.find(host);
  if (found != hosts_.end()) found->second->is_cut = is_cut;
}

void Network::stall(const std::string& host, Duration duration) {
  hosts_.at(host)->stalled_until = world_.mono_now() + duration;
}

Link& Network::link(const std::string& from, const std::string& to) {
  return links_.try_emplace({from, to}, world_, link_rate_).first->second;
}

std::map<std::pair<std::string, std::string>, Bytes> Network::carried() const {
  std::map<std::pair<std::string, std::string>, Bytes> bytes;
  for (const auto& [sites, link] : links_) bytes[sites] = link.carried();
  return bytes;
}

bool Network::is_cut(const std::string& host) const {
  const auto found = hosts_.find(host);
  return found == hosts_.end() || found->second->is_cut;
}

asio::awaitable<void> Network::disconnect(const std::string& host) {
  hosts_.at(host)->is_cut = true;
  hosts_.at(host)->stopping.cancel();
  co_await hosts_.at(host)->answers.join();
  hosts_.erase(host);
}

http::Transport& Network::of(const std::string& host) {
  auto& way = ways_[host];
  if (!way) way = std::make_unique<Way>(*this, host);
  return *way;
}

/// Waits for a peer that stays silent, until the timeout or the deadline.
asio::awaitable<void> Network::wait(const Context& context) {
  const MonoTime until = std::min(context.deadline(), context.world().mono_now() + kSilence);
  (void)co_await context.world().sleep_until(until, context.cancel());
}

/// Waits for the random part of a message's latency, and decides whether the message is lost.
Task<void> Network::travel(const Context& context, const std::string& from, const std::string& to) {
  const Duration jitter = round_trip_ == Duration::zero() ? kMaxLanLatency : round_trip_ / 10;
  GODWIT_CO_CHECK(co_await context.sleep(up_to(world_, jitter)));
  if (refusing_[to] && !is_cut(from)) {
    co_return fail(http::connection_refused("refused"));
  }
  const bool is_lost = happens(world_, lost_);
  if (!is_lost && !is_cut(from) && !is_cut(to)) co_return Result<void>();
  // The connection either fails immediately or times out.
  if (refusing_[from] || world_.random() % 2 == 0) co_return broken_connection();
  co_await wait(context);
  co_return broken_connection();
}

}  // namespace godwit::sim
