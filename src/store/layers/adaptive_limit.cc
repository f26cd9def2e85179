#include "store/layers/adaptive_limit.h"

#include <algorithm>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "store/layers/around.h"
#include "store/traffic.h"
#include "world/overload.h"

namespace godwit {
namespace {

/// The limit is kept as the minimum interval between the starts of two calls.
constexpr Duration kFirstInterval = std::chrono::milliseconds(1);
constexpr Duration kMaxInterval = std::chrono::milliseconds(100);
/// Below this interval, or this long after the last refusal, the limit is lifted.
constexpr Duration kMinInterval = std::chrono::microseconds(250);
constexpr Duration kLimitLifetime = std::chrono::seconds(10);
/// Factors for the interval after a refusal: near the service's limit, and far above that limit.
constexpr double kGentleBackOff = 1.2;
constexpr double kSteepBackOff = 2;
/// A back-off keeps this share of the rate that the service has accepted during the last
/// `kQuotaPeriod`. A service that counts requests per period refuses many calls in a row, although
/// the limit is only slightly too high.
constexpr double kKeptShare = 0.9;
constexpr Duration kQuotaPeriod = std::chrono::seconds(1);
/// The nth success after a back-off shortens the interval by n times this share. About 35 successes
/// undo a gentle back-off, and about 200 lift the strictest limit.
constexpr double kRecoveryStep = 0.0003;

bool is_read(Operation operation) {
  return operation == Operation::head || operation == Operation::get ||
         operation == Operation::list || operation == Operation::list_parts ||
         operation == Operation::list_uploads;
}

/// A few prefixes that cover a set of keys and their folders, and as few other keys as possible.
class PrefixCover {
 public:
  [[nodiscard]] bool contains(std::string_view key) const {
    return std::ranges::any_of(prefixes_,
                               [key](const auto& each) { return key.starts_with(each); });
  }

  void add(std::string_view key) {
    if (contains(key)) return;
    insert(std::string(key.substr(0, key.rfind('/') + 1)));
    if (prefixes_.size() <= kMaxPrefixes) return;
    // Merge the most similar prefixes, which are neighbours in sorted order.
    std::string longest;
    for (std::size_t i = 1; i < prefixes_.size(); ++i) {
      const auto end = std::ranges::mismatch(prefixes_[i], prefixes_[i - 1]).in1;
      std::string common(prefixes_[i].begin(), end);
      if (common.size() > longest.size()) longest = std::move(common);
    }
    insert(std::move(longest));
  }

  void clear() { prefixes_.clear(); }

 private:
  static constexpr std::size_t kMaxPrefixes = 4;

  void insert(std::string prefix) {
    std::erase_if(prefixes_, [&](const std::string& each) { return each.starts_with(prefix); });
    const auto position = std::ranges::lower_bound(prefixes_, prefix);
    prefixes_.insert(position, std::move(prefix));
  }

  std::vector<std::string> prefixes_;  ///< sorted
};

class AdaptiveLimitStore final : public Around {
 public:
  using Around::Around;

 protected:
  Task<Context> before(const Context& context, StoreCall call) override {
    if (context.world().mono_now() > last_refusal_ + kLimitLifetime) interval_ = {};
    if (!is_limited(call.key) || is_health_check_key(call.key)) co_return context;
    Result<void> waited = co_await wait_for_turn(context, call.operation);
    if (waited) co_return context;
    if (waited.error().code() != Code::cancelled) waited = too_busy("the store is overloaded");
    co_return fail(std::move(waited).error().at(
        location_of(*this, std::string(to_string(call.operation)), std::string(call.key))));
  }

  void after(const Context& context, const StoreCall& call, const Ended& ended) override {
    if (ended.error == nullptr || ended.error->code() == Code::not_found) {
      // A success under another prefix says nothing about the limit.
      if (interval_ == Duration::zero() || is_limited(call.key))
        recover(context.world().mono_now());
      return;
    }
    // Health checks have short timeouts, which a store exceeds if it is merely distant or slow.
    const bool is_late = ended.error->code() == Code::timed_out && !is_health_check_key(call.key);
    if (is_late || ended.error->code() == Code::throttled) {
      if (interval_ == Duration::zero()) refused_.clear();
      refused_.add(call.key);
      back_off(ended.sent, context.world().mono_now());
    }
  }

 private:
  [[nodiscard]] bool is_limited(std::string_view key) const {
    return interval_ != Duration::zero() && refused_.contains(key);
  }

  Task<void> wait_for_turn(const Context& context, Operation operation) {
    AdmissionQueue& queue = is_read(operation) ? reads_ : writes_;
    // Refusing a part would waste the work that its upload has already done.
    const bool is_part = operation == Operation::put_part || operation == Operation::copy_part ||
                         operation == Operation::complete_upload;
    GODWIT_CO_CHECK(co_await queue.enter(context, is_part ? OnOverload::wait : OnOverload::shed));
    const MonoTime now = context.world().mono_now();
    const MonoTime turn = std::max(next_turn_, now - interval_);
    next_turn_ = turn + interval_;
    Result<void> slept;
    if (turn > now) slept = co_await context.sleep(turn - now);
    queue.leave();
    co_return slept;
  }

  void back_off(MonoTime sent, MonoTime now) {
    last_refusal_ = now;
    ++refusals_;
    // A call that started before the last back-off says nothing about the current limit.
    if (sent < last_back_off_) return;
    const double factor = refusals_ > successes_ ? kSteepBackOff : kGentleBackOff;
    interval_ =
        std::clamp(std::min(scaled(factor), accepted_interval(now)), kFirstInterval, kMaxInterval);
    last_back_off_ = now;
    refusals_ = successes_ = 0;
  }

  /// Returns the interval that corresponds to `kKeptShare` of the recently accepted rate.
  [[nodiscard]] Duration accepted_interval(MonoTime now) const {
    const auto count = accepted_.end() - std::ranges::lower_bound(accepted_, now - kQuotaPeriod);
    if (count == 0) return kMaxInterval;
    return std::chrono::duration_cast<Duration>(kQuotaPeriod / kKeptShare) / count;
  }

  void recover(MonoTime now) {
    accepted_.push_back(now);
    if (std::ssize(accepted_) > kQuotaPeriod / kMinInterval) accepted_.pop_front();
    if (interval_ == Duration::zero()) return;
    interval_ = scaled(1 - kRecoveryStep * ++successes_);
    if (interval_ < kMinInterval) interval_ = {};
  }

  [[nodiscard]] Duration scaled(double factor) const {
    return std::chrono::duration_cast<Duration>(interval_ * factor);
  }

  Duration interval_{};  ///< zero: no limit
  PrefixCover refused_;  ///< the keys to which the limit applies
  MonoTime next_turn_{};
  MonoTime last_refusal_{};
  MonoTime last_back_off_{};
  std::uint32_t refusals_ = 0;     ///< since the last back-off
  std::uint32_t successes_ = 0;    ///< since the last back-off
  std::deque<MonoTime> accepted_;  ///< when the latest successful calls ended
  AdmissionQueue reads_{1};
  AdmissionQueue writes_{1};
};

}  // namespace

std::unique_ptr<Store> with_adaptive_limit(std::unique_ptr<Store> inner) {
  return std::make_unique<AdaptiveLimitStore>(std::move(inner));
}

}  // namespace godwit
