#pragma once

#include <fmt/format.h>

#include <memory>
#include <string>

#include "godwit/operations.h"
#include "group/interface/events.h"
#include "group/interface/local_view.h"
#include "group/interface/outbox.h"
#include "group/interface/record_changes.h"
#include "group/interface/request_channel.h"
#include "replica/format/operation.h"
#include "replica/format/write_params.h"
#include "store/store.h"
#include "transfer/incoming.h"

/// How the stores of a group work together. All topologies implement GroupInterface.
namespace godwit::group {

/// The result of a read, with the name of the store that served it.
struct ReadResult {
  GetResult object;
  Version version;
  std::string from;
};

/// The operations that clients perform on a group, whatever its topology.
///
/// The options are as for ReplicatedStore, except that timeouts come from the context.
/// The calls also accept the keys of system records (replica/format/system_record.h).
/// Errors of all calls: as for ReplicatedStore; unsupported for options of other topologies.
/// Thread safety: engine executor only; calls may run concurrently.
class GroupInterface {
 public:
  virtual ~GroupInterface() = default;

  /// Executes `operation` on `key`, and waits for the acknowledgements that the mode requires.
  [[nodiscard]] virtual Task<Receipt> apply(const Context& context, const std::string& key,
                                            replica::Operation operation,
                                            const WriteParams& options) = 0;
  /// Buffers the beginning of `body`, and applies a replica::Put.
  [[nodiscard]] Task<Receipt> put(const Context& context, const std::string& key,
                                  const transfer::Incoming& body, const WriteParams& options) {
    GODWIT_CO_TRY(transfer::PrefetchedBody begun, co_await transfer::prefetch_body(body));
    co_return co_await apply(context, key, replica::Put{&begun}, options);
  }
  /// Applies a replica::Delete.
  [[nodiscard]] Task<Receipt> remove(const Context& context, const std::string& key,
                                     const WriteParams& options) {
    return apply(context, key, replica::Delete(), options);
  }
  [[nodiscard]] virtual Task<ReadResult> get(const Context& context, const std::string& key,
                                             const ReadOptions& options) = 0;
  [[nodiscard]] virtual Task<Head> head(const Context& context, const std::string& key,
                                        const ReadOptions& options) = 0;

  /// Creates a listing without performing I/O. The listing must not outlive the group.
  [[nodiscard]] virtual std::unique_ptr<Listing> list(const ListOptions& range,
                                                      const ReadOptions& options) = 0;

  /// Returns the changes of a folder of system records since `query.cursor`, or waits for some.
  [[nodiscard]] virtual Task<RecordChanges> record_changes(const Context& context,
                                                           const RecordQuery& query) = 0;

  /// Returns the view of this node's catalogs, which is valid for the lifetime of the group.
  [[nodiscard]] virtual LocalView& local_view() = 0;
  /// Returns the channel to the primary's node, or null if the group has no primary.
  [[nodiscard]] virtual RequestChannel* requests() { return nullptr; }
  /// Returns the queue of notifications, or null if the group has no primary.
  [[nodiscard]] virtual Outbox* outbox() { return nullptr; }
  /// Returns the group's status. ReplicatedStore later adds its event handler counters.
  [[nodiscard]] virtual GroupStatus status() const = 0;
  [[nodiscard]] virtual ReplicationMetrics metrics() const = 0;
  [[nodiscard]] virtual Events& events() = 0;
  /// Writes, HEADs and deletes a test object in each store.
  [[nodiscard]] virtual asio::awaitable<std::vector<StoreProbe>> probe(const Context& context) = 0;
  /// Stops background work. Outstanding replication resumes at the next open.
  [[nodiscard]] virtual Task<void> close() = 0;
};

}  // namespace godwit::group
