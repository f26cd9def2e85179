#pragma once

#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "godwit/operations.h"
#include "http/client.h"
#include "node/stores/store_opener.h"
#include "node/threads/engine.h"
#include "node/threads/handle.h"

namespace godwit::node {

struct ReadSource;
class ReadSources;

/// Serves the reads of a ReplicatedStore with `read_only`: directly from the stores, without a
/// catalog, a lock or a write. ReplicatedStore describes the calls.
/// Thread safety: engine thread only, unless stated otherwise.
class ReadOnlyStore {
 public:
  using Order = std::vector<ReadSource*>;

  /// `engine` and `log` must outlive this object. Any thread may construct and destroy it.
  ReadOnlyStore(Engine& engine, GroupConfig config, LogSink& log);
  ~ReadOnlyStore();

  /// Leaves nothing open on failure.
  [[nodiscard]] Task<void> open();
  /// Cancels the calls in flight, and closes the stores. REQUIRES: the engine refuses calls.
  [[nodiscard]] Task<CloseReport> close();

  [[nodiscard]] Task<Object> get(std::string key, ReadOptions options, std::stop_token stop = {});
  [[nodiscard]] Task<Head> head(std::string key, ReadOptions options, std::stop_token stop = {});
  [[nodiscard]] Task<GroupStatus> status() const;
  [[nodiscard]] Task<ReplicationMetrics> metrics() const;

  /// Opens an object for a streaming read, and assigns its body to `body`.
  [[nodiscard]] Task<Head> open_body(const std::string& key, const ReadOptions& options,
                                     Handle<Body>& body, std::stop_token stop = {});
  /// Chooses the stores for all pages of a listing.
  [[nodiscard]] Result<Order> order(const ReadOptions& options);
  /// Returns the first entries among `keys`. The result is empty only if there are none.
  [[nodiscard]] Task<std::vector<ListEntry>> first_page(const Order& order, const ListOptions& keys,
                                                        const ReadOptions& options,
                                                        std::stop_token stop = {});

  [[nodiscard]] Engine& engine() const { return engine_; }  ///< thread-safe
  // For Handle.
  [[nodiscard]] World& world() const { return engine_.world(); }
  [[nodiscard]] CancelRegistration on_release(std::move_only_function<void()> listener) const {
    return released_.token().on_cancel(std::move(listener));
  }

 private:
  struct Request;
  struct Found;

  [[nodiscard]] Result<void> open_stores();
  [[nodiscard]] Task<void> release();
  [[nodiscard]] Context context_of(const ReadOptions& options, Duration default_timeout) const;
  template <class T, class Read>
  [[nodiscard]] Task<T> read_first(const Context& context, const Order& order,
                                   const ReadOptions& options, Read read);
  [[nodiscard]] Task<Found> find(const Context& context, const Order& order, Request& request);
  [[nodiscard]] Task<Found> find_in_logs(const Context& context, Order stores, std::size_t quorum,
                                         Request& request);

  Engine& engine_;
  const GroupConfig config_;
  LogSink& log_;
  CancelSource cancel_;
  CancelSource released_;
  std::shared_ptr<RetryBudget> budget_ = std::make_shared<RetryBudget>();
  std::unique_ptr<http::Client> client_;
  kv::RocksEngine databases_;
  std::optional<StoreOpener> opener_;
  std::unique_ptr<ReadSources> sources_;
  DurationHistogram read_time_;
};

}  // namespace godwit::node
