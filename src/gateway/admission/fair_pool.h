#pragma once

#include <list>
#include <map>
#include <memory>
#include <string>

#include "http/server.h"
#include "world/condition.h"
#include "world/key_locks.h"
#include "world/overload.h"

namespace godwit::gateway {

/// A resource, such as memory or store connections, that access keys share fairly.
///
/// A key may take more only within `http::is_fair_share`, so some of the pool stays free for other
/// keys. A request that does not fit first evicts slow transfers, starting with those of the key
/// that holds the most, but never those of a key that holds less than its own key. Use only on the
/// event loop thread.
class FairPool {
 public:
  /// The request that holds a share. Both fields must outlive the share.
  struct Holder {
    const std::string& key;
    http::Exchange& exchange;
    Trace* trace = nullptr;  ///< optional
  };
  /// A reservation, released on destruction.
  class Share {
   public:
    Share(FairPool& pool, const Holder& holder, Bytes size);
    Share(Share&&) = delete;
    ~Share() { release(); }

   private:
    friend FairPool;
    void release();

    FairPool& pool_;
    Holder holder_;
    Bytes size_;  ///< 0 once released
    std::list<Share*>::iterator position_;
  };

  FairPool(World& world, Bytes capacity) : world_(world), capacity_(capacity), free_(capacity) {}
  FairPool(FairPool&&) = delete;

  /// Reserves `size` units, or returns null, also if other requests of the key are waiting.
  /// REQUIRES: `size` is positive.
  [[nodiscard]] std::unique_ptr<Share> take_now(const Holder& holder, Bytes size);
  /// Like `take_now`, but waits behind the key's earlier requests. Errors: throttled after
  /// `kMaxAdmissionWait`, or if the client has disconnected.
  [[nodiscard]] Task<std::unique_ptr<Share>> take(Holder holder, Bytes size);
  [[nodiscard]] Bytes used() const { return capacity_ - free_; }

 private:
  struct Holdings {
    Bytes size = 0;
    std::list<Share*> shares = {};  ///< oldest first
  };

  [[nodiscard]] std::unique_ptr<Share> take_if_free(const Holder& holder, Bytes size);
  [[nodiscard]] Bytes held_by(const std::string& key) const;
  [[nodiscard]] bool evict_slow_transfer(Bytes min_held);

  World& world_;
  const Bytes capacity_;
  Bytes free_;
  std::map<std::string, Holdings> holdings_;  ///< by access key; no entry is empty
  KeyLocks queues_{world_};  ///< by access key; only the first waiter of each watches the pool
  ConditionVariable released_;
};

}  // namespace godwit::gateway
