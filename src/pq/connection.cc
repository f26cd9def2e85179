#include "pq/connection.h"

#include <poll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "base/integer.h"

namespace godwit::pq {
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
  std::erase(text, '\t');
  return text;
}

Code code_of(std::string_view sqlstate) {
  const auto found = std::ranges::find_if(
      kMeanings, [sqlstate](const auto& each) { return sqlstate.starts_with(each.first); });
  return found == kMeanings.end() ? Code::internal : found->second;
}

/// libpq reports no SQLSTATE for a failed connection, so only the text identifies the cause.
Code code_of_refusal(const std::string& why) {
  if (why.contains("too many connections") || why.contains("too many clients") ||
      why.contains("remaining connection slots")) {
    return Code::throttled;
  }
  const bool is_denied = why.contains("authentication failed") ||
                         why.contains("no password supplied") || why.contains("pg_hba.conf");
  return is_denied ? Code::permission_denied : Code::unavailable;
}

/// Returns true if `socket` has one of `events`, or an error, within `timeout`.
bool is_ready(int socket, short events, std::chrono::milliseconds timeout) {
  pollfd watched{.fd = socket, .events = events};
  while (true) {
    const int ready = ::poll(&watched, 1, static_cast<int>(timeout.count()));
    if (ready >= 0 || errno != EINTR) return ready > 0;
  }
}

/// Replaces each `@schema@` in `text`.
std::string with_schema(std::string text, const std::string& schema) {
  constexpr std::string_view kPlaceholder = "@schema@";
  for (std::size_t at = text.find(kPlaceholder); at != std::string::npos;
       at = text.find(kPlaceholder, at + schema.size())) {
    text.replace(at, kPlaceholder.size(), schema);
  }
  return text;
}

}  // namespace

Result<Parameters> parse_uri(const std::string& uri) {
  // libpq's own message would quote the URI, which may contain a password.
  const std::unique_ptr<PQconninfoOption, decltype(&::PQconninfoFree)> options(
      ::PQconninfoParse(uri.c_str(), nullptr), &::PQconninfoFree);
  if (!options || !(uri.starts_with("postgres://") || uri.starts_with("postgresql://"))) {
    return fail(
        Error(Code::invalid_argument, "the value is not a PostgreSQL URL that libpq accepts")
            .with_hint("such as postgres://USER@HOST:5432/DATABASE?sslmode=require"));
  }
  Parameters parameters;
  for (const PQconninfoOption* each = options.get(); each->keyword != nullptr; ++each) {
    if (each->val != nullptr) parameters[each->keyword] = each->val;
  }
  return parameters;
}

Argument bytea_array(std::span<const std::string_view> elements) {
  constexpr std::size_t kByteaOid = 17;
  Argument array{.is_binary = true};
  const auto add_int32 = [&array](std::size_t number) {
    for (const unsigned shift : {24U, 16U, 8U, 0U})
      array.text += static_cast<char>(number >> shift);
  };
  // The header has the number of dimensions, the flags, the type, the length and the first index.
  for (const std::size_t field : {1UZ, 0UZ, kByteaOid, elements.size(), 1UZ}) add_int32(field);
  for (const std::string_view element : elements) {
    add_int32(element.size());
    array.text += element;
  }
  return array;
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

Result<std::unique_ptr<Connection>> Connection::open(const Parameters& parameters) {
  std::vector<const char*> names;
  std::vector<const char*> values;
  for (const auto& [name, value] : parameters) {
    names.push_back(name.c_str());
    values.push_back(value.c_str());
  }
  names.push_back(nullptr);
  values.push_back(nullptr);
  PGconn* const handle = ::PQconnectdbParams(names.data(), values.data(), /*expand_dbname=*/1);
  std::unique_ptr<Connection> connection(new Connection(handle));
  if (::PQstatus(handle) != CONNECTION_OK || ::PQsetnonblocking(handle, 1) != 0) {
    const std::string why = message_of(::PQerrorMessage(handle));
    return fail(code_of_refusal(why), why);
  }
  ::PQsetNoticeReceiver(handle, &Connection::take_notice, connection.get());
  return connection;
}

/// Detects a commit not confirmed by the synchronous standby, which PostgreSQL only warns about.
void Connection::take_notice(void* connection, const PGresult* notice) {
  const char* const function = ::PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
  const bool is_of_wait = function != nullptr && std::string_view(function) == "SyncRepWaitForLSN";
  if (is_of_wait) static_cast<Connection*>(connection)->is_unconfirmed_ = true;
}

Result<QueryResult> Connection::run(const Statement& statement,
                                    std::chrono::milliseconds max_silence) {
  GODWIT_CHECK(start(statement));
  while (true) {
    GODWIT_TRY(const Stage stage, advance());
    if (stage == Stage::done) return finish();
    if (!is_ready(socket(), stage == Stage::sending ? POLLOUT : POLLIN, max_silence)) {
      return abandon({Code::timed_out, "PostgreSQL does not respond"});
    }
  }
}

Result<void> Connection::pin_search_path(std::chrono::milliseconds max_silence) {
  constexpr const char* kPin = R"(
    select pg_catalog.quote_ident(previous),
           pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', false)
    from pg_catalog.current_schema() previous)";
  GODWIT_TRY(const QueryResult result, run({kPin}, max_silence));
  if (result.is_null(0, 0)) {
    return fail(Error(Code::permission_denied, "the role may use no schema of its search_path")
                    .with_hint("make the role the owner of the database or of a schema"));
  }
  // Such a name could end the dollar quotes around the body of a DO statement.
  if (result.text(0, 0).contains('$')) {
    return fail(Error(Code::unsupported, "the name of the current schema contains '$'")
                    .with_hint("rename the schema"));
  }
  schema_ = result.text(0, 0);
  return {};
}

Result<void> Connection::start(const Statement& statement) {
  const std::string text = with_schema(statement.text, schema_);
  std::vector<const char*> values;
  std::vector<int> sizes;
  std::vector<int> formats;
  for (const Argument& each : statement.arguments) {
    values.push_back(each.text.c_str());
    sizes.push_back(static_cast<int>(each.text.size()));
    formats.push_back(each.is_binary ? 1 : 0);
  }
  stage_ = Stage::sending;
  is_unconfirmed_ = false;
  const int sent =
      ::PQsendQueryParams(connection_, text.c_str(), static_cast<int>(values.size()), nullptr,
                          values.data(), sizes.data(), formats.data(), /*resultFormat=*/1);
  if (sent == 0) return broken();
  return {};
}

Result<Connection::Stage> Connection::advance() {
  if (stage_ == Stage::sending) {
    const int left = ::PQflush(connection_);
    if (left < 0) return broken();
    if (left > 0) return stage_;
    stage_ = Stage::receiving;
  } else if (::PQconsumeInput(connection_) == 0) {
    return broken();
  }
  while (::PQisBusy(connection_) == 0) {
    QueryResult next(::PQgetResult(connection_));
    if (::PQstatus(connection_) != CONNECTION_OK) return broken();
    if (next.get() == nullptr) return stage_ = Stage::done;
    last_ = std::move(next);
  }
  return stage_;
}

Result<QueryResult> Connection::finish() {
  GODWIT_ASSERT(stage_ == Stage::done);
  QueryResult result = std::move(last_);
  if (const char* const state = ::PQresultErrorField(result.get(), PG_DIAG_SQLSTATE)) {
    is_read_only_ = std::string_view(state) == "25006";
    const std::string why = ::PQresultErrorField(result.get(), PG_DIAG_MESSAGE_PRIMARY);
    return fail(code_of(state), "PostgreSQL says: " + why);
  }
  if (::PQresultStatus(result.get()) == PGRES_FATAL_ERROR) return broken();  // libpq's own error
  if (is_unconfirmed_) return abandon({Code::unavailable, "the wait for a standby was cancelled"});
  return result;
}

std::unexpected<Error> Connection::abandon(Error error) {
  // libpq sends its buffer when it closes, so even a partly sent statement may still be executed.
  return fail(std::move(error).with(Outcome::unknown));
}

bool Connection::is_usable() const {
  return stage_ == Stage::done && !is_read_only_ && !is_ready(socket(), POLLIN, {});
}

std::unexpected<Error> Connection::broken() const {
  const Outcome outcome = stage_ == Stage::sending ? Outcome::not_applied : Outcome::unknown;
  return fail(Error(Code::unavailable, message_of(::PQerrorMessage(connection_))).with(outcome));
}

}  // namespace godwit::pq
