#include "postgres/errors.h"

#include <fmt/format.h>
#include <libpq-fe.h>

#include <array>
#include <string>

namespace godwit::postgres {
namespace {

struct Meaning {
  std::string_view prefix;  ///< SQLSTATE prefix; the first match wins
  Code code;
};

constexpr std::array kMeanings{
    Meaning{"08", Code::unavailable},           // connection exceptions
    Meaning{"0A", Code::unsupported},           // feature not supported
    Meaning{"23", Code::precondition_failed},   // integrity constraints
    Meaning{"25006", Code::invalid_argument},   // writes in a read-only transaction
    Meaning{"28", Code::permission_denied},     // authorization
    Meaning{"40", Code::precondition_failed},   // serialization failures, deadlocks
    Meaning{"42501", Code::permission_denied},  // insufficient privilege
    Meaning{"53100", Code::no_space},
    Meaning{"53", Code::throttled},  // too many connections, out of memory
    Meaning{"55", Code::precondition_failed},
    Meaning{"57014", Code::cancelled},  // also statement_timeout
    Meaning{"57", Code::unavailable},   // shutdown, crash, starting up
    Meaning{"58", Code::unavailable},   // system errors, such as disk I/O
    Meaning{"XX001", Code::corrupted},
    Meaning{"XX002", Code::corrupted},
    Meaning{"XX", Code::unavailable},
};

std::string field(const PGresult* result, int which) {
  const char* text = PQresultErrorField(result, which);
  return text == nullptr ? "" : text;
}

Code code_of(std::string_view state) {
  for (const Meaning& meaning : kMeanings) {
    if (state.starts_with(meaning.prefix)) return meaning.code;
  }
  return Code::invalid_argument;
}

}  // namespace

std::string trim_newlines(std::string text) {
  while (text.ends_with('\n')) text.pop_back();
  return text;
}

Error error_of(const PGresult* result) {
  const std::string state = field(result, PG_DIAG_SQLSTATE);
  std::string text = field(result, PG_DIAG_MESSAGE_PRIMARY);
  text = trim_newlines(text.empty() ? PQresultErrorMessage(result) : text);
  const std::string detail = field(result, PG_DIAG_MESSAGE_DETAIL);
  if (!detail.empty()) text += ": " + detail;
  if (!state.empty()) text += fmt::format(" ({})", state);
  Error error(state.empty() ? Code::unavailable : code_of(state), std::move(text));
  // Serialization failures and deadlocks may succeed on retry.
  if (state.starts_with("40")) error = std::move(error).with(Retry::later);
  return std::move(error).with_service_code(state).with_hint(field(result, PG_DIAG_MESSAGE_HINT));
}

}  // namespace godwit::postgres
