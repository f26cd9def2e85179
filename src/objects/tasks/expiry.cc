#include "objects/tasks/expiry.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/duration.h"
#include "objects/tasks/lifecycle_pass.h"
#include "world/test_hooks.h"

namespace godwit::objects {
namespace {

constexpr int kPassesPerDay = 4;
/// New rules start, and failed passes are repeated, within five minutes.
constexpr int kRuleChecksPerDay = 24 * 12;
constexpr Duration kMinRuleCheckInterval = std::chrono::milliseconds(100);
/// How long a tag record may arrive ahead of its version.
constexpr int kMinTagRecordDays = 7;

void record_pass(const Group& group, const std::string& bucket, const Result<void>& result) {
  if (group.failures == nullptr) return;
  group.failures->record({fmt::format("apply the lifecycle rules of '{}'", bucket), ""}, result);
}

Task<void> sweep_all_tags(const Group& group, WallTime cutoff) {
  const Bucket whole_group{.group = group.replicas,
                           .context = group.context,
                           .timeout = group.timeout,
                           .reads = group.latest_reads(),
                           .has_primary = group.has_primary};
  std::string after;
  do {
    GODWIT_CO_TRY(after, co_await sweep_tags(whole_group, after, cutoff));
  } while (!after.empty());
  co_return Result<void>();
}

}  // namespace

struct Expiry::Schedule {
  std::string document;
  WallTime next_pass{};
  std::optional<LifecyclePass> pass;  ///< present while a pass runs
  std::uint64_t expired = 0;          ///< by that pass
};

void Expiry::start(Observer observer) {
  observer_ = std::move(observer);
  if (const std::optional<std::string> text = read_test_hook(world_, TestHook::lifecycle_day)) {
    day_ = std::clamp(parse_duration(*text).value_or(day_), kMinRuleCheckInterval, kLifecycleDay);
    log_.write(LogLevel::warning, "lifecycle rules use a test day, and can delete objects early",
               {{"day", format_duration(day_)}});
  }
  for (const auto& [name, group] : registry_.groups()) {
    tasks_.spawn(run_rules(name));
    tasks_.spawn(run_tag_sweeps(name));
  }
}

Duration Expiry::check_interval() const {
  return std::max(day_ / kRuleChecksPerDay, kMinRuleCheckInterval);
}

asio::awaitable<void> Expiry::run_rules(std::string group_name) {
  const Group& group = registry_.groups().at(group_name);
  Schedules schedules;
  while (group.context.check()) {
    bool is_busy = false;
    for (auto& [name, schedule] : schedules) {
      if (!schedule.pass && schedule.next_pass <= world_.wall_now()) {
        const Result<void> begun = co_await begin_pass(group, name, schedule);
        if (!begun) end_pass(group, name, schedule, begun);
      }
      if (!schedule.pass) continue;
      // Updates the pass's notification rules. The step reports a group that is unavailable.
      std::ignore = co_await registry_.buckets().settings(name);
      co_await schedule.pass->step();
      if (schedule.pass->is_done()) end_pass(group, name, schedule, schedule.pass->result());
      is_busy = is_busy || schedule.pass.has_value();
    }
    if (!is_busy) {
      if (!co_await group.context.sleep(check_interval())) break;
    }
    update(group_name, schedules);
  }
}

/// Makes `schedules` agree with this node's copy of the rules. Changed rules start from scratch.
void Expiry::update(const std::string& group_name, Schedules& schedules) const {
  const Group& group = registry_.groups().at(group_name);
  std::map<std::string, std::string> documents;
  if (group.replicas->local_view().is_writer()) {
    documents = registry_.buckets().documents_in(group_name, kLifecycle);
  }
  std::erase_if(schedules, [&](const Schedules::value_type& entry) {
    const auto wanted = documents.find(entry.first);
    if (wanted != documents.end() && wanted->second == entry.second.document) return false;
    record_pass(group, entry.first, {});
    return true;
  });
  for (auto& [name, document] : documents) schedules[name].document = std::move(document);
}

Task<void> Expiry::begin_pass(const Group& group, const std::string& bucket_name,
                              Schedule& schedule) {
  const std::string request_id = "lifecycle";
  GODWIT_CO_TRY(Bucket bucket,
                to_result(co_await registry_.buckets().find(bucket_name, request_id)));
  bucket.reads = group.latest_reads();
  // Align the passes with midnight UTC, when objects expire.
  const Duration period = day_ / kPassesPerDay;
  schedule.next_pass = WallTime(period * (world_.wall_now().time_since_epoch() / period + 1));
  LifecyclePass::Options options{.name = bucket_name, .document = schedule.document, .day = day_};
  options.observer = [this, bucket_name, &schedule](const LifecycleSubject& subject,
                                                    const std::string& id,
                                                    const std::string& rule) {
    ++schedule.expired;
    ++counts_[{bucket_name, name_of(subject.kind)}];
    observer_(bucket_name, subject, id, rule);
  };
  schedule.pass.emplace(std::move(bucket), uploads_, std::move(options));
  co_return Result<void>();
}

void Expiry::end_pass(const Group& group, const std::string& bucket_name, Schedule& schedule,
                      const Result<void>& result) {
  record_pass(group, bucket_name, result);
  if (!result) schedule.next_pass = world_.wall_now() + check_interval();
  if (schedule.expired > 0) {
    log_.write(LogLevel::info, "lifecycle rules were applied",
               {{"bucket", bucket_name}, {"expired", std::exchange(schedule.expired, 0)}});
  }
  schedule.pass.reset();
}

asio::awaitable<void> Expiry::run_tag_sweeps(std::string group_name) {
  const Group& group = registry_.groups().at(group_name);
  const group::LocalView& node = group.replicas->local_view();
  Duration pause = check_interval();
  while (co_await group.context.sleep(pause)) {
    const bool may_sweep = node.is_writer() && node.check_complete();
    Result<void> swept;
    if (may_sweep) {
      swept = co_await sweep_all_tags(group, world_.wall_now() - kMinTagRecordDays * day_);
    }
    if (group.failures != nullptr) group.failures->record({"delete unused tags", ""}, swept);
    pause = may_sweep && swept ? day_ : check_interval();
  }
}

}  // namespace godwit::objects
