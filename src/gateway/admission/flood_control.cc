#include "gateway/admission/flood_control.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

#include "world/overload.h"

namespace godwit::gateway {
namespace {

constexpr std::size_t kFloodRatio = 8;
constexpr Duration kFloodMemory = std::chrono::seconds(10);
constexpr std::size_t kMaxBurst = 32;
constexpr Duration kBurstPause = std::chrono::milliseconds(1);
/// Idle keys are forgotten once there are more keys than this.
constexpr std::size_t kMaxIdleKeys = 64;
/// A request that takes longer continues without its turn, so a stalled client blocks nobody.
constexpr Duration kLongestTurn = std::chrono::milliseconds(100);
/// Is added to every duration, so that the noise in very short requests does not look like a queue.
constexpr Duration kTurnNoise = std::chrono::microseconds(200);
constexpr std::size_t kMinSampledTurns = 8;
// Durations of a turn, as multiples of its duration without load.
constexpr double kIdleSlowdown = 1.25;
constexpr double kWantedSlowdown = 1.5;

}  // namespace

FloodControl::Ticket::Ticket(FloodControl& control, const std::string& key)
    : control_(control), client_(control.clients_[key]) {
  const MonoTime now = control_.world_.mono_now();
  client_.burst =
      now - std::exchange(client_.last_arrival, now) < kBurstPause ? client_.burst + 1 : 0;
  ++client_.requests;
  ++control_.requests_;
  control_.find_floods(client_);
}

FloodControl::Ticket::~Ticket() {
  if (state_ != State::outside) lane_->leave(*this, control_.world_.mono_now());
  --client_.requests;
  --control_.requests_;
}

bool FloodControl::Ticket::may_be_flooding() const {
  return client_.last_arrival < client_.floods_until ||
         (client_.burst > kMaxBurst && control_.clients_.size() > 1);
}

Task<void> FloodControl::Ticket::wait_for_turn(std::string kind, CancelToken abandoned) {
  GODWIT_ASSERT(lane_ == nullptr);
  World& world = control_.world_;
  const Context context =
      Context(world).with_cancel(std::move(abandoned)).with_timeout(kMaxAdmissionWait);
  if (world.mono_now() < client_.floods_until) {
    lane_ = &client_.lanes[kind];
    lane_->enter(*this, world.mono_now());
  }
  // Requests that need no I/O would run one after the other, and never count as concurrent.
  if (state_ != State::waiting) co_await asio::post(world.executor(), asio::use_awaitable);
  while (state_ == State::waiting) {
    if (!co_await changed_.wait(context, lane_->next_advance(*this)))
      co_return too_busy("the access key has too many requests in progress");
    lane_->advance(world.mono_now());
  }
  co_return Result<void>();
}

void FloodControl::find_floods(const Client& arriving) {
  const std::size_t flood = kFloodRatio * arriving.requests;
  if (requests_ - arriving.requests <= flood && clients_.size() <= kMaxIdleKeys) return;
  const MonoTime now = world_.mono_now();
  for (auto& [key, client] : clients_) {
    if (client.requests > flood) client.floods_until = now + kFloodMemory;
  }
  std::erase_if(clients_, [now](const auto& entry) {
    return entry.second.requests == 0 && entry.second.floods_until <= now;
  });
}

void FloodControl::Lane::enter(Ticket& ticket, MonoTime now) {
  ticket.state_ = Ticket::State::waiting;
  ticket.position_ = waiting_.insert(waiting_.end(), &ticket);
  advance(now);
}

void FloodControl::Lane::leave(Ticket& ticket, MonoTime now) {
  if (ticket.state_ == Ticket::State::running) {
    end_turn(ticket, now);
  } else {
    waiting_.erase(ticket.position_);
    if (!waiting_.empty()) waiting_.front()->changed_.notify_all();
  }
  advance(now);
}

void FloodControl::Lane::advance(MonoTime now) {
  while (!running_.empty() && running_.front()->begun_ + kLongestTurn <= now)
    end_turn(*running_.front(), now);
  while (!waiting_.empty() && running_.size() < turns_) {
    Ticket& next = *waiting_.front();
    running_.splice(running_.end(), waiting_, next.position_);
    next.state_ = Ticket::State::running;
    next.begun_ = now;
    next.changed_.notify_all();
    if (!waiting_.empty()) waiting_.front()->changed_.notify_all();
  }
}

MonoTime FloodControl::Lane::next_advance(const Ticket& ticket) const {
  GODWIT_ASSERT(!waiting_.empty() && !running_.empty());
  return &ticket == waiting_.front() ? running_.front()->begun_ + kLongestTurn : kNoDeadline;
}

void FloodControl::Lane::end_turn(Ticket& ticket, MonoTime now) {
  running_.erase(ticket.position_);
  ticket.state_ = Ticket::State::outside;
  durations_.push_back(std::min(now - ticket.begun_, kLongestTurn) + kTurnNoise);
  if (durations_.size() >= std::max(turns_, kMinSampledTurns)) resize();
}

/// Applies the rule of `Window` to the lower quartile of the durations instead of their mean. Large
/// objects and slow clients lengthen some requests, but only a queue lengthens all of them.
void FloodControl::Lane::resize() {
  const auto quartile = durations_.begin() + std::ssize(durations_) / 4;
  std::ranges::nth_element(durations_, quartile);
  const Duration typical = *quartile;
  durations_.clear();
  unloaded_ = turns_ == kMinTurns ? typical : std::min(unloaded_, typical);
  const double slowdown = std::chrono::duration<double>(typical) / unloaded_;
  const double factor = slowdown < kIdleSlowdown ? 2 : std::max(0.5, kWantedSlowdown / slowdown);
  if (factor > 1 && waiting_.empty()) return;
  turns_ = std::max(kMinTurns, static_cast<std::size_t>(static_cast<double>(turns_) * factor));
}

}  // namespace godwit::gateway
