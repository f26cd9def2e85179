#include "coordination/witness.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <sstream>
#include <utility>

#include "coordination/checked_text.h"
#include "coordination/group_file.h"
#include "world/key_locks.h"

namespace godwit {
namespace {

constexpr TextKind kWitnessKind{.name = "godwit-witness", .format = 2};

/// The low bits of a lease's ID are its first period in seconds, so any node can restore a deleted
/// object with the lease intact.
constexpr LeaseId kPeriodMask = (LeaseId{1} << 24U) - 1;
/// A request that outlasts an outage says no more about the latency than this.
constexpr Duration kMaxWitnessLatency = std::chrono::seconds(4);

/// The content of the witness's object, and its ETag.
struct WitnessRecord {
  std::uint64_t nonce = 0;
  /// Changes when the lease that the state names is acquired or renewed; 0: the lease has ended.
  std::uint64_t renewal = 0;
  std::chrono::seconds period{};  ///< of that renewal
  GroupSnapshot snapshot = {};
  std::string etag = {};  ///< empty if the object does not exist

  [[nodiscard]] Result<void> check_holds(LeaseId lease) const {
    if (snapshot.state.lease == lease && renewal != 0) return {};
    return fail(Code::not_found, "the lease has ended");
  }
};

std::string encode_witness(const std::string& group, const WitnessRecord& record) {
  return with_checksum(
      kWitnessKind, fmt::format("{} {} {}\n{}", record.nonce, record.renewal, record.period.count(),
                                encode_group({.group = group, .snapshot = record.snapshot})));
}

Result<WitnessRecord> decode_witness(std::string_view text) {
  GODWIT_TRY(const std::string_view body, check_text(kWitnessKind, text));
  const std::size_t end = body.find('\n');
  std::istringstream line{std::string(body.substr(0, end))};
  WitnessRecord record;
  std::uint32_t period = 0;
  if (end == std::string_view::npos || !(line >> record.nonce >> record.renewal >> period)) {
    return damaged_group("the lease is unreadable");
  }
  record.period = std::chrono::seconds(period);
  GODWIT_TRY(GroupRecord group, decode_group(body.substr(end + 1)));
  record.snapshot = std::move(group.snapshot);
  return record;
}

class Witness final : public Coordinator {
 public:
  Witness(std::unique_ptr<Store> store, std::string group)
      : store_(std::move(store)), group_(std::move(group)) {}

  bool is_billed() const override { return true; }
  Duration latency() const override { return latency_; }

  Task<GroupSnapshot> read(const Context& context, const std::string& group) override {
    GODWIT_CO_CHECK(check_group(group));
    GODWIT_CO_TRY(WitnessRecord record, co_await load(context));
    co_return std::move(record.snapshot);
  }

  Task<std::uint64_t> compare_and_swap(const Context& context, const std::string& group,
                                       const GroupSnapshot& next) override {
    GODWIT_CO_CHECK(check_group(group));
    const Edit swap = [&](WitnessRecord& record) -> Result<void> {
      if (record.snapshot.revision != next.revision) {
        return fail(Code::precondition_failed,
                    "another node changed the group's state concurrently");
      }
      GODWIT_CHECK(check_succession(record.snapshot.state, next.state));
      if (next.state.lease != record.snapshot.state.lease) {
        record.renewal = record.nonce;
        record.period = std::chrono::seconds(next.state.lease & kPeriodMask);
        // Restoring a deleted object must not shorten a lease that has grown.
        if (next.state.lease == known_lease_)
          record.period = std::max(record.period, known_period_);
      }
      record.snapshot = {.state = next.state, .revision = next.revision + 1};
      return {};
    };
    GODWIT_CO_CHECK(co_await update(context, swap));
    co_return next.revision + 1;
  }

  Task<LeaseId> grant_lease(const Context& context, std::chrono::seconds ttl) override {
    if (ttl.count() < 1 || ttl.count() > kPeriodMask) {
      co_return fail(Code::invalid_argument, "the lease period is out of range");
    }
    granted_ = (static_cast<LeaseId>(context.world().random() >> 1U) & ~kPeriodMask) | ttl.count();
    co_return granted_;
  }

  Task<void> renew_lease(const Context& context, LeaseId lease) override {
    return renew_lease_for(context, lease, std::chrono::seconds(lease & kPeriodMask));
  }

  Task<void> renew_lease_for(const Context& context, LeaseId lease,
                             std::chrono::seconds ttl) override {
    const Edit renew = [lease, ttl](WitnessRecord& record) -> Result<void> {
      GODWIT_CHECK(record.check_holds(lease));
      record.period = ttl;
      record.renewal = record.nonce;
      return {};
    };
    co_return co_await update(context, renew);
  }

  Task<void> check_lease(const Context& context, LeaseId lease) override {
    const MonoTime requested = context.world().mono_now();
    GODWIT_CO_TRY(const WitnessRecord seen, co_await load(context));
    // The holder may still rely on the lease. The next change of the state restores the object.
    if (seen.etag.empty()) co_return fail(Code::unavailable, key_ + " is missing in the witness");
    GODWIT_CO_CHECK(seen.check_holds(lease));
    const bool has_expired = seen.renewal == renewal_ && requested >= renewal_seen_ + seen.period;
    if (lease == granted_ || !has_expired) co_return Result<void>();
    bool is_renewed = false;
    const Edit expire = [&](WitnessRecord& record) -> Result<void> {
      GODWIT_CHECK(record.check_holds(lease));
      is_renewed = record.renewal != seen.renewal;
      if (is_renewed) return fail(Code::precondition_failed, "the lease was renewed");
      record.renewal = 0;
      return {};
    };
    const Result<void> expired = co_await update(context, expire);
    if (is_renewed) co_return Result<void>();
    co_return expired ? fail(Code::not_found, "the lease has expired") : expired;
  }

  Task<void> revoke_lease(const Context& context, LeaseId lease) override {
    const Edit revoke = [lease](WitnessRecord& record) -> Result<void> {
      GODWIT_CHECK(record.check_holds(lease));
      record.renewal = 0;
      return {};
    };
    co_return co_await update(context, revoke);
  }

  Task<void> close() override { return store_->close(); }

 private:
  /// Changes a record whose nonce is already the new one, or fails to prevent the change.
  using Edit = std::function<Result<void>(WitnessRecord&)>;

  Result<void> check_group(const std::string& group) const {
    if (group == group_) return check_name("a group", group);
    return fail(Code::invalid_argument, fmt::format("the witness serves only '{}'", group_));
  }

  Task<WitnessRecord> load(const Context& context) {
    if (!is_probed_) GODWIT_CO_CHECK(co_await probe(context));
    const GetOptions whole;
    const MonoTime sent = context.world().mono_now();
    Result<GetResult> object = co_await store_->get(context, key_, whole);
    record_latency(context.world().mono_now() - sent, object);
    if (!object && object.error().code() != Code::not_found) co_return fail(Error(object.error()));
    WitnessRecord record;
    if (object) {
      GODWIT_CO_TRY(const std::string text, co_await read_all(*object->body, kMaxGroupFileSize));
      Result<WitnessRecord> decoded = decode_witness(text);
      if (!decoded) {
        co_return fail(std::move(decoded).error().with_context(key_).with_hint(
            "if no other program uses the object, delete it: the running nodes recreate it"));
      }
      record = *std::move(decoded);
      record.etag = object->info.etag;
    }
    if (std::exchange(renewal_, record.renewal) != record.renewal) {
      renewal_seen_ = context.world().mono_now();
    }
    if (sent >= updated_) remember(record);
    co_return record;
  }

  void remember(const WitnessRecord& record) {
    last_ = record;
    if (record.etag.empty()) return;
    known_lease_ = record.snapshot.state.lease;
    known_period_ = record.period;
  }

  /// The estimate rises at once, and falls gradually. A timeout gives only a lower bound.
  template <class T>
  void record_latency(Duration elapsed, const Result<T>& result) {
    if (!result && result.error().code() != Code::timed_out) return;
    const Duration sample = std::min(elapsed, kMaxWitnessLatency);
    latency_ = std::max(sample, result ? (latency_ + sample) / 2 : latency_);
  }

  /// Applies `edit` to the stored record. Starts from the last known record to save a request.
  Task<void> update(const Context& context, const Edit& edit) {
    constexpr int kMaxAttempts = 4;
    // At a slow witness, this process's renewals would keep failing the condition of its changes.
    if (!updating_) updating_.emplace(context.world());
    const Result<KeyLocks::Held> held = co_await updating_->acquire(context, key_);
    if (!held) co_return fail(Error(held.error()).with(Outcome::not_applied));
    const std::uint64_t nonce = context.world().random() | 1U;
    Outcome outcome = Outcome::not_applied;
    for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
      const bool is_cached = attempt == 0 && last_;
      Result<WitnessRecord> record = last_.value_or(WitnessRecord());
      if (!is_cached) record = co_await load(context);
      if (!record) co_return fail(std::move(record).error().with(outcome));
      // A put that was repeated after a lost response has failed its own condition.
      if (std::exchange(record->nonce, nonce) == nonce) co_return Result<void>();
      const WitnessRecord before = *record;
      Result<void> edited = edit(*record);
      if (!edited && is_cached) continue;
      if (!edited) co_return fail(std::move(edited).error().with(outcome));

      GODWIT_ASSERT(record->snapshot.state.epoch >= before.snapshot.state.epoch);
      // A lease that has ended never resumes.
      GODWIT_ASSERT(before.renewal != 0 || !record->check_holds(before.snapshot.state.lease));
      const Condition condition = record->etag.empty() ? Condition::absent : Condition::matches;
      auto written =
          co_await put(context, key_, encode_witness(group_, *record), condition, record->etag);
      if (written) {
        record->etag = std::move(written->etag);
        remember(*record);
        updated_ = context.world().mono_now();
        co_return Result<void>();
      }
      const bool is_refused = is_refusal(written);
      if (is_refused || written.error().outcome() != Outcome::not_applied) {
        outcome = Outcome::unknown;
      }
      if (!is_refused) co_return fail(std::move(written).error().with(outcome));
    }
    co_return fail(
        Error(Code::unavailable, "other nodes keep changing the group's state").with(outcome));
  }

  /// Checks that the store refuses puts whose condition does not hold.
  Task<void> probe(const Context& context) {
    constexpr std::size_t kEtagSize = 32;
    const std::string key = group_ + ".probe";
    const std::string text = "godwit tests conditional writes with this object.\n";
    GODWIT_CO_CHECK(co_await put(context, key, text, Condition::none, std::string()));
    for (const Condition condition : {Condition::absent, Condition::matches}) {
      const std::string etag(condition == Condition::matches ? kEtagSize : 0, '0');
      // Send other bytes, or the store could mistake the first put for this put's lost success.
      const auto written = co_await put(context, key, "refuse this put\n", condition, etag);
      if (is_refusal(written)) continue;
      if (!written && written.error().code() != Code::unsupported) {
        co_return fail(Error(written.error()));
      }
      co_return fail(Error(Code::unsupported,
                           fmt::format("{} cannot be a witness: it lacks conditional writes",
                                       store_->identity().url))
                         .with_hint("choose a service that supports If-Match on PUT, or use etcd"));
    }
    is_probed_ = true;
    co_return Result<void>();
  }

  /// Puts an object, and repeats the put once after a broken connection: MinIO closes a connection
  /// without notice after a refusal. The condition keeps the put from taking effect twice.
  Task<PutResult> put(const Context& context, const std::string& key, std::string text,
                      Condition condition, std::string etag) {
    const PutOptions options{.condition = condition, .etag = std::move(etag)};
    for (bool is_repeated = false;; is_repeated = true) {
      MemoryBody body(text);
      const MonoTime sent = context.world().mono_now();
      Result<PutResult> written = co_await store_->put(context, key, {&body, text.size()}, options);
      record_latency(context.world().mono_now() - sent, written);
      if (written) co_return written;
      Error error = std::move(written).error();
      // The bucket is missing. To the callers, not_found would mean that the lease has ended.
      if (error.code() == Code::not_found)
        error = Error(Code::unavailable, error.to_string()).caused_by(error);
      if (is_repeated) co_return fail(std::move(error).with(Outcome::unknown));
      if (error.code() != Code::unavailable || error.outcome() != Outcome::unknown) {
        co_return fail(std::move(error));
      }
    }
  }

  static bool is_refusal(const Result<PutResult>& written) {
    return !written && written.error().code() == Code::precondition_failed;
  }

  const std::unique_ptr<Store> store_;
  const std::string group_;
  const std::string key_ = witness_key(group_);
  bool is_probed_ = false;
  Duration latency_{};
  std::optional<KeyLocks> updating_;
  std::optional<WitnessRecord> last_;    ///< may be outdated
  MonoTime updated_ = MonoTime::min();   ///< a read that was sent earlier can be older than `last_`
  LeaseId known_lease_ = 0;              ///< of the last record that existed
  std::chrono::seconds known_period_{};  ///< of that record
  LeaseId granted_ = 0;                  ///< the last lease that this process has requested
  std::uint64_t renewal_ = 0;            ///< of the last record that was read
  MonoTime renewal_seen_{};              ///< when that renewal was first read
};

}  // namespace

std::unique_ptr<Coordinator> make_witness(std::unique_ptr<Store> store, std::string group) {
  return std::make_unique<Witness>(std::move(store), std::move(group));
}

}  // namespace godwit
