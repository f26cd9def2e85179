#include "daemon/request.h"

#include <boost/asio/ip/address.hpp>
#include <charconv>

#include "base/checksum.h"
#include "base/duration.h"
#include "base/suggest.h"
#include "base/text.h"
#include "base/timestamp.h"
#include "http/calls.h"
#include "http/url.h"

namespace godwit::daemon {
namespace {

std::vector<std::string> names_of(const std::vector<Argument>& known) {
  std::vector<std::string> names;
  for (const Argument& each : known) names.push_back(each.name);
  return names;
}

std::unexpected<Error> wrong(const std::string& what, const std::string& hint = {}) {
  return fail(Error(Code::invalid_argument, what).with_hint(hint));
}

Result<std::string> decode_query(std::string_view text) {
  std::string spaced(text);
  std::ranges::replace(spaced, '+', ' ');
  return http::uri_decode(spaced);
}

bool is_count(std::string_view text) {
  std::uint64_t number = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
  return read.ec == std::errc() && read.ptr == text.data() + text.size();
}

Result<void> check_type(const Argument& argument, const Json& value) {
  if (argument.type == Type::text && !value.is_string()) {
    return wrong("'" + argument.name + "' must be a string");
  }
  if (argument.type == Type::boolean && !value.is_boolean()) {
    return wrong("'" + argument.name + "' must be true or false");
  }
  if (argument.type == Type::count && !value.is_number_unsigned()) {
    return wrong("'" + argument.name + "' must be a non-negative integer");
  }
  return {};
}

}  // namespace

Result<Asked> parse_target(std::string_view target) {
  Asked asked;
  const std::size_t mark = std::min(target.find('?'), target.size());
  asked.path = std::string(target.substr(0, mark));
  std::string_view query = target.substr(std::min(mark + 1, target.size()));
  while (!query.empty()) {
    const std::string_view item = take_until(query, '&');
    if (item.empty()) continue;
    const std::size_t equals = std::min(item.find('='), item.size());
    GODWIT_TRY(std::string name, decode_query(item.substr(0, equals)));
    GODWIT_TRY(std::string value, decode_query(item.substr(std::min(equals + 1, item.size()))));
    if (asked.query.contains(name)) return wrong("'" + name + "' is given twice");
    asked.query[std::move(name)] = std::move(value);
  }
  return asked;
}

namespace {

/// Returns true if `path` matches `pattern`. Calls `take` with each placeholder and its raw value.
template <class F>
bool walk(std::string_view pattern, std::string_view path, F take) {
  while (!pattern.empty()) {
    const std::size_t brace = std::min(pattern.find('{'), pattern.size());
    if (!path.starts_with(pattern.substr(0, brace))) return false;
    path.remove_prefix(brace);
    pattern.remove_prefix(brace);
    if (pattern.empty()) break;
    std::string_view name = pattern.substr(1, pattern.find('}') - 1);
    pattern.remove_prefix(name.size() + 2);
    const bool rest = name.ends_with("...");
    const std::string_view value = rest ? path : path.substr(0, path.find('/'));
    if (value.empty()) return false;
    path.remove_prefix(value.size());
    if (rest) name.remove_suffix(3);
    take(name, value);
  }
  return path.empty();
}

}  // namespace

Result<std::optional<std::map<std::string, std::string>>> match(std::string_view pattern,
                                                                std::string_view path) {
  // Most patterns do not match, so check first without allocating.
  if (!walk(pattern, path, [](std::string_view, std::string_view) {})) return std::nullopt;
  std::map<std::string, std::string> found;
  Result<void> read;
  walk(pattern, path, [&](std::string_view name, std::string_view value) {
    auto text = http::uri_decode(value);
    if (text) {
      found[std::string(name)] = *std::move(text);
    } else {
      read = std::unexpected(std::move(text).error());
    }
  });
  GODWIT_CHECK(std::move(read));
  return found;
}

Result<void> check_query(const std::map<std::string, std::string>& query,
                         const std::vector<Argument>& known) {
  for (const auto& [name, value] : query) {
    const auto argument = std::ranges::find(known, name, &Argument::name);
    if (argument == known.end()) {
      return wrong("'" + name + "' is not a query parameter of this route",
                   suggest(name, names_of(known)));
    }
    if (argument->type == Type::count && !is_count(value)) {
      return wrong("'" + name + "' must be a non-negative integer");
    }
    if (argument->type == Type::boolean && value != "true" && value != "false") {
      return wrong("'" + name + "' must be true or false");
    }
  }
  for (const Argument& argument : known) {
    if (argument.required && !query.contains(argument.name)) {
      return wrong("'" + argument.name + "' is missing");
    }
  }
  return {};
}

Result<Json> parse_fields(std::string_view body, const std::vector<Argument>& known) {
  Json json = body.empty() ? Json::object() : Json::parse(body, nullptr, false);
  if (json.is_discarded()) return wrong("the body is not JSON");
  if (!json.is_object()) return wrong("the body must be a JSON object");
  for (const auto& [name, value] : json.items()) {
    const auto argument = std::ranges::find(known, name, &Argument::name);
    if (argument == known.end()) {
      return wrong("'" + name + "' is not a body field of this route",
                   suggest(name, names_of(known)));
    }
    GODWIT_CHECK(check_type(*argument, value));
  }
  for (const Argument& argument : known) {
    if (argument.required && !json.contains(argument.name)) {
      return wrong("'" + argument.name + "' is missing");
    }
  }
  return json;
}

namespace {

/// Decodes base64, stopping at the first character outside the alphabet.
std::string from_base64(std::string_view text) {
  constexpr std::string_view kDigits =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::string bytes;
  std::uint32_t held = 0;
  int bits = 0;
  for (const char c : text) {
    const std::size_t digit = kDigits.find(c);
    if (digit == std::string_view::npos) break;
    held = (held << 6U | static_cast<std::uint32_t>(digit)) & 0xFFFFU;
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    bytes += static_cast<char>(held >> static_cast<unsigned>(bits) & 0xFFU);
  }
  return bytes;
}

/// Consumes one separator from the set `before` (unless empty) and then `count` digits. On a
/// mismatch, returns nullopt and consumes nothing.
std::optional<int> take_digits(std::string_view& text, std::string_view before, std::size_t count) {
  const std::size_t skip = before.empty() ? 0 : 1;
  if (text.size() < skip + count || (skip == 1 && !before.contains(text.front())))
    return std::nullopt;
  int number = 0;
  for (const char digit : text.substr(skip, count)) {
    if (digit < '0' || digit > '9') return std::nullopt;
    number = number * 10 + (digit - '0');
  }
  text.remove_prefix(skip + count);
  return number;
}

/// Consumes "T05:31" or " 05:31:10.123". Returns the time since midnight in whole milliseconds.
std::optional<Duration> take_time_of_day(std::string_view& text) {
  using namespace std::chrono;
  const auto hour = take_digits(text, "Tt ", 2);
  const auto minute = take_digits(text, ":", 2);
  const int second = take_digits(text, ":", 2).value_or(0);
  if (!hour || !minute || *hour > 23 || *minute > 59 || second > 59) return std::nullopt;
  Duration time = hours(*hour) + minutes(*minute) + seconds(second);
  milliseconds unit(100);
  for (auto digit = take_digits(text, ".,", 1); digit; digit = take_digits(text, "", 1)) {
    time += *digit * unit;
    unit /= 10;
  }
  return time;
}

/// Parses a UTC offset: "", "Z", "+02", "-0530" or "+02:00".
std::optional<Duration> parse_zone(std::string_view text) {
  if (text.empty() || text == "Z" || text == "z") return Duration::zero();
  const int sign = text.front() == '-' ? -1 : 1;
  const auto hour = take_digits(text, "+-", 2);
  const int minute = take_digits(text, text.starts_with(':') ? ":" : "", 2).value_or(0);
  if (!hour || !text.empty() || *hour > 23 || minute > 59) return std::nullopt;
  return sign * (std::chrono::hours(*hour) + std::chrono::minutes(minute));
}

std::optional<WallTime> parse_iso_time(std::string_view text) {
  const auto year = take_digits(text, "", 4);
  const auto month = take_digits(text, "-", 2);
  const auto day = take_digits(text, "-", 2);
  // WallTime overflows in 2262.
  if (!year || !month || !day || *year < 1970 || *year > 2200) return std::nullopt;
  const auto date = std::chrono::year(*year) / *month / *day;
  if (!date.ok()) return std::nullopt;
  const WallTime midnight = std::chrono::sys_days(date);
  if (text.empty()) return midnight;
  const auto time = take_time_of_day(text);
  const auto zone = parse_zone(text);
  if (!time || !zone) return std::nullopt;
  return midnight + *time - *zone;
}

}  // namespace

std::optional<Access> access_of(std::string_view authorization, const std::string& read_token,
                                const std::string& operate_token) {
  if (read_token.empty() && operate_token.empty()) return Access::operate;
  constexpr std::string_view kBearer = "Bearer ";
  if (!authorization.starts_with(kBearer)) return std::nullopt;
  const std::string_view given = authorization.substr(kBearer.size());
  if (http::matches_token(given, operate_token)) return Access::operate;
  if (http::matches_token(given, read_token)) return Access::read;
  return std::nullopt;
}

std::vector<std::string> candidate_secrets(std::string_view authorization,
                                           const std::map<std::string, std::string>& query) {
  std::vector<std::string> shown;
  if (const auto found = query.find("secret"); found != query.end()) shown.push_back(found->second);
  const std::size_t space = authorization.find(' ');
  const std::string scheme(authorization.substr(0, std::min(space, authorization.size())));
  if (space == std::string_view::npos) {
    shown.emplace_back(authorization);
  } else if (scheme == "Bearer") {
    shown.emplace_back(authorization.substr(space + 1));
  } else if (scheme == "Basic") {
    const std::string credentials = from_base64(authorization.substr(space + 1));
    const std::size_t colon = credentials.find(':');
    if (colon != std::string::npos) shown.push_back(credentials.substr(colon + 1));
  }
  return shown;
}

std::string without_secret(std::string_view target) {
  std::string shown(target);
  for (std::size_t at = shown.find("secret="); at != std::string::npos;
       at = shown.find("secret=", at + 1)) {
    const std::size_t begin = at + std::string_view("secret=").size();
    shown.replace(begin, std::min(shown.find('&', begin), shown.size()) - begin, "***");
  }
  return shown;
}

bool names_loopback(std::string_view authority) {
  const std::size_t bracket = authority.find(']');
  const std::size_t colon = authority.find(':', bracket == std::string_view::npos ? 0 : bracket);
  const std::string_view host = authority.substr(0, colon);
  return host == "localhost" || host == "[::1]" ||
         (host.starts_with("127.") &&
          host.find_first_not_of("0123456789.") == std::string_view::npos);
}

Result<WallTime> parse_past_time(std::string_view text, WallTime now) {
  using std::chrono::milliseconds;
  const std::string quoted = "'" + std::string(text) + "'";
  std::optional<WallTime> time = parse_iso_time(text);
  if (text.ends_with(" ago")) text.remove_suffix(4);
  if (const auto age = parse_duration(text)) time = std::max(now - *age, WallTime());
  if (!time) {
    return fail(Error(Code::invalid_argument, quoted + " is not a valid time")
                    .with_hint("such as 2026-11-21T05:31:10Z, or an age such as 2h"));
  }
  // Allow for a client clock that is slightly ahead.
  if (*time > now + std::chrono::minutes(1)) {
    return fail(
        Error(Code::invalid_argument, quoted + " is in the future")
            .with_hint("a time without a zone is UTC; the time is " + timestamp(now) + " now"));
  }
  const WallTime end = std::chrono::floor<milliseconds>(*time) + milliseconds(1) - Duration(1);
  return std::min(end, now);
}

}  // namespace godwit::daemon
