#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <unordered_map>
#include <utility>
#include <vector>

#include "catalog/tables.h"
#include "kv/database.h"
#include "world/signal.h"
#include "world/world.h"

namespace godwit::catalog {

/// Shorter than random numbers are: each row names some.
[[nodiscard]] ReplicaId random_id(World& world);

/// What is known of one key.
struct Known {
  Record record;
  StoredObject stored;
  std::optional<Dot> pending;  ///< a write of this version was sent, and has not ended yet
  Record change = {};          ///< see PendingWrite
  StoredObject foreseen = {};  ///< the same
};
/// A key and what is known of it.
struct Row {
  std::string key;
  Entry entry;
  HybridTime gap_since = {};  ///< only from Catalog::gaps
};

/// A CatalogTables that many coroutines use at once, durable in a database: what they ask for
/// meanwhile becomes one batch, so that one sync serves all of them.
///
/// Failure of all: the database's; then nothing of the call is known, but an intent that `finish`
/// was to end stays. Concurrency: engine executor.
class Catalog {
 public:
  /// One process at a time. Failure also: precondition_failed when another one has it open.
  [[nodiscard]] static Task<std::unique_ptr<Catalog>> open(World& world, kv::Engine& engine,
                                                           const std::string& directory);
  Catalog(Catalog&&) = delete;
  ~Catalog();

  /// Runs `step` on the blocking pool, after all that were asked for before, and returns what it
  /// yields once its changes are committed. `step`: Result<T>(CatalogTables&, Changes&).
  using Step = std::move_only_function<Result<void>(CatalogTables&, Changes&)>;
  template <class F, class R = std::invoke_result_t<F&, CatalogTables&, Changes&>>
  [[nodiscard]] asio::awaitable<R> write(F step, kv::Durability durability) {
    std::optional<R> result;
    Step run = [&](CatalogTables& tables, Changes& changes) -> Result<void> {
      result.emplace(step(tables, changes));
      if (!*result) return std::unexpected(result->error());
      return {};
    };
    auto committed = co_await commit(std::move(run), durability);
    if (!committed) co_return std::unexpected(std::move(committed).error());
    co_return *std::move(result);
  }
  [[nodiscard]] Task<void> set(CatalogTables::Flag flag, bool value, kv::Durability durability);
  /// As `write`, where nobody waits: `ended` is told on the executor whether it was committed.
  using Ended = std::move_only_function<void(const Result<void>&)>;
  void write_behind(Step step, Ended ended);
  /// What peers are told: it is durable when this returns. Rows after `after`, at most `most`.
  [[nodiscard]] Task<Page> read_feed(FeedPosition after, std::size_t most);
  /// The same of one key.
  [[nodiscard]] Task<Offer> read_key(const std::string& key);
  /// Reads only what has been committed; waits for no write.
  [[nodiscard]] Task<Known> find(const std::string& key) const;

  /// The same once the writes have ended that nobody waits for (`write_behind`).
  [[nodiscard]] Task<Entry> find_latest(const std::string& key);

  /// Some keys that begin with `prefix` and of which something is known, behind `after`, in their
  /// order; none: there are no more.
  [[nodiscard]] Task<std::vector<Row>> rows(const std::string& prefix,
                                            const std::string& after) const;
  /// The keys of Gap::refused, or of Gap::held, behind `after`: at most `most`.
  [[nodiscard]] Task<std::vector<Row>> gaps(Gap gap, const std::string& after,
                                            std::size_t most) const;
  [[nodiscard]] Task<std::optional<LastComparison>> last_comparison() const;
  /// Keys with an intent, and what the store was told to show: after a restart, those of which
  /// nobody knows what became of them.
  [[nodiscard]] const std::unordered_map<std::string, PendingWrite>& pending() const {
    return pending_;
  }
  /// As of the last commit.
  [[nodiscard]] const ReplicaState& self() const { return self_; }
  /// Returns after the next commit.
  [[nodiscard]] asio::awaitable<void> changed() { co_await changed_.wait(); }
  /// Is cancelled then: for who waits for it no longer than so long.
  [[nodiscard]] CancelToken next_change();
  /// Wakes all who wait for either.
  void wake();
  /// Ends what is in the background. No call may follow.
  [[nodiscard]] Task<void> close();

 private:
  using Read = std::move_only_function<Result<void>(const CatalogTables&)>;
  struct Batch;

  Catalog(World& world, std::unique_ptr<kv::Database> database);
  [[nodiscard]] Task<void> commit(Step step, kv::Durability durability);
  [[nodiscard]] Task<void> join(Batch& batch);
  [[nodiscard]] Task<void> commit(Read read);
  [[nodiscard]] asio::awaitable<void> work();
  [[nodiscard]] Result<void> carry_out(Batch& batch);
  void publish(Batch& batch);

  World& world_;
  std::unique_ptr<kv::Database> database_;
  ReplicaId fresh_id_;
  std::optional<CatalogTables> tables_;  ///< on the blocking pool; none: to be loaded
  bool is_synced_ = true;                ///< the same; all that was written is on stable storage
  ReplicaState self_;
  std::unordered_map<std::string, PendingWrite> pending_;
  std::shared_ptr<Batch> next_;
  Signal wake_;
  Signal changed_;
  std::optional<CancelSource> next_change_;
  bool is_closing_ = false;
  TaskGroup tasks_;
};

}  // namespace godwit::catalog
