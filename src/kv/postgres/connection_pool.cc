#include "kv/postgres/connection_pool.h"

#include <utility>

namespace godwit::kv::postgres {
namespace {

/// Overrides the defaults of the role and the database. The keepalives end the sessions of a dead
/// machine. Every query follows the primary key, even while the table's statistics are outdated.
constexpr const char* kSessionSettings = R"(
select set_config(name, value, false) from (values
  ('synchronous_commit', case current_setting('synchronous_commit')
                           when 'remote_apply' then 'remote_apply' else 'on' end),
  ('default_transaction_isolation', 'read committed'), ('statement_timeout', '8s'),
  ('idle_in_transaction_session_timeout', '8s'), ('tcp_user_timeout', '10s'),
  ('tcp_keepalives_idle', '5'), ('tcp_keepalives_interval', '1'), ('tcp_keepalives_count', '5'),
  ('enable_seqscan', 'off'), ('enable_bitmapscan', 'off'), ('jit', 'off')) settings(name, value))";

}  // namespace

Result<pq::Parameters> parameters_of(const std::string& url) {
  GODWIT_TRY(pq::Parameters parameters, pq::parse_uri(url));
  // If a password has a slash, libpq takes its parts for the port and the database.
  const bool has_split_password =
      parameters.contains("dbname") && parameters["dbname"].contains('@');
  if (has_split_password || parameters.contains("password") || parameters.contains("sslpassword")) {
    return fail(Error(Code::invalid_argument, "the URL must not contain a password")
                    .with_hint("add ?passfile=PATH, or use ~/.pgpass or PGPASSWORD"));
  }
  parameters.insert({{"application_name", "godwit"},
                     {"connect_timeout", "3"},
                     {"target_session_attrs", "read-write"}});
  return parameters;
}

Result<std::unique_ptr<pq::Connection>> connect(const pq::Parameters& parameters) {
  GODWIT_TRY(auto connection, pq::Connection::open(parameters));
  GODWIT_CHECK(connection->pin_search_path(kMaxSilence));
  GODWIT_CHECK(connection->run({kSessionSettings}, kMaxSilence));
  return connection;
}

ConnectionPool::ConnectionPool(pq::Parameters parameters, std::unique_ptr<pq::Connection> first,
                               pq::Statement greeting)
    : parameters_(std::move(parameters)), greeting_(std::move(greeting)) {
  idle_.push_back(std::move(first));
}

Result<pq::QueryResult> ConnectionPool::run(const pq::Statement& statement) {
  auto connection = take();
  if (!connection) return fail(std::move(connection).error().with(Outcome::not_applied));
  auto result = (*connection)->run(statement, kMaxSilence);
  if (!result && !(*connection)->is_usable()) {
    reset();
    return result;
  }
  const std::scoped_lock lock(mutex_);
  idle_.push_back(*std::move(connection));
  return result;
}

void ConnectionPool::reset() {
  const std::scoped_lock lock(mutex_);
  idle_.clear();
}

Result<std::unique_ptr<pq::Connection>> ConnectionPool::take() {
  for (const std::scoped_lock lock(mutex_); !idle_.empty();) {
    std::unique_ptr<pq::Connection> connection = std::move(idle_.back());
    idle_.pop_back();
    if (connection->is_usable()) return connection;
  }
  GODWIT_TRY(auto connection, connect(parameters_));
  GODWIT_CHECK(connection->run(greeting_, kMaxSilence));
  return connection;
}

}  // namespace godwit::kv::postgres
