#include "daemon/front/group_api.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/integer.h"
#include "base/text.h"
#include "daemon/changes/s3_events.h"
#include "daemon/common/console.h"
#include "daemon/common/process_metrics.h"
#include "daemon/common/serve.h"
#include "daemon/front/merge.h"
#include "http/url.h"

namespace godwit::daemon {
namespace {

/// How long a health check and a status wait for a shard.
constexpr Duration kShardHealthTimeout = std::chrono::milliseconds(700);
constexpr Duration kShardStatusTimeout = std::chrono::seconds(3);
constexpr Bytes kMaxShardResponse = 64 * kMiB;

/// A request to the API of a shard.
struct Question {
  std::string method;
  std::string path;
  std::map<std::string, std::string> query = {};
  std::string body = {};
  std::optional<Duration> timeout = {};  ///< if set, a missing owner is not awaited
};

using Replies = std::vector<Reply>;

bool has_failed(const Reply& reply) { return reply.status >= 400 && reply.body.contains("error"); }

/// Returns the first error, or else the merged responses.
Reply merged(Replies replies) {
  Reply sum;
  for (Reply& reply : replies) {
    if (has_failed(reply)) return std::move(reply);
    sum.status = std::max(sum.status, reply.status);
    merge_into(sum.body, reply.body);
  }
  return sum;
}

Task<Reply> read_reply(Task<http::Response> call) {
  GODWIT_CO_TRY(const http::Response response, co_await std::move(call));
  GODWIT_CO_TRY(const std::string text, co_await read_all(*response.body, kMaxShardResponse));
  Reply reply{.status = response.status};
  if (reply.status == 204) co_return reply;
  reply.body = Json::parse(text, nullptr, false);
  if (reply.body.is_object()) co_return reply;
  co_return fail(Code::unavailable, fmt::format("a node responded with status {}", reply.status));
}

ShardsObservation observation_of(const ShardedGroup& group, const Replies& statuses) {
  ShardsObservation seen;
  for (std::uint32_t shard = 0; shard < statuses.size(); ++shard)
    seen.shards.push_back({group.addresses.owner_of(shard).node, statuses[shard].body});
  std::vector<std::string> absent_nodes;
  for (const auto& [node, region] : group.config.layout.sharing_nodes) {
    if (!group.addresses.owners.candidates_in(region).contains(node)) absent_nodes.push_back(node);
  }
  seen.problems = sharding_problems(group.config.groups.front().name, seen.shards, absent_nodes);
  return seen;
}

asio::awaitable<Reply> status_of_shard(Context context, ShardedGroup group, std::uint32_t shard) {
  const std::string path = "/api/v1/groups/" + group.config.groups.front().name;
  const Tunnelled call{Door::api, shard, {"GET", path}, 0};
  Result<Reply> reply = co_await read_reply(group.tunnels.open(context, call, nullptr, Duration()));
  co_return reply ? *std::move(reply) : error_reply(reply.error(), "");
}

/// One request. Each public function is the strategy of some routes.
class GroupCall {
 public:
  GroupCall(const ShardedGroup& group, ApiRequest& request)
      : group_(group), request_(request), shards_{.count = group.config.layout.shards} {
    const http::RequestHead& head = request.exchange.head();
    question_ = {head.method, head.target.substr(0, head.target.find('?')), request.query};
    if (!request.body.is_null()) question_.body = dump(request.body);
  }

  Task<Reply> by_subject();
  Task<Reply> stream_object();
  Task<Reply> at_first_shard() { co_return co_await ask(0, question_); }
  Task<Reply> shard_by_shard();
  Task<Reply> wherever_found();
  Task<Reply> list_objects();
  Task<Reply> list_sorted();
  Task<Reply> status();
  Task<Reply> diagnose();
  Task<Reply> health();
  Task<Reply> describe_node();
  Task<Reply> metrics();
  Task<Reply> follow_events();
  Task<Reply> move_primary();
  Task<Reply> start_job();
  Task<Reply> list_jobs();
  Task<Reply> cancel_job();
  Task<Reply> reencrypt();
  Task<Reply> hook();
  Task<Reply> reload();

 private:
  [[nodiscard]] std::string parameter(const std::string& name) const;
  [[nodiscard]] std::size_t limit(std::size_t usual) const {
    return std::clamp<std::size_t>(parse_integer<std::size_t>(parameter("limit")).value_or(usual),
                                   1, 1000);
  }
  [[nodiscard]] std::optional<std::uint32_t> subject() const;
  [[nodiscard]] Tunnelled tunnelled(std::uint32_t shard, const Question& question) const;
  [[nodiscard]] Task<http::Response> open(Context context, std::uint32_t shard,
                                          const Question& question);
  [[nodiscard]] asio::awaitable<Reply> ask(std::uint32_t shard, Question question);
  [[nodiscard]] asio::awaitable<Replies> ask_all(Question question);
  [[nodiscard]] asio::awaitable<void> collect_events(Context context, std::uint32_t shard,
                                                     std::string& events,
                                                     ConditionVariable& changed);
  [[nodiscard]] const GroupConfig& config() const { return group_.config.groups.front(); }

  const ShardedGroup& group_;
  ApiRequest& request_;
  const Shard shards_;
  const Context context_{group_.front.world()};
  Question question_;
};

/// Returns a text from the path, the body or the query, or "".
std::string GroupCall::parameter(const std::string& name) const {
  if (request_.path.contains(name)) return request_.path.at(name);
  const auto field = request_.body.find(name);
  return field != request_.body.end() && field->is_string() ? field->get<std::string>()
                                                            : request_.argument(name);
}

/// Returns the only shard that the request concerns, if there is one.
std::optional<std::uint32_t> GroupCall::subject() const {
  for (const char* const name : {"bucket", "name", "key"}) {
    if (const std::string text = parameter(name); !text.empty()) return shards_.index_of(text);
  }
  const std::string prefix = parameter("prefix");
  if (prefix.contains('/') || shards_.is_whole()) return shards_.index_of(prefix);
  return std::nullopt;
}

Tunnelled GroupCall::tunnelled(std::uint32_t shard, const Question& question) const {
  Tunnelled call{Door::api, shard, {question.method, question.path}, question.body.size()};
  for (char separator = '?'; const auto& [name, value] : question.query) {
    call.head.target += fmt::format("{}{}={}", std::exchange(separator, '&'), name,
                                    http::uri_encode(value, http::Slash::keep));
  }
  call.head.peer = request_.exchange.head().peer;
  call.head.headers.set("X-Request-Id", request_.id);
  return call;
}

Task<http::Response> GroupCall::open(Context context, std::uint32_t shard,
                                     const Question& question) {
  ViewBody body(as_bytes(question.body));
  if (question.timeout) context = context.with_timeout(*question.timeout);
  co_return co_await group_.tunnels.open(context, tunnelled(shard, question),
                                         question.body.empty() ? nullptr : &body,
                                         question.timeout ? Duration() : kOwnerPatience);
}

asio::awaitable<Reply> GroupCall::ask(std::uint32_t shard, Question question) {
  Result<Reply> reply = co_await read_reply(open(context_, shard, question));
  co_return reply ? *std::move(reply) : error_reply(reply.error(), request_.id);
}

asio::awaitable<Replies> GroupCall::ask_all(Question question) {
  Replies replies(shards_.count);
  TaskGroup calls(context_.world().executor());
  for (std::uint32_t shard = 0; shard < shards_.count; ++shard)
    calls.spawn(store_result(ask(shard, question), replies[shard]));
  co_await calls.join();
  co_return replies;
}

// Objects, buckets and lists.

Task<Reply> GroupCall::by_subject() {
  if (const auto shard = subject()) co_return co_await ask(*shard, question_);
  if (parse_integer<std::uint64_t>(parameter("after")) > 0U)
    co_return fail(Code::invalid_argument,
                   "'after' does not apply: each shard has its own numbers");
  co_return merged(co_await ask_all(question_));
}

Task<Reply> GroupCall::stream_object() {
  http::Exchange& exchange = request_.exchange;
  Tunnelled call{Door::api, subject().value_or(0), exchange.head(), exchange.body_size()};
  call.head.headers.remove("Authorization");
  call.head.headers.set("X-Request-Id", request_.id);
  GODWIT_CO_TRY(const unsigned status, co_await group_.tunnels.relay(exchange, call));
  co_return Reply{.status = status, .sent = true};
}

/// Returns the pages of one shard after another. A cursor is "SHARD:CURSOR".
Task<Reply> GroupCall::shard_by_shard() {
  if (subject()) co_return co_await by_subject();
  const std::string cursor = parameter("start_after");
  std::string_view rest = cursor;
  const std::uint32_t shard =
      cursor.empty() ? 0
                     : parse_integer<std::uint32_t>(take_until(rest, ':')).value_or(shards_.count);
  if (shard >= shards_.count)
    co_return fail(Code::invalid_argument, "'start_after' must be the 'next' of the previous page");
  if (request_.body.is_null()) {
    question_.query["start_after"] = rest;
  } else {
    request_.body["start_after"] = rest;
    question_.body = dump(request_.body);
  }
  Reply reply = co_await ask(shard, question_);
  if (has_failed(reply)) co_return reply;
  const std::string next = reply.body.value("next", "");
  const std::uint32_t following = next.empty() ? shard + 1 : shard;
  if (following < shards_.count) reply.body["next"] = fmt::format("{}:{}", following, next);
  co_return reply;
}

/// Serves a request about an ID, which does not reveal its shard.
Task<Reply> GroupCall::wherever_found() {
  Replies replies = co_await ask_all(question_);
  Reply first = replies.front();
  std::erase_if(replies, [](const Reply& reply) { return reply.status == 404; });
  co_return replies.empty() ? std::move(first) : merged(std::move(replies));
}

Task<Reply> GroupCall::list_objects() {
  if (subject()) co_return co_await by_subject();
  std::vector<Json> pages;
  for (Replies replies = co_await ask_all(question_); Reply & reply : replies) {
    if (has_failed(reply)) co_return std::move(reply);
    pages.push_back(std::move(reply.body));
  }
  co_return Reply{.body = merge_object_pages(pages, limit(1000))};
}

Task<Reply> GroupCall::list_sorted() {
  GODWIT_CO_TRY(Reply reply, co_await by_subject());
  for (const auto& [list, field] :
       {std::pair("buckets", "name"), {"events", "at_ms"}, {"items", "id"}}) {
    if (!reply.body.contains(list)) continue;
    auto& entries = reply.body[list].get_ref<Json::array_t&>();
    std::ranges::stable_sort(entries,
                             [&](const Json& a, const Json& b) { return a[field] < b[field]; });
    if (reply.body.contains("items")) entries.resize(std::min(entries.size(), limit(100)));
  }
  co_return reply;
}

// Status.

Task<Reply> GroupCall::status() {
  const bool is_list = !request_.path.contains("group");
  if (is_list) question_.path += "/" + config().name;
  question_.timeout = kShardStatusTimeout;
  Replies replies = co_await ask_all(question_);
  for (Reply& reply : replies) {
    if (reply.status == 404) co_return std::move(reply);
  }
  ShardsObservation seen = observation_of(group_, replies);
  Json body = merge_status(config().name, std::move(seen.shards), seen.problems);
  if (is_list) co_return Reply{.body = {{"groups", Json::array({std::move(body)})}}};
  co_return body.value("open", false) ? Reply{.body = std::move(body)} : std::move(replies.front());
}

/// Checks the shards that are served, and reports the others as a problem.
Task<Reply> GroupCall::diagnose() {
  const ShardsObservation seen = co_await observe_shards(context_, group_);
  Replies replies(shards_.count, Reply{.body = {{"probed", false}}});
  TaskGroup calls(context_.world().executor());
  for (std::uint32_t shard = 0; shard < shards_.count; ++shard) {
    if (seen.shards[shard].is_served())
      calls.spawn(store_result(ask(shard, question_), replies[shard]));
  }
  co_await calls.join();
  Reply reply = merged(std::move(replies));
  if (!has_failed(reply)) add_to_diagnosis(reply.body, seen.problems);
  co_return reply;
}

/// Succeeds if any shard does. A load balancer would otherwise drop all nodes for one shard.
Task<Reply> GroupCall::health() {
  question_.timeout = kShardHealthTimeout;
  const Replies replies = co_await ask_all(question_);
  Reply best = *std::ranges::min_element(
      replies, {}, [](const Reply& reply) { return std::pair(has_failed(reply), reply.status); });
  if (question_.path != "/readyz") co_return best;
  if (has_failed(best))
    co_return Reply{.status = 503,
                    .body = {{"ready", false}, {"groups", {{config().name, "opening"}}}}};
  const auto differs = [&](const Reply& reply) { return reply.status != best.status; };
  if (best.status == 200 && std::ranges::any_of(replies, differs))
    best.body["groups"][config().name] = "some_shards";
  co_return best;
}

/// Reports the region's traffic, and the disks and the address of this node if it has a shard.
Task<Reply> GroupCall::describe_node() {
  question_.timeout = kShardStatusTimeout;
  Replies replies = co_await ask_all(question_);
  if (const auto own = group_.local.open_shards(); !own.empty())
    std::swap(replies[0], replies[own[0]]);
  for (Reply& reply : std::span(replies).subspan(1)) reply.body.erase("disks");
  co_return merged(std::move(replies));
}

/// Returns the metrics of this node's shards, so that a sum over all nodes counts each shard once.
Task<Reply> GroupCall::metrics() {
  group_.front.record_scrape();
  question_.timeout = kShardStatusTimeout;
  std::map<std::uint32_t, std::string> texts;
  for (const std::uint32_t shard : group_.local.open_shards()) {
    GODWIT_CO_TRY(const http::Response response, co_await open(context_, shard, question_));
    if (response.status != 200) continue;  // the shard is closing
    GODWIT_CO_TRY(texts[shard], co_await read_all(*response.body, kMaxShardResponse));
  }
  const ShardsObservation seen = co_await observe_shards(context_, group_);
  prometheus::MetricsWriter own;
  add_problems(own, "godwit_", "group", seen.problems);
  own.begin("godwit_shard_open", prometheus::Kind::gauge,
            "1 if this node serves the shard, otherwise 0.");
  for (std::uint32_t shard = 0; shard < shards_.count; ++shard)
    own.value(prometheus::label("shard", std::to_string(shard)), texts.contains(shard) ? 1 : 0);
  co_return co_await send_text(request_, kMetricsMediaType, merge_metrics(texts, own.take()));
}

/// Appends one shard's complete events to `events`, and follows the shard to its next owner.
asio::awaitable<void> GroupCall::collect_events(Context context, std::uint32_t shard,
                                                std::string& events, ConditionVariable& changed) {
  std::string piece(16 * kKiB, '\0');
  do {
    const Result<http::Response> response = co_await open(context, shard, question_);
    for (std::string text; response && response->status == 200;) {
      const auto count = co_await response->body->read(std::as_writable_bytes(std::span(piece)));
      if (count.value_or(0) == 0) break;
      const std::size_t end = text.append(piece, 0, *count).rfind("\n\n");
      if (end == std::string::npos) continue;
      if (events.size() < kMiB) events.append(text, 0, end + 2);  // a slow client misses events
      text.erase(0, end + 2);
      changed.notify_all();
    }
  } while (co_await context.sleep(std::chrono::seconds(1)));
}

Task<Reply> GroupCall::follow_events() {
  if (const std::string name = parameter("group"); !name.empty() && name != config().name)
    co_return co_await at_first_shard();
  http::ServerResponse head;
  head.headers.set("Content-Type", "text/event-stream");
  head.headers.set("Cache-Control", "no-cache");
  GODWIT_CO_CHECK(co_await request_.exchange.begin(std::move(head), {}));
  CancelSource ended(request_.exchange.stopping());
  const Context context = context_.with_cancel(ended.token());
  std::string events;
  ConditionVariable changed;
  TaskGroup readers(context.world().executor());
  for (std::uint32_t shard = 0; shard < shards_.count; ++shard)
    readers.spawn(collect_events(context, shard, events, changed));
  while (co_await changed.wait_until(context, [&] { return !events.empty(); })) {
    if (!co_await request_.exchange.send(as_bytes(std::exchange(events, {})))) break;
  }
  ended.cancel();
  co_await readers.join();
  std::ignore = co_await request_.exchange.end();  // the client may have disconnected
  co_return Reply{.sent = true, .follows = true};
}

// Changes of all shards.

/// Moves the primaries of all shards to the same store, unless they are there already.
Task<Reply> GroupCall::move_primary() {
  std::string to =
      question_.path.ends_with("/failback") ? config().configured_primary : parameter("to");
  if (to.empty()) {
    const Reply plan = co_await ask(0, {"POST", question_.path});
    if (has_failed(plan)) co_return plan;
    request_.body["to"] = to = plan.body.value("to", "");
    question_.body = dump(request_.body);
  }
  const Replies statuses = co_await ask_all({"GET", "/api/v1/groups/" + config().name});
  Replies moves;
  moves.reserve(shards_.count);
  TaskGroup calls(context_.world().executor());
  for (std::uint32_t shard = 0; shard < shards_.count; ++shard) {
    // A switchover to a shard's own primary cancels the shard's automatic failback.
    const Json& status = statuses[shard].body;
    const bool would_leave = status.contains("failback") && question_.path.ends_with("/switchover");
    if (status.value("primary", "") != to || would_leave)
      calls.spawn(store_result(ask(shard, question_), moves.emplace_back()));
  }
  co_await calls.join();
  if (moves.empty()) co_return co_await at_first_shard();
  // The first report names the former primary.
  std::ranges::partition(moves, [&to](const Reply& move) {
    return has_failed(move) || move.body.value("from", "") != to;
  });
  co_return merged(std::move(moves));
}

/// Starts a job with the same number in all shards, each with its share of `max_delete`.
Task<Reply> GroupCall::start_job() {
  Reply known = merged(co_await ask_all({"GET", "/api/v1/jobs"}));
  if (has_failed(known)) co_return known;
  std::uint64_t last = 0;
  for (const Json& job : known.body["jobs"]) last = std::max(last, job.value("id", last));
  Json& body = request_.body;
  if (!body.contains("number")) body["number"] = last + 1;
  if (body.contains("max_delete") && !subject())
    body["max_delete"] = body["max_delete"].get<std::uint64_t>() / shards_.count;
  question_.body = dump(body);
  Reply reply = merged(co_await ask_all(question_));
  if (has_failed(reply)) co_return reply;
  const std::string at = reply.body.contains("at") ? "?at=" + reply.body.value("at", "") : "";
  reply.headers.set("Location", fmt::format("/api/v1/jobs/{}{}", dump(body["number"]), at));
  co_return reply;
}

/// A shard forgets its jobs when it moves, and the other shards' results then prove nothing.
Task<Reply> GroupCall::list_jobs() {
  Replies replies = co_await ask_all(question_);
  for (Reply& reply : replies) {
    if (has_failed(reply)) co_return std::move(reply);
    for (Json& job : reply.body["jobs"]) job["shards"] = 1;
  }
  Reply reply = merged(std::move(replies));
  for (Json& job : reply.body["jobs"]) {
    if (job["shards"] != shards_.count) {
      job.update({{"state", "failed"},
                  {"all_well", false},
                  {"error", "a shard has moved to another node: run the job again"}});
      job.erase("report");
    }
    job.erase("shards");
  }
  co_return reply;
}

/// Succeeds if any shard was still running the job.
Task<Reply> GroupCall::cancel_job() {
  Replies replies = co_await ask_all(question_);
  if (!std::ranges::all_of(replies, has_failed))
    std::erase_if(replies,
                  [](const Reply& reply) { return has_failed(reply) && reply.status < 500; });
  co_return merged(std::move(replies));
}

/// Begins with shard 0, whose access keys the other shards then find up to date.
Task<Reply> GroupCall::reencrypt() {
  Replies replies;
  for (std::uint32_t shard = 0; shard < shards_.count; ++shard)
    replies.push_back(co_await ask(shard, question_));
  co_return merged(std::move(replies));
}

Task<Reply> GroupCall::hook() {
  GODWIT_CO_TRY(question_.body, co_await request_.exchange.read_body(kMaxNotificationBytes));
  co_return merged(co_await ask_all(question_));
}

/// Reloads this node, and for `at=all` every other node. Their keys are reported as "NODE: KEY".
Task<Reply> GroupCall::reload() {
  const std::string at = parameter("at");
  if (!at.empty() && at != "all")
    co_return fail(Code::invalid_argument,
                   "'at' must be 'all' here: reload one node through its own API");
  GODWIT_CO_TRY(Reply all, co_await reload_reply(group_.front, request_));
  if (at.empty()) co_return all;
  Tunnelled call = tunnelled(0, question_);
  call.door = Door::node;
  for (const auto& [name, url] : std::map(group_.config.layout.nodes)) {
    if (name == group_.addresses.node) continue;
    http::Node node = group_.addresses.credentials();
    node.endpoint = http::parse_url(url).value_or(http::Url()).endpoint;
    const Context limited = context_.with_timeout(kOwnerPatience);
    const auto reply = co_await read_reply(group_.tunnels.open_at(limited, node, call, nullptr));
    add_reload_of(name, reply ? *reply : error_reply(reply.error(), request_.id), all);
  }
  co_return all;
}

using Strategy = Task<Reply> (GroupCall::*)();

/// Returns the strategy of the first entry that ends the route's method and path.
Strategy strategy_of(const RouteInfo& route) {
  static const std::vector<std::pair<std::string_view, Strategy>> strategies{
      {"{key...}", &GroupCall::stream_object},
      {"/objects", &GroupCall::list_objects},
      {"/deleted", &GroupCall::shard_by_shard},
      {"/restore", &GroupCall::shard_by_shard},
      {"/undelete", &GroupCall::shard_by_shard},
      {"/purge", &GroupCall::shard_by_shard},
      {"/resolve", &GroupCall::wherever_found},
      {"{upload}", &GroupCall::wherever_found},
      {"/review", &GroupCall::list_sorted},
      {"/buckets", &GroupCall::list_sorted},
      {"{group}/events", &GroupCall::list_sorted},
      {"/events", &GroupCall::follow_events},
      {"/groups", &GroupCall::status},
      {"/groups/{group}", &GroupCall::status},
      {"/doctor", &GroupCall::diagnose},
      {"/readyz", &GroupCall::health},
      {"/primary/{group}/{target}", &GroupCall::health},
      {"/node", &GroupCall::describe_node},
      {"GET /metrics", &GroupCall::metrics},
      {"/failover", &GroupCall::move_primary},
      {"/switchover", &GroupCall::move_primary},
      {"/failback", &GroupCall::move_primary},
      {"{group}/jobs", &GroupCall::start_job},
      {"/jobs", &GroupCall::list_jobs},
      {"DELETE /api/v1/jobs/{job}", &GroupCall::cancel_job},
      {"/reencrypt", &GroupCall::reencrypt},
      {"/hooks/s3", &GroupCall::hook},
      {"/reload", &GroupCall::reload}};
  if (route.path.starts_with("/api/v1/keys")) return &GroupCall::at_first_shard;
  const std::string name = route.method + " " + route.path;
  for (const auto& [ending, strategy] : strategies) {
    if (name.ends_with(ending)) return strategy;
  }
  return &GroupCall::by_subject;
}

}  // namespace

asio::awaitable<ShardsObservation> observe_shards(Context context, ShardedGroup group) {
  context = context.with_timeout(kShardStatusTimeout);
  Replies statuses(group.config.layout.shards);
  TaskGroup calls(context.world().executor());
  for (std::uint32_t shard = 0; shard < statuses.size(); ++shard)
    calls.spawn(store_result(status_of_shard(context, group, shard), statuses[shard]));
  co_await calls.join();
  co_return observation_of(group, statuses);
}

Task<Reply> serve_as_one_group(ShardedGroup group, const RouteInfo& route, ApiRequest request) {
  // These routes work while no shard is open.
  if (route.path == "/healthz") co_return alive_reply();
  if (route.path == "/api/v1/role") co_return role_reply(group.front, group.config, request);
  if (route.path == "/") co_return co_await send_asset(request, assets(), "index.html");
  if (request.path.contains("file"))
    co_return co_await send_asset(request, assets(), request.path["file"]);
  if (route.path.ends_with("/openapi.json"))
    co_return co_await send_text(request, "application/json", openapi());
  if (request.path.contains("call")) {
    co_return fail(
        Error(Code::unsupported,
              "a library cannot connect to a group with shards or several nodes per region")
            .with_hint("use the S3 endpoint"));
  }
  GroupCall call(group, request);
  co_return co_await (call.*strategy_of(route))();
}

}  // namespace godwit::daemon
