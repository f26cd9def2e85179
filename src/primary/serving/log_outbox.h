#pragma once

#include "group/interface/outbox.h"
#include "primary/replica_set.h"

namespace godwit::log {

/// Delivers the rows of EVENT. A write adds those rows in its own entry, so a crash loses no
/// notification, and announces no write that has not happened.
class LogOutbox final : public group::Outbox {
 public:
  /// `stores` and `failures` must outlive this object.
  LogOutbox(World& world, ReplicaSet& stores, FailureLog& failures);

  asio::awaitable<void> run(Context context, Send send) override;
  std::map<std::string, group::Backlog> backlogs() const override;

  /// Removes the subscriptions whose backlog is full, and counts them as dropped.
  void admit(group::Subscriptions& subscriptions);
  /// Reports that the catalog has applied a new row of EVENT.
  void on_added(const std::string& destination);
  /// Reports that any row may have changed.
  void restart();

 private:
  struct Queue {
    group::Backlog backlog;
    std::uint64_t delivered = 0;
    bool has_news = false;  ///< The sender must read the catalog again.
    bool has_sender = false;
  };

  void report(const std::string& destination, Result<void> sent) const;
  [[nodiscard]] Task<void> find_destinations(const Context& context);
  [[nodiscard]] asio::awaitable<void> serve(Context context, std::string destination, Send send);
  [[nodiscard]] Task<void> send_page(const Context& context, const std::string& destination,
                                     const Send& send);

  ReplicaSet& stores_;
  FailureLog& failures_;
  std::uint64_t max_backlog_ = 100'000;
  std::map<std::string, Queue> queues_;  ///< by destination
  bool knows_destinations_ = false;
  ConditionVariable has_work_;
};

}  // namespace godwit::log
