#include "store/postgres/postgres_session.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/integer.h"
#include "world/bulkhead.h"

namespace godwit::table::postgres {
namespace {

/// SQLSTATE prefixes. The first match wins, so specific codes precede their classes.
/// Source: PostgreSQL 15, appendix A, "PostgreSQL Error Codes".
constexpr std::array<std::pair<std::string_view, Code>, 13> kMeanings{{
    {"42501", Code::permission_denied},  // insufficient_privilege
    {"28", Code::permission_denied},     // invalid authorization
    {"53100", Code::no_space},           // disk_full
    {"53", Code::unavailable},           // too many connections, out of memory
    {"25006", Code::unavailable},        // read-only: the server is no longer the primary
    {"57014", Code::timed_out},          // query_canceled
    {"08", Code::unavailable},           // connection
    {"57", Code::unavailable},           // shutdown, starting up
    {"40", Code::unavailable},           // serialization, deadlock
    {"55P03", Code::unavailable},        // lock_not_available
    {"23505", Code::unavailable},        // two sessions created the table concurrently
    {"58", Code::unavailable},           // system error
    {"XX", Code::corrupted},             // internal error, data corrupted
}};

std::string message_of(std::string text) {
  while (text.ends_with('\n')) text.pop_back();
  std::ranges::replace(text, '\n', ' ');
  return text;
}

/// Applies the required session settings, overriding the defaults of the role and database.
constexpr const char* kPrepare = R"(
select set_config('statement_timeout', '20s', false),
       set_config('synchronous_commit', case current_setting('synchronous_commit')
                    when 'off' then 'on' else current_setting('synchronous_commit') end, false),
       to_regclass('godwit_objects') is not null, current_setting('server_encoding') = 'UTF8')";
constexpr int kHasTable = 2;
constexpr int kIsUtf8 = 3;

constexpr const char* kMakeTable = R"(
create table if not exists godwit_objects (
  key text collate "C" primary key,
  body bytea not null,
  etag text not null,
  modified bigint not null,  -- nanoseconds since 1970
  metadata bytea not null))";

}  // namespace

Code code_of(std::string_view sqlstate) {
  const auto found = std::ranges::find_if(
      kMeanings, [sqlstate](const auto& each) { return sqlstate.starts_with(each.first); });
  return found == kMeanings.end() ? Code::internal : found->second;
}

int QueryResult::changed() const {
  return parse_integer<int>(::PQcmdTuples(result_.get())).value_or(0);
}

std::string QueryResult::text(int row, int column) const {
  const int size = ::PQgetlength(result_.get(), row, column);
  return {::PQgetvalue(result_.get(), row, column), static_cast<std::size_t>(size)};
}

std::int64_t QueryResult::number(int row, int column) const {
  constexpr unsigned kByte = 8;
  std::uint64_t number = 0;
  for (const char each : text(row, column)) {
    number = number << kByte | static_cast<unsigned char>(each);
  }
  return static_cast<std::int64_t>(number);
}

Session::Session(World& world, Connection connection)
    : connection_(std::move(connection)),
      socket_(std::make_unique<SocketWatch>(world, ::PQsocket(connection_.get()))) {
  ::PQsetNoticeReceiver(connection_.get(), &Session::take_notice, this);
}

/// Detects a commit not confirmed by the synchronous standby, which PostgreSQL only warns about.
void Session::take_notice(void* session, const PGresult* notice) {
  const char* const function = ::PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
  const bool is_of_wait = function != nullptr && std::string_view(function) == "SyncRepWaitForLSN";
  if (is_of_wait) static_cast<Session*>(session)->is_unconfirmed_ = true;
}

/// Opens the connection. Blocks.
Session::Connection Session::connect(const Parameters& parameters) {
  std::vector<const char*> names;
  std::vector<const char*> values;
  for (const auto& [name, value] : parameters) {
    names.push_back(name.c_str());
    values.push_back(value.c_str());
  }
  names.push_back(nullptr);
  values.push_back(nullptr);
  constexpr int kExpandUri = 1;
  return Connection(::PQconnectdbParams(names.data(), values.data(), kExpandUri));
}

Task<std::unique_ptr<Session>> Session::open(const Context& context, const Parameters& parameters) {
  auto work = [parameters] { return connect(parameters); };
  // The connection pool limits these jobs, so each can have a thread outside the shared pool.
  const Bulkhead thread(context.world());
  Connection connection = co_await thread.run_to_end(Traffic::reads, std::move(work));
  if (::PQstatus(connection.get()) != CONNECTION_OK) {
    const std::string why = message_of(::PQerrorMessage(connection.get()));
    const bool is_refused = why.find("authentication failed") != std::string::npos ||
                            why.find("no password supplied") != std::string::npos ||
                            why.find("pg_hba.conf") != std::string::npos;
    // libpq reports no SQLSTATE for a failed connection, so only the text identifies the cause.
    const bool is_full = why.contains("too many connections") || why.contains("too many clients") ||
                         why.contains("remaining connection slots");
    if (is_full) co_return fail(Code::throttled, why);
    co_return fail(is_refused ? Code::permission_denied : Code::unavailable, why);
  }
  (void)::PQsetnonblocking(connection.get(), 1);
  std::unique_ptr<Session> session(new Session(context.world(), std::move(connection)));
  GODWIT_CO_CHECK(co_await session->prepare(context));
  co_return session;
}

Task<void> Session::prepare(const Context& context) {
  const Statement settings{kPrepare};
  GODWIT_CO_TRY(const QueryResult result, co_await run(context, settings));
  if (!result.is_true(0, kIsUtf8)) {
    co_return fail(Error(Code::unsupported, "the database encoding is not UTF8")
                       .with_hint("create one: createdb --encoding=UTF8 --template=template0"));
  }
  const Statement make{kMakeTable};
  if (!result.is_true(0, kHasTable)) GODWIT_CO_CHECK(co_await run(context, make));
  co_return Result<void>();
}

Task<QueryResult> Session::run(const Context& context, const Statement& statement) {
  std::vector<const char*> values;
  std::vector<int> sizes;
  std::vector<int> formats;
  for (const Argument& each : statement.arguments) {
    values.push_back(each.text.c_str());
    sizes.push_back(static_cast<int>(each.text.size()));
    formats.push_back(each.is_binary ? 1 : 0);
  }
  is_busy_ = true;
  is_unconfirmed_ = false;
  const int sent =
      ::PQsendQueryParams(connection_.get(), statement.text, static_cast<int>(values.size()),
                          nullptr, values.data(), sizes.data(), formats.data(), /*resultFormat=*/1);
  if (sent == 0) co_return broken();
  GODWIT_CO_CHECK(co_await send(context));
  auto result = co_await receive(context);
  // The statement was sent, so the server may have executed it or may still do so.
  if (!result) co_return fail(std::move(result).error().with(Outcome::unknown));
  is_busy_ = false;
  if (const char* const state = ::PQresultErrorField(result->get(), PG_DIAG_SQLSTATE)) {
    is_busy_ = std::string_view(state) == "25006";  // force a reconnect to the new primary
    const std::string why = ::PQresultErrorField(result->get(), PG_DIAG_MESSAGE_PRIMARY);
    co_return fail(code_of(state), "PostgreSQL says: " + why);
  }
  if (!is_unconfirmed_) co_return result;
  co_return fail(
      Error(Code::unavailable, "the wait for a standby was cancelled").with(Outcome::unknown));
}

/// Sends the buffered statement. After a failure, the server has too little of it to execute.
Task<void> Session::send(const Context& context) {
  while (true) {
    const int left = ::PQflush(connection_.get());
    if (left < 0) co_return broken();
    if (left == 0) co_return Result<void>();
    GODWIT_CO_CHECK(co_await socket_->wait(context, Ready::to_write));
  }
}

/// Reads all results and returns the last.
Task<QueryResult> Session::receive(const Context& context) {
  QueryResult last(nullptr);
  while (true) {
    while (::PQisBusy(connection_.get()) != 0) {
      GODWIT_CO_CHECK(co_await socket_->wait(context, Ready::to_read));
      if (::PQconsumeInput(connection_.get()) == 0) co_return broken();
    }
    QueryResult next(::PQgetResult(connection_.get()));
    if (next.get() == nullptr) break;
    last = std::move(next);
  }
  if (last.get() == nullptr || ::PQstatus(connection_.get()) != CONNECTION_OK) co_return broken();
  co_return last;
}

std::unexpected<Error> Session::broken() const {
  return fail(Code::unavailable, message_of(::PQerrorMessage(connection_.get())));
}

}  // namespace godwit::table::postgres
