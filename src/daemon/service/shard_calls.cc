#include "daemon/service/shard_calls.h"

#include <fmt/format.h>

#include "coordination/incident_watch.h"
#include "daemon/service/group_view.h"
#include "daemon/service/shapes.h"
#include "node/calls/combine_rules.h"
#include "objects/uploads_table.h"

namespace godwit::daemon {
namespace {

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

Task<void> read_keys(objects::Registry& registry) { return registry.keys().refresh(); }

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

void combine(JobLists& all, const JobLists& part) {
  using namespace combining;
  using T = JobLists;
  by_rules(all, part, per_key(kNested)(&T::by_node), kAppend(&T::unreachable));
}

void add_node(JobLists& all, const std::string& store, const Result<JobLists>& reply) {
  if (reply && reply->by_node.contains("")) {
    all.by_node[store] = reply->by_node.at("");
  } else {
    all.unreachable.push_back(store);
  }
}

void combine(Reencrypted& all, const Reencrypted& part) {
  using namespace combining;
  using T = Reencrypted;
  by_rules(all, part, kSum(&T::changed, &T::outdated, &T::unreadable));
}

void add_node(Observation& all, const std::string& store, const Result<Observation>& reply) {
  // Every node judges the health and the lag of all stores itself.
  using enum Problem;
  constexpr std::array kSeenByOneNode{writes_refused,
                                      coordinator,
                                      etcd_member,
                                      one_copy_written,
                                      scan,
                                      conflicts,
                                      set_aside,
                                      removals_held,
                                      holes,
                                      unreadable,
                                      damaged,
                                      background,
                                      dead_letters,
                                      differs,
                                      extra,
                                      certificate_expiring,
                                      certificate_expired,
                                      secret_of_records,
                                      low_space,
                                      access_log};
  if (!all.status) return;
  if (!reply || !reply->status) {
    if (std::ranges::count(outages_in(*all.status), store, &Incident::store) > 0) return;
    all.problems.push_back(
        describe(node_silent, {.group = all.status->name, .resource = store},
                 fmt::format("the node of {} has not reported its status", store)));
    return;
  }
  add_node(*all.status, store, *reply->status);
  std::vector<Attention> theirs;
  for (const Attention& problem : reply->problems) {
    if (std::ranges::none_of(kSeenByOneNode, [&](Problem kind) { return problem.is(kind); }))
      continue;
    theirs.emplace_back(problem).message += fmt::format(" (reported by the node of {})", store);
  }
  add_new_problems(all.problems, std::move(theirs));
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

Task<std::map<std::string, std::string>> readiness(ShardCall& call) {
  bool is_started = call.shard.is_open();
  if (is_started && call.shard.s3() != nullptr)
    is_started = (co_await call.shard.s3()->is_loaded()).value_or(false);
  std::map<std::string, std::string> words;
  for (const auto& [name, group] : call.shard.groups().all()) {
    std::string& word = words[name] = group.failure ? "not_served" : "opening";
    if (!group.host) continue;
    const Result<GroupStatus> now = co_await group.host->status();
    word = now ? readiness_of(*now, *group.config) : "no_store";
    if (word == "open" && !is_started) word = "starting";
  }
  co_return words;
}

Task<Observation> observe(ShardCall& call) {
  if (!call.shard.groups().all().contains(call.origin.group)) co_return fail(call.group().error());
  const NodeState node = co_await call.shard.state();
  co_return co_await call.shard.groups().all().at(call.origin.group).observe(node);
}

Task<ObjectPage> list(ShardCall& call, const objects::PageQuery& query,
                      const ReadOptions& options) {
  objects::DataKeys* const keys =
      call.shard.s3() == nullptr ? nullptr : call.shard.s3()->data_keys(call.origin.group);
  GODWIT_CO_TRY(ServedGroup * served, call.group());
  co_return co_await served->host->call(list_group_page, keys, query, options);
}

Task<ObjectCount> usage(ShardCall& call, const std::string& prefix) {
  GODWIT_CO_TRY(ServedGroup * served, call.group());
  co_return co_await served->host->call(count_below, prefix, call.origin.request_id);
}

Task<Entries> uploads(ShardCall& call, const std::string& prefix) {
  GODWIT_CO_TRY(ServedGroup * served, call.group());
  co_return co_await served->host->call(open_uploads_below, prefix, call.origin.request_id);
}

Task<Entries> buckets(ShardCall& call) {
  GODWIT_CO_TRY(S3Endpoint* const s3, call.shard.find_s3());
  co_return co_await s3->call(describe_buckets, call.origin.request_id);
}

Task<std::uint64_t> last_job(ShardCall& call) { co_return call.shard.jobs().last_number(); }

Task<JobView> start_job(ShardCall& call, const JobRequest& request) {
  GODWIT_CO_TRY(ServedGroup * served, call.shard.groups().find(request.group));
  GODWIT_CO_CHECK(call.shard.jobs().start(*served, request));
  co_return call.shard.jobs().find(request.number);
}

Task<JobView> job(ShardCall& call, std::uint64_t number) {
  co_return call.shard.jobs().find(number);
}

Task<JobLists> jobs(ShardCall& call) {
  std::vector<JobView> own = call.shard.jobs().list();
  std::erase_if(own,
                [&call](const JobView& job) { return job.request.group != call.origin.group; });
  JobLists lists;
  lists.by_node[""] = std::move(own);
  co_return lists;
}

Task<void> cancel_job(ShardCall& call, std::uint64_t number) {
  co_return call.shard.jobs().cancel(number);
}

Task<void> offer(ShardCall& call, std::vector<Change> changes) {
  GODWIT_CO_TRY(ServedGroup * served, call.group());
  if (!served->detector) co_return fail(Code::unavailable, "the shard does not detect changes");
  std::erase_if(changes,
                [&](const Change& change) { return !call.shard.shard().holds(change.key); });
  co_return served->detector->offer(std::move(changes));
}

Task<void> refresh_keys(ShardCall& call) {
  GODWIT_CO_TRY(S3Endpoint* const s3, call.shard.find_s3());
  co_return co_await s3->call(read_keys);
}

Task<Reencrypted> reencrypt(ShardCall& call, const Reencryption& request) {
  GODWIT_CO_TRY(S3Endpoint* const s3, call.shard.find_s3());
  co_await call.shard.check_secret();
  const NodeState node = co_await call.shard.state();
  for (const auto& [group, stores] : node.other_secrets) {
    if (stores.empty()) continue;
    co_return fail(Error(Code::precondition_failed,
                         fmt::format("the node of '{}' has another cluster_secret", stores.front()))
                       .with_hint("give all nodes the same cluster_secret, and reload them"));
  }
  co_return co_await s3->call(reencrypt_records, request);
}

}  // namespace shard_calls
}  // namespace godwit::daemon
