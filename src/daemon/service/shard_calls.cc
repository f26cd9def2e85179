#include "daemon/service/shard_calls.h"

#include <fmt/format.h>

#include "base/checksum.h"
#include "base/version.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"
#include "node/calls/combine_rules.h"
#include "objects/uploads_table.h"

namespace godwit::daemon {
namespace {

std::string path_of_call(const node::CallInfo& call) {
  return fmt::format("{}{}", kShardCallPath, call.name);
}

template <auto function>
Task<std::string> run_encoded(ServedShard& shard, const std::string& encoded) {
  GODWIT_CO_TRY(
      auto arguments,
      node::codec::decode_arguments<typename node::CallType<function>::Arguments>(encoded));
  const auto start = [&shard](auto&... each) { return function(shard, each...); };
  const auto result = co_await std::apply(start, arguments);
  if (!result) co_return fail(result.error());
  if constexpr (std::is_void_v<node::ValueOf<function>>) {
    co_return std::string();
  } else {
    co_return node::codec::encode(*result);
  }
}

using EncodedHandlers =
    std::map<std::string, Task<std::string> (*)(ServedShard&, const std::string&)>;

template <auto function>
EncodedHandlers::value_type encoded_handler(node::CallType<function> type) {
  return {path_of_call(type.info()), run_encoded<function>};
}

Task<std::string> run_shard_call(ServedShard& shard, http::Exchange& exchange) {
  static const auto handlers = std::apply(
      [](auto... types) { return EncodedHandlers{encoded_handler(types)...}; }, kShardCalls);
  const http::RequestHead& head = exchange.head();
  const auto handler = handlers.find(head.target);
  if (handler == handlers.end()) {
    co_return fail(
        Error(Code::unsupported,
              fmt::format("the shard's owner runs godwit {}, which lacks this call", kVersion))
            .with_hint("finish the upgrade of the region's nodes"));
  }
  std::string arguments =
      head.headers.find(http::kArgumentsHeader).and_then(from_base64).value_or("");
  if (head.method == "POST") {
    GODWIT_CO_TRY(arguments, co_await exchange.read_body(node::codec::kMaxFrameSize));
  }
  co_return co_await handler->second(shard, arguments);
}

/// Returns nullopt for an entry of an `EventRecord` whose type this release does not know.
std::optional<Event> parse_saved_event(Json saved) {
  const auto text = [&saved](const char* name) {
    return saved[name].is_string() ? saved[name].get<std::string>() : "";
  };
  const auto type = parse_enum<EventType>("event", text("event"));
  if (!type || !saved["at_ms"].is_number()) return std::nullopt;
  return Event{.number = saved["number"].get<std::uint64_t>(),
               .type = *type,
               .at = WallTime(std::chrono::milliseconds(saved["at_ms"].get<std::int64_t>())),
               .target = text("target"),
               .key = text("key"),
               .message = text("message"),
               .failed = saved["failed"] == true,
               .problem = text("problem")};
}

// The functions below run on the thread of the group or of the gateway.

Task<ObjectPage> list_group_page(node::Session& session, objects::DataKeys* data_keys,
                                 const objects::PageQuery& query, const ReadOptions& options) {
  objects::Bucket keys = whole_group(session, options);
  keys.data_keys = data_keys;
  GODWIT_CO_TRY(objects::ListPage listed, co_await keys.list(query));
  ObjectPage page{.entries = std::move(listed.entries)};
  if (listed.is_truncated) page.end = page.entries.empty() ? query.after : page.entries.back().key;
  co_return page;
}

Task<ObjectCount> count_below(node::Session& session, const std::string& prefix,
                              const std::string& request_id) {
  objects::Bucket keys = whole_group(session, {.request_id = request_id});
  keys.prefix = prefix;
  GODWIT_CO_TRY(const group::Usage usage, co_await keys.usage());
  co_return ObjectCount{usage.objects, usage.bytes};
}

Task<Entries> open_uploads_below(node::Session& session, const std::string& prefix,
                                 const std::string& request_id) {
  objects::Bucket keys = whole_group(session, {.request_id = request_id});
  keys.has_primary = session.has_primary();
  const objects::UploadTable table(keys);
  GODWIT_CO_TRY(const auto records,
                co_await table.read_below(std::string(replica::kUploadRecords)));
  const WallTime now = session.world().wall_now();
  Entries uploads;
  for (const auto& [key, text] : records) {
    GODWIT_CO_TRY(const auto record, replica::decode_upload(text));
    if (!record.is_open() || !record.key.starts_with(prefix)) continue;
    const auto age = std::chrono::floor<std::chrono::milliseconds>(now - record.changed);
    uploads.texts[key] = dump(Json{{"id", replica::upload_id_in(key)},
                                   {"key", record.key},
                                   {"age_ms", std::max<std::int64_t>(age.count(), 0)}});
  }
  co_return uploads;
}

Task<Entries> describe_buckets(objects::Registry& registry, const std::string& request_id) {
  GODWIT_CO_TRY(const auto all, objects::to_result(co_await registry.buckets().all(request_id)));
  Entries buckets;
  for (const objects::BucketInfo& bucket : all) {
    // The usage stays unknown if the bucket's group is unavailable.
    const auto info = co_await registry.buckets().info(bucket.name, request_id);
    buckets.texts[bucket.name] = shape_of(info ? *info : bucket).text();
  }
  co_return buckets;
}

Task<Reencrypted> reencrypt_records(objects::Registry& registry, const Reencryption& request) {
  const auto lost = request.discards_lost ? objects::LostAcls::discard : objects::LostAcls::keep;
  GODWIT_CO_TRY(const std::uint64_t changed, co_await registry.reencrypt(lost, request.request_id));
  const objects::SecretUse use = registry.secret_use();
  co_return Reencrypted{changed, use.outdated, use.unreadable};
}

}  // namespace

void combine(ObjectPage& all, const ObjectPage& part) {
  using namespace combining;
  using T = ObjectPage;
  by_rules(all, part, kNested(&T::entries), if_any_has(kMin)(&T::end));
  std::erase_if(all.entries,
                [&all](const ListEntry& entry) { return all.end && entry.key > *all.end; });
}

void combine(ObjectCount& all, const ObjectCount& part) {
  using namespace combining;
  using T = ObjectCount;
  by_rules(all, part, kSum(&T::objects, &T::bytes));
}

void combine(Entries& all, const Entries& part) {
  using namespace combining;
  using T = Entries;
  by_rules(all, part, kAppend(&T::texts));
}

void combine(Reencrypted& all, const Reencrypted& part) {
  using namespace combining;
  using T = Reencrypted;
  by_rules(all, part, kSum(&T::changed, &T::outdated, &T::unreadable));
}

Json Entries::json() const {
  Json list = Json::array();
  for (const auto& [name, text] : texts) list.push_back(Json::parse(text, nullptr, false));
  return list;
}

objects::Bucket whole_group(node::Session& session, ReadOptions reads) {
  if (reads.region.empty()) reads.region = session.region();
  return {.group = &session.group(),
          .context = session.streaming_context({}, reads.request_id),
          .timeout = reads.timeout == Duration::zero() ? session.call_timeout() : reads.timeout,
          .reads = reads};
}

namespace shard_calls {

Task<std::map<std::string, std::string>> readiness(ServedShard& shard) {
  bool is_started = shard.is_open();
  if (is_started && shard.s3() != nullptr)
    is_started = (co_await shard.s3()->is_loaded()).value_or(false);
  std::map<std::string, std::string> words;
  for (const auto& [name, group] : shard.groups().all()) {
    std::string& word = words[name] = group.failure ? "not_served" : "opening";
    if (!group.host) continue;
    const Result<GroupStatus> now = co_await group.host->status();
    word = now ? readiness_of(*now, *group.config) : "no_store";
    if (word == "open" && !is_started) word = "starting";
  }
  co_return words;
}

Task<Observation> observe(ServedShard& shard, const std::string& group) {
  if (!shard.groups().all().contains(group)) co_return fail(shard.groups().find(group).error());
  const NodeState node = co_await shard.state();
  co_return co_await shard.groups().all().at(group).observe(node);
}

Task<GroupStatus> status(ServedShard& shard, const std::string& group) {
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(group));
  co_return co_await served->host->status();
}

Task<ReplicationMetrics> metrics(ServedShard& shard, const std::string& group) {
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(group));
  co_return co_await served->host->metrics();
}

Task<std::vector<Event>> events(ServedShard& shard, const std::string& group, std::uint64_t after,
                                Writes writes) {
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(group));
  std::vector<Event> all;
  for (const Json& saved : served->record->all()) {
    if (auto event = parse_saved_event(saved)) all.push_back(*std::move(event));
  }
  if (writes == Writes::all) {
    GODWIT_CO_TRY(const std::vector<Event> recent, co_await served->host->recent_events());
    std::ranges::copy_if(recent, std::back_inserter(all), [](const Event& event) {
      return event.type == EventType::write_replicated;
    });
  }
  std::erase_if(all, [after](const Event& event) { return event.number <= after; });
  co_return all;
}

Task<std::vector<Event>> recent_events(ServedShard& shard, const std::string& group,
                                       std::uint64_t after) {
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(group));
  co_return co_await served->host->call(node::calls::events, after);
}

Task<std::vector<StoreProbe>> probe(ServedShard& shard, const std::string& group) {
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(group));
  co_return co_await served->host->call(node::probe);
}

Task<ObjectPage> list(ServedShard& shard, const std::string& group, const objects::PageQuery& query,
                      const ReadOptions& options) {
  objects::DataKeys* const keys = shard.s3() == nullptr ? nullptr : shard.s3()->data_keys(group);
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(group));
  co_return co_await served->host->call(list_group_page, keys, query, options);
}

Task<ObjectCount> usage(ServedShard& shard, const std::string& group, const std::string& prefix,
                        const std::string& request_id) {
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(group));
  co_return co_await served->host->call(count_below, prefix, request_id);
}

Task<Entries> uploads(ServedShard& shard, const std::string& group, const std::string& prefix,
                      const std::string& request_id) {
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(group));
  co_return co_await served->host->call(open_uploads_below, prefix, request_id);
}

Task<Entries> buckets(ServedShard& shard, const std::string& request_id) {
  GODWIT_CO_TRY(S3Endpoint* const s3, shard.find_s3());
  co_return co_await s3->call(describe_buckets, request_id);
}

Task<ReviewPage> review(ServedShard& shard, const std::string& group, const ReviewQuery& query) {
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(group));
  co_return co_await served->host->call(node::review, query);
}

Task<std::uint64_t> last_job(ServedShard& shard) { co_return shard.jobs().last_number(); }

Task<JobView> start_job(ServedShard& shard, const JobRequest& request) {
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(request.group));
  GODWIT_CO_CHECK(shard.jobs().start(*served, request));
  co_return shard.jobs().find(request.number);
}

Task<JobView> job(ServedShard& shard, std::uint64_t number) { co_return shard.jobs().find(number); }

Task<std::vector<JobView>> jobs(ServedShard& shard) { co_return shard.jobs().list(); }

Task<void> cancel_job(ServedShard& shard, std::uint64_t number) {
  co_return shard.jobs().cancel(number);
}

Task<MoveReport> move_primary(ServedShard& shard, const std::string& group,
                              const MoveOptions& options) {
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(group));
  co_return co_await served->host->call(node::move_primary, options);
}

Task<void> offer(ServedShard& shard, const std::string& group, std::vector<Change> changes) {
  GODWIT_CO_TRY(ServedGroup * served, shard.groups().find(group));
  if (!served->detector) co_return fail(Code::unavailable, "the shard does not detect changes");
  std::erase_if(changes, [&](const Change& change) { return !shard.shard().holds(change.key); });
  co_return served->detector->offer(std::move(changes));
}

Task<Reencrypted> reencrypt(ServedShard& shard, const Reencryption& request) {
  GODWIT_CO_TRY(S3Endpoint* const s3, shard.find_s3());
  co_await shard.check_secret();
  const NodeState node = co_await shard.state();
  for (const auto& [group, stores] : node.other_secrets) {
    if (stores.empty()) continue;
    co_return fail(Error(Code::precondition_failed,
                         fmt::format("the node of '{}' has another cluster_secret", stores.front()))
                       .with_hint("give all nodes the same cluster_secret, and reload them"));
  }
  co_return co_await s3->call(reencrypt_records, request);
}

}  // namespace shard_calls

ShardCalls::ShardCalls(Service& service)
    : service_(service), context_(service.world()), count_(service.config().layout.shards) {}

ShardCalls ShardCalls::within(Duration timeout, CancelToken cancel) const {
  ShardCalls limited = *this;
  limited.context_ = context_.with_timeout(timeout).with_cancel(std::move(cancel));
  limited.patience_ = {};
  return limited;
}

ShardCalls ShardCalls::below(std::string_view prefix) const {
  ShardCalls selected = *this;
  if (!prefix.contains('/')) return selected;
  selected.first_ = Shard{.count = service_.config().layout.shards}.index_of(prefix);
  selected.count_ = 1;
  return selected;
}

ServedShard* ShardCalls::fixed(std::uint32_t index) const {
  return service_.has_fixed_shards() ? service_.shard(index).get() : nullptr;
}

Task<std::string> ShardCalls::send(std::uint32_t index, node::CallInfo call,
                                   std::string arguments) const {
  // The tunnel repeats a GET, and gives a POST a permit.
  const bool is_write = call.kind == node::CallKind::write;
  peers::Tunnelled request{peers::Door::api,
                           index,
                           {is_write ? "POST" : "GET", path_of_call(call)},
                           is_write ? arguments.size() : 0};
  if (!is_write) request.head.headers.set(http::kArgumentsHeader, to_base64(as_bytes(arguments)));
  ViewBody body(as_bytes(arguments));
  GODWIT_CO_TRY(const http::Response response,
                co_await service_.router().tunnels().open(context_, request,
                                                          is_write ? &body : nullptr, patience_));
  auto answer = co_await read_all(*response.body, node::codec::kMaxFrameSize);
  if (!answer)
    co_return fail(
        std::move(answer).error().with(is_write ? Outcome::unknown : Outcome::not_applied));
  if (response.status == 200) co_return answer;
  const auto error = node::codec::decode<std::optional<Error>>(*answer);
  if (error && *error) co_return fail(**error);
  co_return fail(Code::unavailable,
                 fmt::format("a node responded with status {}", response.status));
}

asio::awaitable<void> answer_shard_call(ServedShard& shard, http::Exchange& exchange) {
  Result<std::string> answer = co_await run_shard_call(shard, exchange);
  http::ServerResponse response{.status = answer ? 200U : 422U};
  response.body = answer ? *std::move(answer) : node::codec::encode(std::optional(answer.error()));
  std::ignore =
      co_await exchange.respond(std::move(response));  // the caller reports a lost response
}

}  // namespace godwit::daemon
