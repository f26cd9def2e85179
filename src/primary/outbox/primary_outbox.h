#pragma once

#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "primary/commit/executor.h"
#include "primary/outbox/outbox_table.h"
#include "world/receiver_pace.h"
#include "world/window.h"

namespace godwit::primary {

/// Announces exactly the committed writes, although a write and its notice cannot commit together.
///
/// Before a write, the primary commits a system record with the key's committed state. The write
/// has taken effect if the next state differs. That state is in the key's next record, or else in
/// the key itself. Any later primary can therefore derive the same notices:
///
///   record 1: absent   put v1 commits    notice: v1 is created
///   record 2: v1       put v2 fails      no notice
///   record 3: v1       delete commits    notice: v1 is removed
///   the key:  absent
///
/// While a takeover is incomplete, the records of earlier epochs whose writes are missing are kept,
/// and delay no later record. They are delivered again when the takeover has advanced.
///
/// A record is named `events/DESTINATION/HASH_OF_KEY-SEQUENCE`, and is deleted after its delivery.
/// See docs/decisions/0072-event-notifications.md. Thread safety: engine executor only.
class PrimaryOutbox final : public group::Outbox {
 public:
  /// All references must outlive this object.
  PrimaryOutbox(const OutboxTable& records, Executor& executor);

  /// Executes a write that has subscriptions. Such writes of one key run one at a time.
  /// Errors: those of OutboxTable and of the Executor.
  [[nodiscard]] Task<Receipt> execute(const Context& context, Member& primary,
                                      group::ClientWrite& write);

  [[nodiscard]] asio::awaitable<void> run(Context context, Send send) override;
  [[nodiscard]] std::map<std::string, group::Backlog> backlogs() const override;

 private:
  struct Queue {
    std::string destination;
    std::set<std::string> names = {};    ///< of the records, including some that do not exist
    std::string cursor = {};             ///< the keys take turns, starting after this name
    std::set<std::string> fresh = {};    ///< the stems that were written since their last turn
    std::set<std::string> refused = {};  ///< the records of deletes by version that had no effect
    std::set<std::string> kept = {};     ///< the records that have left `names` until the next Term
    std::uint64_t delivered = 0;
    std::uint64_t dropped = 0;
    bool has_task = false;
    ReceiverPace pace = {};

    /// Returns the stems of the next keys after `cursor`.
    [[nodiscard]] std::vector<std::string> next_stems() const;
  };
  using Added = std::vector<std::pair<Queue*, std::string>>;  ///< the records of one write
  /// Changes whenever records may have reached the primary from another store or from a scan.
  using Term = std::tuple<std::uint32_t, catalog::ReplicaId, std::size_t, bool>;

  enum class Turn : std::uint8_t {
    finished,  ///< the record is deleted
    kept,      ///< the takeover may still deliver the record's write
    postponed  ///< the key is being written, or the Term has changed
  };

  [[nodiscard]] Queue& queue_of(const std::string& destination);
  [[nodiscard]] Task<OutboxRecord> prepare(const Context& context, Member& primary,
                                           const group::ClientWrite& write) const;
  [[nodiscard]] Task<Added> add_records(const Context& context, Member& primary,
                                        const group::ClientWrite& write);
  [[nodiscard]] Member* ready_primary() const;
  [[nodiscard]] Term term_of(const Member& primary) const;
  [[nodiscard]] Task<void> load(const Context& context, const Member& primary);
  [[nodiscard]] asio::awaitable<void> drain(Context context, Queue& queue);
  [[nodiscard]] Task<void> deliver_some(const Context& context, Queue& queue, Window& window,
                                        bool is_sweep);
  [[nodiscard]] Task<void> deliver_key(const Context& context, Member& primary, Queue& queue,
                                       std::string stem);
  [[nodiscard]] Task<Turn> deliver(const Context& unlimited, Member& primary, Queue& queue,
                                   std::string name);
  [[nodiscard]] Task<void> send_if_serving(const Context& context, Member& primary,
                                           std::uint32_t epoch, const group::Notice& notice) const;
  [[nodiscard]] Task<std::optional<OutboxRecord>> next_record(const Context& context,
                                                              Member& primary, const Queue& queue,
                                                              std::string name) const;
  void report(const Queue& queue, Result<void> result) const;

  const OutboxTable records_;
  const LocalNode& node_ = records_.node;
  Executor& executor_;
  /// Further writes get no record while this many wait for the same destination.
  std::size_t max_backlog_ = 100'000;
  Send send_;
  KeyLocks writing_{node_.world};
  std::map<std::string, Queue> queues_;  ///< by destination; never erased
  Term loaded_;                          ///< in which `queues_` knows all records
  ConditionVariable written_;
};

}  // namespace godwit::primary
