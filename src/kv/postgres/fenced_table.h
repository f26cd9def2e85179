#pragma once

#include <atomic>
#include <stop_token>

#include "kv/postgres/connection_pool.h"
#include "kv/postgres/net_changes.h"
#include "kv/postgres/schema.h"

namespace godwit::kv::postgres {

/// Returns true if `error` comes from the fence, so that repeating the statement is useless.
[[nodiscard]] inline bool is_refusal(const Error& error) {
  return error.code() == Code::precondition_failed || error.code() == Code::corrupted;
}

/// The table of one claimed catalog. Each call is one statement, which also checks that the server
/// holds this owner's token and all of its commits.
///
/// Errors: precondition_failed after another process has claimed the catalog; corrupted if the
/// server has lost commits; those of `pq::Connection`.
/// Thread-safe, but commits must not overlap. All calls block.
class FencedTable {
 public:
  /// `connection` has claimed the catalog at `position`.
  FencedTable(pq::Parameters parameters, std::unique_ptr<pq::Connection> connection,
              const Position& position);

  [[nodiscard]] Position position() const { return {id_, token_, commits_}; }

  // These three functions return rows in key order.
  [[nodiscard]] Result<std::vector<Row>> get(std::span<const std::string_view> keys);
  /// Ignores `range.max_bytes`.
  [[nodiscard]] Result<std::vector<Row>> scan(const Range& range);
  /// Like `scan`, but continues after each row at `after_folder(key, depth)`.
  /// REQUIRES: `range.end` is not empty.
  [[nodiscard]] Result<std::vector<Row>> scan_folders(const Range& range, std::size_t depth);
  /// Returns the first key after the folder of `key`, which ends at the first slash from the index
  /// `depth` on. Without such a slash, returns the first key after `key`.
  [[nodiscard]] static std::string after_folder(const std::string& key, std::size_t depth);

  /// Applies `changes` atomically and durably. If the response is lost, repeats the commit until
  /// its outcome is known. If `stop` ends those attempts, all later calls fail, as after a crash.
  [[nodiscard]] Result<void> commit(const NetChanges& changes, const std::stop_token& stop);
  /// Deletes the catalog. No call may follow.
  [[nodiscard]] Result<void> drop();

 private:
  [[nodiscard]] Result<std::vector<Row>> select(const std::string& query,
                                                std::vector<pq::Argument> arguments);
  [[nodiscard]] Result<pq::QueryResult> run_fenced(const pq::Statement& statement);
  [[nodiscard]] Error explain_refusal();
  void abandon(Error error);

  const std::int64_t id_;
  const std::int64_t token_;
  const std::string table_;
  std::atomic<std::int64_t> commits_;
  std::atomic<bool> is_abandoned_ = false;  ///< set after `final_error_`, which then stays
  std::optional<Error> final_error_;
  ConnectionPool pool_;
};

}  // namespace godwit::kv::postgres
