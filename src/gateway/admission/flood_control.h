#pragma once

#include <list>
#include <map>
#include <string>
#include <vector>

#include "world/condition.h"

namespace godwit::gateway {

/// Keeps one access key's flood of requests from filling the queues that all keys share: those of
/// the event loop, the disks and the catalogs. The flood waits here instead.
///
/// A key floods if it has over eight times as many requests in progress as another active key. For
/// the next ten seconds, its requests take turns. Each kind of request has a lane, whose number of
/// turns grows while the requests do not slow each other down. A key that is alone is therefore
/// never limited, and neither is a key that only waits for a distant store or for its clients.
/// Thread safety: event loop thread only.
class FloodControl {
  struct Client;
  class Lane;

 public:
  /// Counts a request of `key` until destruction.
  class Ticket {
   public:
    Ticket(FloodControl& control, const std::string& key);
    Ticket(Ticket&&) = delete;
    ~Ticket();

    /// Returns true if the request must call `wait_for_turn`.
    [[nodiscard]] bool may_be_flooding() const;
    /// Waits for a turn among the key's requests of the same `kind`. Call at most once.
    /// Errors: throttled after `kMaxAdmissionWait`, or if `abandoned` is cancelled.
    [[nodiscard]] Task<void> wait_for_turn(std::string kind, CancelToken abandoned);

   private:
    friend Lane;
    enum class State : std::uint8_t { outside, waiting, running };

    FloodControl& control_;
    Client& client_;
    Lane* lane_ = nullptr;
    State state_ = State::outside;
    std::list<Ticket*>::iterator position_;  ///< in the lane's list for `state_`
    MonoTime begun_{};                       ///< of the turn
    ConditionVariable changed_;
  };

  explicit FloodControl(World& world) : world_(world) {}

 private:
  class Lane {
   public:
    void enter(Ticket& ticket, MonoTime now);
    void leave(Ticket& ticket, MonoTime now);
    /// Ends the turns that have lasted too long, and passes the free turns on.
    void advance(MonoTime now);
    /// Returns when the waiting `ticket` must call `advance`. Only the first waiter has that duty.
    [[nodiscard]] MonoTime next_advance(const Ticket& ticket) const;

   private:
    static constexpr std::size_t kMinTurns = 2;

    void end_turn(Ticket& ticket, MonoTime now);
    void resize();

    std::list<Ticket*> waiting_;
    std::list<Ticket*> running_;  ///< oldest first
    std::size_t turns_ = kMinTurns;
    std::vector<Duration> durations_;  ///< of the turns since the last `resize`
    Duration unloaded_{};  ///< the lowest typical duration since the lane had `kMinTurns`
  };
  struct Client {
    std::size_t requests = 0;
    MonoTime floods_until = MonoTime::min();
    MonoTime last_arrival{};
    std::size_t burst = 0;  ///< the number of requests that have arrived without a pause
    std::map<std::string, Lane> lanes;
  };

  void find_floods(const Client& arriving);

  World& world_;
  std::map<std::string, Client> clients_;  ///< by access key
  std::size_t requests_ = 0;               ///< the sum over `clients_`
};

}  // namespace godwit::gateway
