#pragma once

#include <string>

#include "primary/commit/delete_journal.h"
#include "primary/commit/executor.h"
#include "primary/commit/inherited_versions.h"
#include "primary/failover/planned_stop.h"
#include "primary/outbox/primary_outbox.h"
#include "primary/role/marker_keeper.h"
#include "primary/role/takeover.h"
#include "primary/routing/write_forwarder.h"

namespace godwit::primary {

/// Sends each write to the primary. Only `write` repeats a write or has it forwarded, and only
/// `commit` executes one. Thread safety: engine executor only.
class WriteRouter {
 public:
  /// All arguments must outlive this object.
  WriteRouter(const LocalNode& node, PrimaryLease& lease, PrimaryLocator& locator,
              Takeover& takeover, CommitGate& gate, InheritedVersions& inherited,
              Executor& executor, PrimaryOutbox& outbox, PrimaryMonitor& monitor,
              MarkerKeeper& markers, DeleteJournal& journal, PlannedStop& stop)
      : node_(node),
        role_(node.role),
        lease_(lease),
        locator_(locator),
        takeover_(takeover),
        gate_(gate),
        inherited_(inherited),
        executor_(executor),
        outbox_(outbox),
        monitor_(monitor),
        markers_(markers),
        journal_(journal),
        stop_(stop) {}

  /// Writes to the primary. If the primary fails during the call, retries at the next primary.
  [[nodiscard]] Task<Receipt> write(const Context& context, group::ClientWrite& write);
  /// See PrimaryReplica::write_forwarded.
  [[nodiscard]] asio::awaitable<WriteAttempt> write_forwarded(const Context& context,
                                                              group::ClientWrite& write,
                                                              std::uint32_t epoch,
                                                              ClockReading deadline);

 private:
  [[nodiscard]] Task<PrimaryLocation> until_writable(const Context& context,
                                                     const group::ClientWrite& write,
                                                     int retries = 0);
  [[nodiscard]] asio::awaitable<WriteAttempt> attempt(const Context& context, Member& primary,
                                                      group::ClientWrite& write, MonoTime deadline);
  [[nodiscard]] Task<Receipt> commit(const Context& context, Member& primary,
                                     group::ClientWrite& write);
  [[nodiscard]] Task<void> secure_delete(const Context& context, const Member& primary,
                                         const std::string& key, Mode mode, const Receipt& receipt);

  const LocalNode& node_;
  PrimaryRole& role_;
  PrimaryLease& lease_;
  PrimaryLocator& locator_;
  WriteForwarder forwarder_{node_, lease_, locator_};
  Takeover& takeover_;
  CommitGate& gate_;
  InheritedVersions& inherited_;
  Executor& executor_;
  PrimaryOutbox& outbox_;
  PrimaryMonitor& monitor_;
  MarkerKeeper& markers_;
  DeleteJournal& journal_;
  PlannedStop& stop_;
};

}  // namespace godwit::primary
