#include "postgres/connection.h"

#include <libpq-fe.h>
#include <poll.h>

#include <algorithm>
#include <ctime>

#include "postgres/errors.h"
#include "postgres/number.h"
#include "world/real/real_clock.h"

namespace godwit::postgres {
namespace {

/// How often `WaitLimit::should_abort` is polled.
constexpr Duration kAbortCheckInterval = std::chrono::milliseconds(50);
/// Maximum reads of unsolicited data before an idle connection is discarded.
constexpr int kMaxPendingReads = 10;
/// libpq returns one null after each statement. This many nulls in a row mean no more results.
constexpr int kMaxNullResults = 2;

/// Waits up to `timeout` for the socket. Returns false on timeout.
bool poll_for(int socket, short events, Duration timeout) {
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(timeout);
  const timespec wait{.tv_sec = seconds.count(), .tv_nsec = (timeout - seconds).count()};
  pollfd watched{.fd = socket, .events = events, .revents = 0};
  return ::ppoll(&watched, 1, &wait, nullptr) != 0;
}

}  // namespace

Result<std::unique_ptr<Connection>> Connection::open(const Address& address, Use use,
                                                     const WaitLimit& limit, Reached& reached) {
  reached = Reached::nobody;
  std::vector<const char*> keywords;
  std::vector<const char*> values;
  const Address found = with_local_socket(address);
  for (const auto& [keyword, value] : found.settings) {
    keywords.push_back(keyword.c_str());
    values.push_back(value.c_str());
  }
  for (const auto& [keyword, value] :
       {std::pair("client_encoding", "UTF8"), std::pair("fallback_application_name", "godwit")}) {
    keywords.push_back(keyword);
    values.push_back(value);
  }
  keywords.push_back(nullptr);
  values.push_back(nullptr);
  std::unique_ptr<Connection> connection(
      new Connection(PQconnectStartParams(keywords.data(), values.data(), 0)));
  GODWIT_CHECK(connection->finish_opening(limit, reached));
  reached = Reached::server;
  connection->opened_ = real_mono_now();
  GODWIT_CHECK(connection->set_up_session(use, limit));
  return connection;
}

Connection::~Connection() { PQfinish(raw_); }

Result<void> Connection::finish_opening(const WaitLimit& limit, Reached& reached) {
  PostgresPollingStatusType wanted = PGRES_POLLING_WRITING;
  bool is_connected = false;  // set by a reply, as even a frozen server accepts TCP
  while (PQstatus(raw_) != CONNECTION_BAD) {
    GODWIT_CHECK(await_socket(wanted == PGRES_POLLING_READING ? POLLIN : POLLOUT, limit));
    wanted = PQconnectPoll(raw_);
    if (wanted == PGRES_POLLING_OK) return {};
    if (wanted == PGRES_POLLING_FAILED) break;
    const ConnStatusType status = PQstatus(raw_);
    is_connected = status != CONNECTION_STARTED && status != CONNECTION_MADE;
  }
  if (is_connected) reached = Reached::server;
  const Code code =
      PQconnectionNeedsPassword(raw_) == 1 ? Code::permission_denied : Code::unavailable;
  return fail(code, trim_newlines(PQerrorMessage(raw_)));
}

Result<void> Connection::set_up_session(Use use, const WaitLimit& limit) {
  PQsetNoticeReceiver(raw_, &Connection::take_notice, this);
  if (PQenterPipelineMode(raw_) != 1) return lost("cannot enter pipeline mode");
  // Enable warnings, because one of them reports that a commit may be lost.
  std::string setup_sql =
      "select pg_catalog.pg_is_in_recovery()::int, system_identifier, bytes_per_wal_segment, "
      "pg_catalog.set_config('client_min_messages', 'warning', false), "
      "pg_catalog.set_config('datestyle', 'ISO', false), "
      "pg_catalog.set_config('intervalstyle', 'iso_8601', false)";
  if (use != Use::write) {
    setup_sql += ", pg_catalog.set_config('default_transaction_read_only', 'on', false)";
  }
  if (use == Use::monitor) {
    setup_sql += ", pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', false)";
  }
  setup_sql += " from pg_catalog.pg_control_system(), pg_catalog.pg_control_init()";
  std::vector<Statement> statements{{.sql = setup_sql}};
  // Make the server abort a statement within a second after the client disconnects.
  constexpr int kFirstVersionWithCheck = 140000;
  if (PQserverVersion(raw_) >= kFirstVersionWithCheck) {
    statements.push_back({.sql = "set client_connection_check_interval = 1000"});
  }
  const std::vector<Result<Rows>> results = exchange(statements, limit);
  GODWIT_TRY(const Rows rows, results.front());
  server_info_ = {.is_standby = number<int>(rows, 0) == 1,
                  .cluster = number<std::uint64_t>(rows, 1).value_or(0),
                  .segment_size = number<std::uint64_t>(rows, 2).value_or(0)};
  return {};
}

std::vector<Result<Rows>> Connection::exchange(const std::vector<Statement>& statements,
                                               const WaitLimit& limit) {
  sync_wait_cancelled_ = false;
  std::vector<Result<Rows>> results;
  std::size_t sent = 0;
  for (const Statement& statement : statements) {
    std::vector<const char*> values;
    if (statement.parameters != nullptr) {
      for (const Value& value : *statement.parameters) {
        values.push_back(value ? value->c_str() : nullptr);
      }
    }
    const std::string sql(statement.sql);
    const int done = PQsendQueryParams(raw_, sql.c_str(), static_cast<int>(values.size()), nullptr,
                                       values.data(), nullptr, nullptr, 0);
    if (done != 1 || PQpipelineSync(raw_) != 1) break;
    ++sent;
  }
  for (std::size_t i = 0; i < statements.size(); ++i) {
    results.push_back(i < sent ? take_result(limit) : lost("the connection was lost"));
  }
  return results;
}

Result<Rows> Connection::run(const Statement& statement, const WaitLimit& limit) {
  return std::move(exchange({statement}, limit).front());
}

Result<Rows> Connection::take_result(const WaitLimit& limit) {
  std::optional<Error> error;
  Rows rows;
  for (int gaps = 0; gaps <= kMaxNullResults;) {
    if (is_broken_) return lost("the connection was lost");
    GODWIT_CHECK(await_result(limit));
    const std::shared_ptr<PGresult> result(PQgetResult(raw_), &PQclear);
    if (!result) {
      ++gaps;
      continue;
    }
    switch (PQresultStatus(result.get())) {
      case PGRES_PIPELINE_SYNC:
        if (error) return fail(*std::move(error));
        return rows;
      case PGRES_TUPLES_OK:
      case PGRES_COMMAND_OK: rows = Rows(result); break;
      case PGRES_COPY_IN:
      case PGRES_COPY_OUT:
      case PGRES_COPY_BOTH:
        is_broken_ = true;
        return fail(Code::unsupported,
                    "COPY is not supported: use a direct connection to the server");
      case PGRES_EMPTY_QUERY:
        error = Error(Code::invalid_argument, "the statement is empty");
        break;
      default:
        if (PQstatus(raw_) == CONNECTION_BAD) return lost(PQresultErrorMessage(result.get()));
        if (!error) error = error_of(result.get());
    }
  }
  return lost("the connection was lost");
}

Result<void> Connection::await_result(const WaitLimit& limit) {
  while (PQisBusy(raw_) == 1) {
    const int left = PQflush(raw_);
    const auto events = static_cast<short>(left == 1 ? POLLIN | POLLOUT : POLLIN);
    if (auto waited = await_socket(events, limit); !waited) {
      is_broken_ = true;
      return fail(std::move(waited).error().with(Outcome::unknown));
    }
    // Ignore a read failure here: the next PQgetResult reports the error.
    if (PQconsumeInput(raw_) != 1) return {};
  }
  return {};
}

Result<void> Connection::await_socket(short events, const WaitLimit& limit) {
  for (;;) {
    Duration wait = limit.deadline - real_mono_now();
    if (wait <= Duration::zero()) return fail(Code::timed_out, "timed out waiting for the server");
    if (limit.should_abort) {
      if (limit.should_abort()) return fail(Code::unavailable, "the server stopped responding");
      wait = std::min(wait, kAbortCheckInterval);
    }
    if (poll_for(PQsocket(raw_), events, std::min<Duration>(wait, std::chrono::hours(1))))
      return {};
  }
}

std::unexpected<Error> Connection::lost(std::string_view what) {
  is_broken_ = true;
  return fail(Error(Code::unavailable, trim_newlines(std::string(what))).with(Outcome::unknown));
}

bool Connection::is_reusable() {
  if (is_broken_ || PQtransactionStatus(raw_) != PQTRANS_IDLE) return false;
  // On an idle connection, input is either a parameter status or a shutdown notice and EOF.
  for (int i = 0; i < kMaxPendingReads && PQstatus(raw_) == CONNECTION_OK; ++i) {
    if (!poll_for(PQsocket(raw_), POLLIN, Duration::zero())) return true;
    if (PQconsumeInput(raw_) != 1) return false;
  }
  return false;
}

bool Connection::is_in_transaction() const { return PQtransactionStatus(raw_) != PQTRANS_IDLE; }

void Connection::take_notice(void* self, const PGresult* notice) {
  const char* function = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
  if (function != nullptr && std::string_view(function) == "SyncRepWaitForLSN") {
    static_cast<Connection*>(self)->sync_wait_cancelled_ = true;
  }
}

}  // namespace godwit::postgres
