#include "store/layers/retry.h"

#include <algorithm>
#include <numeric>
#include <optional>

#include "store/layers/forwarding.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kMaxDoublings = 10;
/// A smaller body fits into the buffers of its connection, and is cheap to request again.
constexpr Bytes kMinResumedSize = 64 * kKiB;

/// The retry state of one call.
class Attempts {
 public:
  Attempts(const Context& context, const RetryPolicy& policy)
      : context_(context), policy_(policy) {}

  /// Returns true, after the backoff delay, if the call should be retried.
  asio::awaitable<bool> again(const Error& error) {
    RetryBudget* budget = context_.retry_budget();
    const bool gives_up = error.retry() == Retry::never || ++made_ >= policy_.attempts ||
                          (budget != nullptr && !budget->spend());
    if (gives_up) co_return false;
    const Result<void> slept = co_await context_.sleep(pause(error));
    co_return slept.has_value();
  }

  void succeeded() {
    if (RetryBudget* budget = context_.retry_budget()) budget->earn();
  }

 private:
  [[nodiscard]] Duration pause(const Error& error) const {
    const auto doubled = policy_.first_pause * (1U << std::min(made_ - 1, kMaxDoublings));
    const Duration ceiling = std::min<Duration>(policy_.longest_pause, doubled);
    const auto span = static_cast<std::uint64_t>(ceiling.count()) + 1;
    const auto jittered = Duration(context_.world().random() % span);
    const Duration requested = error.retry_after().value_or(0ms);
    return std::max(jittered, std::min(requested, policy_.longest_pause));
  }

  const Context& context_;
  const RetryPolicy& policy_;
  std::size_t made_ = 0;
};

/// Awaits `call()` until it succeeds or `policy` forbids another attempt.
template <class T, class Call>
Task<T> retry(const Context& context, const RetryPolicy& policy, Call call) {
  Attempts attempts(context, policy);
  for (;;) {
    Result<T> result = co_await call();
    if (result) {
      attempts.succeeded();
      co_return result;
    }
    if (!co_await attempts.again(result.error())) co_return result;
  }
}

class RetryListing final : public Listing {
 public:
  RetryListing(std::unique_ptr<Listing> inner, const RetryPolicy& policy)
      : inner_(std::move(inner)), policy_(policy) {}

  // Retrying is safe, because a failed `next` does not advance the listing.
  Task<std::vector<ListEntry>> next(const Context& context) override {
    return retry<std::vector<ListEntry>>(context, policy_, [&] { return inner_->next(context); });
  }

 private:
  std::unique_ptr<Listing> inner_;
  const RetryPolicy& policy_;
};

/// The body of a get, which continues with a range of the same version when its connection breaks.
class ResumingBody final : public Body {
 public:
  /// Takes the body of `opened`, which delivers `range` of the object `key`.
  ResumingBody(Context context, Store& store, const RetryPolicy& policy, std::string key,
               GetResult& opened, ByteRange range)
      : context_(std::move(context)),
        store_(store),
        policy_(policy),
        key_(std::move(key)),
        etag_(opened.info.etag),
        range_(range),
        body_(std::move(opened.body)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    if (!body_) co_return fail(Code::unavailable, "the read has already failed");
    Result<std::size_t> count = co_await body_->read(into);
    // A connection that breaks before its first byte is not replaced, so every get makes progress.
    if (!count && is_broken_connection(count.error()) && received_ > 0 && received_ < range_.size) {
      if (co_await reopen()) count = co_await body_->read(into);
    }
    received_ += count.value_or(0);
    co_return count;
  }

 private:
  static bool is_broken_connection(const Error& error) {
    return error.retry() == Retry::later &&
           (error.code() == Code::unavailable || error.code() == Code::timed_out);
  }

  asio::awaitable<bool> reopen() {
    if (!context_.check()) co_return false;
    const GetOptions rest{.range = ByteRange{range_.offset + received_, range_.size - received_},
                          .if_match = etag_};
    body_.reset();  // frees the connection's place in the pool
    const auto open = [&] { return store_.get(context_, key_, rest); };
    Result<GetResult> got = co_await retry<GetResult>(context_, policy_, open);
    if (!got || got->info.etag != etag_) co_return false;
    body_ = std::move(got->body);
    co_return true;
  }

  Context context_;
  Store& store_;
  RetryPolicy policy_;
  std::string key_;
  std::string etag_;
  ByteRange range_;
  std::unique_ptr<Body> body_;  ///< null if the read could not resume
  Bytes received_ = 0;
};

class RetryStore final : public ForwardingStore {
 public:
  RetryStore(std::unique_ptr<Store> inner, RetryPolicy policy)
      : ForwardingStore(std::move(inner)), policy_(policy) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    return retry<ObjectInfo>(context, policy_, [&] { return inner().head(context, key); });
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    auto opening =
        retry<GetResult>(context, policy_, [&] { return inner().get(context, key, options); });
    const bool is_embedded = capabilities().no_late_writes;
    return is_embedded ? std::move(opening) : resuming(context, key, options, std::move(opening));
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    std::vector<Result<void>> outcome(keys.size());
    std::vector<std::size_t> left(keys.size());
    std::iota(left.begin(), left.end(), std::size_t{0});
    Attempts attempts(context, policy_);
    for (;;) {
      std::vector<std::string> requested;
      for (const std::size_t i : left) requested.push_back(keys[i]);
      Result<std::vector<Result<void>>> removed =
          co_await inner().remove(context, requested, options);
      std::optional<Error> failure;
      if (removed) {
        left = take_results(*removed, left, outcome);
        if (left.empty()) {
          attempts.succeeded();
          co_return outcome;
        }
        failure = outcome[left.front()].error();
      } else {
        failure = removed.error();
      }
      if (may_repeat(*failure)) {
        if (co_await attempts.again(*failure)) continue;
      }
      // Fail only the keys still pending. The keys that have finished keep their results.
      for (const std::size_t i : left) outcome[i] = fail(Error(*failure));
      if (left.size() == keys.size() && !removed) co_return removed;
      co_return outcome;
    }
  }

  using ForwardingStore::list;
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<RetryListing>(inner().list(options), policy_);
  }

 private:
  /// Awaits `opening`, and makes a large body resume after a broken connection.
  Task<GetResult> resuming(const Context& context, const std::string& key,
                           const GetOptions& options, Task<GetResult> opening) {
    Result<GetResult> got = co_await std::move(opening);
    if (!got) co_return got;
    const Result<ByteRange> range = resolve_range(options, got->info.size);
    if (range && range->size >= kMinResumedSize && !got->info.etag.empty())
      got->body = std::make_unique<ResumingBody>(context, inner(), policy_, key, *got, *range);
    co_return got;
  }

  /// Returns true if the policy allows retrying a delete that failed with `error`.
  [[nodiscard]] bool may_repeat(const Error& error) const {
    return policy_.removals == LostDeletePolicy::repeat || error.outcome() != Outcome::unknown;
  }

  /// Records the result of each delete in a batch, and returns the indices of the keys to retry.
  [[nodiscard]] std::vector<std::size_t> take_results(const std::vector<Result<void>>& results,
                                                      const std::vector<std::size_t>& requested,
                                                      std::vector<Result<void>>& outcome) const {
    std::vector<std::size_t> again;
    for (std::size_t i = 0; i < requested.size(); ++i) {
      outcome[requested[i]] = results[i];
      if (results[i] || results[i].error().retry() == Retry::never) continue;
      if (may_repeat(results[i].error())) again.push_back(requested[i]);
    }
    return again;
  }

  RetryPolicy policy_;
};

}  // namespace

std::unique_ptr<Store> with_retries(std::unique_ptr<Store> inner, RetryPolicy policy) {
  return std::make_unique<RetryStore>(std::move(inner), policy);
}

}  // namespace godwit
