#include "godwit/error.h"

#include <fmt/format.h>

#include <tuple>
#include <utility>

#include "base/enum_names.h"
#include "base/reason.h"
#include "base/result.h"

namespace godwit {
namespace {

/// Returns the default retry policy for an error code: only transient errors are retryable.
Retry default_retry(Code code) {
  switch (code) {
    case Code::throttled:
    case Code::unavailable:
    case Code::timed_out: return Retry::later;
    default: return Retry::never;
  }
}

void fill_if_empty(std::string& field, std::string&& value) {
  if (field.empty()) field = std::move(value);
}

}  // namespace

struct Error::Detail {
  std::string message;
  std::string hint;
  Where where;
  std::optional<std::chrono::milliseconds> retry_after;
  std::string service_code;
  std::string setting;

  bool is_shared = false;  ///< lives until the process ends, and never changes

  bool operator==(const Detail& other) const {
    const auto fields = [](const Detail& each) {
      return std::tie(each.message, each.hint, each.where, each.retry_after, each.service_code,
                      each.setting);
    };
    return fields(*this) == fields(other);
  }
};

ExpectedError::ExpectedError(Code code, std::string message) : error_(code, std::move(message)) {
  error_.detail_->is_shared = true;
}

void Error::Release::operator()(Detail* detail) const {
  if (!detail->is_shared) delete detail;
}

Error::Detail& Error::own_detail() {
  if (detail_->is_shared) {
    detail_.reset(new Detail(*detail_));
    detail_->is_shared = false;
  }
  return *detail_;
}

Error::Error(Code code, std::string message)
    : detail_(new Detail), code_(code), retry_(default_retry(code)) {
  detail_->message = std::move(message);
}

Error::Error(const Error& other)
    : detail_(other.detail_->is_shared ? other.detail_.get() : new Detail(*other.detail_)),
      code_(other.code_),
      reason_(other.reason_),
      retry_(other.retry_),
      outcome_(other.outcome_) {}

Error& Error::operator=(const Error& other) {
  if (this != &other) *this = Error(other);
  return *this;
}

Error::Error(Error&&) noexcept = default;
Error& Error::operator=(Error&&) noexcept = default;
Error::~Error() = default;

const std::string& Error::message() const { return detail_->message; }
const Where& Error::where() const { return detail_->where; }
const std::string& Error::hint() const { return detail_->hint; }
const std::string& Error::service_code() const { return detail_->service_code; }
const std::string& Error::setting() const { return detail_->setting; }
std::optional<std::chrono::milliseconds> Error::retry_after() const { return detail_->retry_after; }

Error&& Error::with(Reason reason) && {
  reason_ = reason;
  return std::move(*this);
}

Error&& Error::with(Retry retry) && {
  retry_ = retry;
  return std::move(*this);
}

Error&& Error::with(Outcome outcome) && {
  outcome_ = outcome;
  return std::move(*this);
}

Error&& Error::with_hint(std::string hint) && {
  own_detail().hint = std::move(hint);
  return std::move(*this);
}

Error&& Error::with_retry_after(std::chrono::milliseconds pause) && {
  own_detail().retry_after = pause;
  return std::move(*this);
}

Error&& Error::with_service_code(std::string code) && {
  own_detail().service_code = std::move(code);
  return std::move(*this);
}

Error&& Error::with_setting(std::string setting) && {
  own_detail().setting = std::move(setting);
  return std::move(*this);
}

Error&& Error::caused_by(const Error& cause) && {
  return std::move(*this).with(cause.reason()).with_service_code(cause.service_code());
}

Error&& Error::at(Where where) && {
  Where& mine = own_detail().where;
  fill_if_empty(mine.region, std::move(where.region));
  fill_if_empty(mine.store, std::move(where.store));
  fill_if_empty(mine.operation, std::move(where.operation));
  fill_if_empty(mine.key, std::move(where.key));
  return std::move(*this);
}

Error&& Error::with_context(std::string_view context) && {
  own_detail().message = fmt::format("{}: {}", context, detail_->message);
  return std::move(*this);
}

std::string Error::to_string() const {
  const auto& [region, store, operation, key] = detail_->where;
  std::string line;
  if (!store.empty()) line += store + ": ";
  line += operation;
  if (!key.empty()) line += fmt::format("{}'{}'", operation.empty() ? "" : " ", key);
  if (!operation.empty() || !key.empty()) line += ": ";
  line += detail_->message;
  if (!detail_->hint.empty()) line += fmt::format(" ({})", detail_->hint);
  return line;
}

bool Error::operator==(const Error& other) const {
  return code_ == other.code_ && reason_ == other.reason_ && retry_ == other.retry_ &&
         outcome_ == other.outcome_ && *detail_ == *other.detail_;
}

BOOST_DESCRIBE_ENUM(Code, invalid_argument, not_found, precondition_failed, permission_denied,
                    throttled, unavailable, timed_out, cancelled, corrupted, no_space, unsupported,
                    limit_exceeded, internal)

std::string_view to_string(Code code) { return enum_name(code); }
std::string_view to_string(Reason reason) { return enum_name(reason); }

std::string_view to_string(Outcome outcome) {
  switch (outcome) {
    case Outcome::not_applied: return "not_applied";
    case Outcome::applied: return "applied";
    case Outcome::unknown: return "unknown";
  }
  std::unreachable();
}

}  // namespace godwit
