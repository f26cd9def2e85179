#include "kv/patience.h"

#include <atomic>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <condition_variable>
#include <mutex>

namespace godwit::kv {
namespace {

/// The state that a caller shares with the thread that runs its call.
struct Call {
  std::mutex mutex;
  std::condition_variable ended;
  bool has_progressed = false;
  bool is_abandoned = false;
};

class PatientDatabase final : public Database {
 public:
  PatientDatabase(std::unique_ptr<Database> remote, Duration patience)
      : remote_(std::move(remote)), patience_(patience) {}
  PatientDatabase(PatientDatabase&&) = delete;
  ~PatientDatabase() override { threads_.join(); }

  std::string_view url() const override { return remote_->url(); }
  std::optional<Cached> get_cached(std::string_view key) override {
    return remote_->get_cached(key);
  }
  Result<std::optional<std::string>> get(std::string_view key) override {
    if (std::optional<Cached> cached = get_cached(key)) return std::move(cached->value);
    return run([this, own = std::string(key)](Call&) { return remote_->get(own); });
  }
  Result<void> prefetch(std::span<const std::string> keys) override {
    return run([this, own = std::vector(keys.begin(), keys.end())](Call&) {
      return remote_->prefetch(own);
    });
  }
  Result<void> write(const Batch& batch, Durability durability) override {
    return run([this, batch, durability](Call&) { return remote_->write(batch, durability); });
  }
  Result<std::vector<Row>> scan(const Range& range) override {
    return run([this, range](Call&) { return remote_->scan(range); });
  }
  Result<void> walk(const std::string& first, const std::string& end,
                    const RowVisitor& visit) override {
    return run([this, first, end, &visit](Call& call) {
      return remote_->walk(first, end, [&](std::string_view key, std::string_view value) {
        const std::scoped_lock lock(call.mutex);
        call.has_progressed = true;
        return call.is_abandoned ? WalkStep{.stops = true} : visit(key, value);
      });
    });
  }

 private:
  static constexpr std::size_t kThreads = 4;

  /// REQUIRES: `work` borrows nothing from the caller once the call is abandoned.
  template <class Work, class R = std::invoke_result_t<Work&, Call&>>
  R run(Work work) {
    const auto silence = [](Outcome outcome) {
      return fail(Error(Code::timed_out, "the catalog's database does not respond").with(outcome));
    };
    if (abandoned_ > 0) return silence(Outcome::not_applied);
    const auto call = std::make_shared<Call>();
    const auto result = std::make_shared<std::optional<R>>();
    boost::asio::post(threads_, [this, call, result, work = std::move(work)] {
      R returned = work(*call);
      const std::scoped_lock lock(call->mutex);
      *result = std::move(returned);
      if (call->is_abandoned) --abandoned_;
      call->ended.notify_one();
    });
    std::unique_lock lock(call->mutex);
    while (!call->ended.wait_for(lock, patience_, [&result] { return result->has_value(); })) {
      if (std::exchange(call->has_progressed, false)) continue;
      call->is_abandoned = true;
      ++abandoned_;
      return silence(Outcome::unknown);
    }
    return *std::move(*result);
  }

  const std::unique_ptr<Database> remote_;
  const Duration patience_;
  std::atomic<int> abandoned_ = 0;  ///< calls that are still running
  boost::asio::thread_pool threads_{kThreads};
};

}  // namespace

std::unique_ptr<Database> with_patience(std::unique_ptr<Database> remote, Duration patience) {
  return std::make_unique<PatientDatabase>(std::move(remote), patience);
}

}  // namespace godwit::kv
