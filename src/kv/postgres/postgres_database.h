#pragma once

#include "kv/postgres/fenced_table.h"
#include "kv/row_cache.h"

namespace godwit::kv::postgres {

/// A Database in a table of PostgreSQL, which one process owns at a time. Every write is durable.
///
/// A write whose response is lost blocks until the database returns, like a write to a hung disk.
/// Errors: those of FencedTable. Keys may have up to 2,600 bytes, the limit of a B-tree entry.
class PostgresDatabase final : public Database {
 public:
  struct Options {
    std::string url;
    Claim claim;
    Bytes memory = DatabaseOptions().memory;  ///< the capacity of the row cache
    std::stop_token stop = {};                ///< ends the wait for a lost response
                                              /// Is called when the fence refuses a commit.
    std::function<void(const Error&)> on_refusal = [](const Error&) {};
  };
  /// Creates or claims a catalog. Blocks. Errors: those of `connect` and `claim_catalog`.
  [[nodiscard]] static Result<std::unique_ptr<PostgresDatabase>> open(const Options& options);
  /// Calls `find_catalog` on the database at `url`, and `check_may_create` if it finds nothing.
  [[nodiscard]] static Result<std::optional<CatalogInfo>> find(const std::string& url,
                                                               const std::string& name);

  /// Returns the position at which the previous owner left the catalog.
  [[nodiscard]] const Position& inherited() const { return inherited_; }
  [[nodiscard]] Position position() const { return table_.position(); }
  /// Calls `observer` on the writer's thread after each commit. Call before sharing the database.
  using Observer = std::move_only_function<void(const Position&)>;
  void on_commit(Observer observer) { observer_ = std::move(observer); }
  /// Deletes the catalog. No call may follow.
  [[nodiscard]] Result<void> drop() { return table_.drop(); }

  [[nodiscard]] std::string_view url() const override { return url_; }
  [[nodiscard]] Result<void> prefetch(std::span<const std::string> keys) override;
  [[nodiscard]] Result<std::optional<std::string>> get(std::string_view key) override;
  [[nodiscard]] std::optional<Cached> get_cached(std::string_view key) override {
    return cache_.find(key);
  }
  [[nodiscard]] Result<void> write(const Batch& batch, Durability durability) override;
  [[nodiscard]] Result<std::vector<Row>> scan(const Range& range) override;
  [[nodiscard]] Result<void> walk(const std::string& first, const std::string& end,
                                  const RowVisitor& visit) override;

 private:
  PostgresDatabase(const Options& options, pq::Parameters parameters,
                   std::unique_ptr<pq::Connection> connection, const Position& inherited);
  [[nodiscard]] Result<std::vector<Row>> load(std::span<const std::string_view> keys);

  const std::string url_;
  const Position inherited_;
  const std::stop_token stop_;
  const std::function<void(const Error&)> on_refusal_;
  FencedTable table_;
  RowCache cache_;
  std::mutex writing_;
  Observer observer_;
};

}  // namespace godwit::kv::postgres
