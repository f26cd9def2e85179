#include "log/primary/member.h"

#include "base/described.h"

namespace godwit::log {
namespace {

/// No key of the catalog starts with a capital.
constexpr std::string_view kLastEpoch = "E";
constexpr Duration kRetryInterval = std::chrono::seconds(2);

}  // namespace

Result<void> put_if_absent(Draft& draft, const format::Row& item) {
  GODWIT_TRY(const OptionalRow existing, draft.rows.find(RowKey::of(item)));
  if (!existing) draft.put(item);
  return {};
}

asio::awaitable<void> Member::run(Context context) {
  while (context.check()) {
    const MonoTime begun = world_.mono_now();
    const bool was_open = replica_ != nullptr;
    Result<void> checked = co_await (
        was_open ? replica_->check_store(context, options_.check_timeout) : open_replica(context));
    if (!context.check()) break;
    if (checked && was_open) latency_ = world_.mono_now() - begun;
    if (!checked && failed_checks_ == 0) failing_since_ = begun;
    failed_checks_ = checked ? 0 : failed_checks_ + 1;
    const bool has_returned = checked && (!was_open || !last_check_);
    last_check_ = std::move(checked);
    for (Member* const other : group_.members()) {
      // This store may have the bodies that the others miss.
      if (has_returned && other != this && other->replica_)
        other->replica_->installer().retry_refusals();
    }
    group_.on_change(*this);
    Duration pause = check_interval_.value_or(options_.check_interval);
    if (!last_check_) pause = check_interval_ ? *check_interval_ / 4 : kRetryInterval;
    std::ignore = co_await is_due_.wait(context, world_.mono_now() + pause);
  }
}

Task<void> Member::open_replica(const Context& context) {
  const std::vector<Member*> members = group_.members();
  // Opening a store would displace the process that has taken over.
  if (std::ranges::any_of(members, &Member::is_displaced))
    co_return fail(Code::precondition_failed, "another process has opened the group for writing");
  resources_.others = members.size() > 1 ? this : nullptr;
  GODWIT_CO_TRY(replica_, co_await Replica::open(context, resources_, options_.replica));
  replica_->journal().observe_progress([this] { group_.on_change(*this); });
  co_return Result<void>();
}

void Member::check_soon() { is_due_.notify_all(); }

void Member::set_check_interval(std::optional<Duration> interval) {
  if (std::exchange(check_interval_, interval) != interval && interval) check_soon();
}

void Member::set_paused(bool is_paused) {
  is_paused_ = is_paused;
  group_.on_change(*this);
}

const Error* Member::fault() const {
  if (const Error* const error = replica_ ? replica_->journal().fault() : nullptr) return error;
  return last_check_ ? nullptr : &last_check_.error();
}

bool Member::is_readable() const {
  const Error* const error = fault();
  return replica_ && !is_paused_ && (error == nullptr || error->code() == Code::no_space);
}

bool Member::is_down_for(Duration time) const {
  constexpr int kMinFailures = 3;
  return failed_checks_ >= kMinFailures && world_.mono_now() - failing_since_ >= time;
}

bool Member::is_filling() const { return replica_ && replica_->journal().notes().is_filling(); }

Epoch Member::promised() const {
  const Journal& journal = replica_->journal();
  const Epoch seen = journal.received().end().epoch;
  const Epoch noted = from_message(journal.notes().promised()).epoch;
  return noted.number >= seen.number ? noted : seen;
}

Task<bool> Member::promise(const Context& context, const Epoch& epoch) {
  if (promised() != epoch && promised().number >= epoch.number) co_return false;
  if (promised() != epoch) {
    format::Notes change;
    *change.mutable_promised() = to_message({epoch, 0});
    replica_->run().set_lazy(false);
    GODWIT_CO_TRY(promised_in_, replica_->journal().note(change));
  }
  if (promised_in_) GODWIT_CO_CHECK(co_await replica_->run().wait(context, *promised_in_));
  co_return true;
}

Task<std::optional<format::EpochRecord>> Member::read_record(const Context& context) {
  const RowKey key{format::RECORD, std::string(kEpochKey)};
  const auto unapplied = replica_->journal().unapplied_rows();
  GODWIT_CO_TRY(OptionalRow row, co_await replica_->catalog().find(context, key));
  if (const auto later = unapplied.find({key.table, key.name()}); later != unapplied.end())
    row = later->second;
  if (!row || row->is_tombstone()) co_return std::nullopt;
  format::EpochRecord record;
  if (record.ParseFromString(row->value())) co_return record;
  co_return fail(Code::corrupted, "the record of the group's epoch is unreadable");
}

Task<std::optional<LastEpoch>> Member::read_last_epoch() {
  const auto read = [this] { return resources_.database.get(kLastEpoch); };
  GODWIT_CO_TRY(const auto value, co_await run_blocking(world_, read));
  if (!value) co_return std::nullopt;
  LastEpoch last;
  if (unpack(*value, last.epoch.number, last.epoch.id, last.primary)) co_return last;
  co_return fail(Code::corrupted, "the catalog's record of the last epoch is unreadable");
}

Task<void> Member::save_last_epoch(const LastEpoch& last) {
  kv::Batch batch;
  batch.put(std::string(kLastEpoch), pack(last.epoch.number, last.epoch.id, last.primary));
  co_return co_await run_blocking(
      world_, [&] { return resources_.database.write(batch, kv::Durability::now); });
}

Task<bool> Member::can_refill(const Context& context) {
  for (Member* const other : group_.members()) {
    if (!other->replica_ || other->is_filling()) continue;
    GODWIT_CO_TRY(const auto record, co_await other->read_record(context));
    if (record && record->primary() != name()) co_return true;
  }
  co_return false;
}

Task<GetResult> Member::open(const Context& context, const format::Body& body,
                             const std::optional<ByteRange>& range) {
  Result<GetResult> result = no_such_object();
  for (Member* const other : group_.members()) {
    if (other == this) continue;
    Result<GetResult> object =
        fail(Code::unavailable, "store '" + other->name() + "' is unavailable");
    if (other->is_readable()) object = co_await other->replica_->open_body(context, body, range);
    if (object) co_return object;
    if (object.error().code() != Code::not_found) result = std::move(object);
  }
  co_return result;
}

Task<void> Member::add_review_item(const Context& context, const format::Row& item) {
  Replica* const primary = group_.members().front()->replica();
  if (primary == nullptr) co_return fail(primary_has_moved());
  co_return co_await primary->sequencer().submit(
      context, [&item](Draft& draft) { return put_if_absent(draft, item); });
}

}  // namespace godwit::log
