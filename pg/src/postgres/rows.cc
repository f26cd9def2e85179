#include <libpq-fe.h>

#include "base/integer.h"
#include "godwit/postgres.h"

namespace godwit::postgres {
namespace {

const PGresult* raw(const std::shared_ptr<void>& result) {
  return static_cast<const PGresult*>(result.get());
}

}  // namespace

std::size_t Rows::size() const {
  return result_ ? static_cast<std::size_t>(PQntuples(raw(result_))) : 0;
}

std::size_t Rows::columns() const {
  return result_ ? static_cast<std::size_t>(PQnfields(raw(result_))) : 0;
}

std::string_view Rows::column_name(std::size_t column) const {
  return PQfname(raw(result_), static_cast<int>(column));
}

std::uint32_t Rows::column_type(std::size_t column) const {
  return PQftype(raw(result_), static_cast<int>(column));
}

std::optional<std::string_view> Rows::at(std::size_t row, std::size_t column) const {
  const PGresult* rows = raw(result_);
  const auto line = static_cast<int>(row);
  const auto field = static_cast<int>(column);
  if (PQgetisnull(rows, line, field) == 1) return std::nullopt;
  return std::string_view(PQgetvalue(rows, line, field),
                          static_cast<std::size_t>(PQgetlength(rows, line, field)));
}

std::uint64_t Rows::affected() const {
  if (!result_) return 0;
  // PQcmdTuples returns a string and takes a non-const result.
  const std::string_view text = PQcmdTuples(static_cast<PGresult*>(result_.get()));
  return parse_integer<std::uint64_t>(text).value_or(0);
}

std::string_view Rows::command() const {
  return result_ ? PQcmdStatus(static_cast<PGresult*>(result_.get())) : "";
}

}  // namespace godwit::postgres
