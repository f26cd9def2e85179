#pragma once

#include <mutex>

#include "pq/connection.h"

namespace godwit::kv::postgres {

/// A server that sends nothing for this long counts as lost. It exceeds the statement timeout, so
/// that a server that is merely slow reports a definite failure.
inline constexpr std::chrono::seconds kMaxSilence{10};

/// Returns the connection parameters for a catalog's URL, with godwit's defaults.
/// Errors: invalid_argument, also if the URL contains a password.
[[nodiscard]] Result<pq::Parameters> parameters_of(const std::string& url);

/// Opens a connection whose commits are durable, and whose statements must prefix each table with
/// `@schema@`. Blocks. Errors: those of `pq::Connection::open` and `pin_search_path`.
[[nodiscard]] Result<std::unique_ptr<pq::Connection>> connect(const pq::Parameters& parameters);

/// The connections of one catalog: at most one for each concurrent caller. Thread-safe.
class ConnectionPool {
 public:
  /// `first` is an open connection. Each later connection begins with the statement `greeting`.
  ConnectionPool(pq::Parameters parameters, std::unique_ptr<pq::Connection> first,
                 pq::Statement greeting);

  /// Executes `statement` once. Blocks. Errors: those of `pq::Connection`.
  [[nodiscard]] Result<pq::QueryResult> run(const pq::Statement& statement);
  /// Closes the idle connections, which may lead to a former primary server.
  void reset();

 private:
  [[nodiscard]] Result<std::unique_ptr<pq::Connection>> take();

  const pq::Parameters parameters_;
  const pq::Statement greeting_;
  std::mutex mutex_;
  std::vector<std::unique_ptr<pq::Connection>> idle_;
};

}  // namespace godwit::kv::postgres
