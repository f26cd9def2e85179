#include "daemon/common/request.h"

#include <fmt/format.h>

#include "base/duration.h"
#include "base/integer.h"
#include "base/suggest.h"
#include "base/text.h"
#include "base/timestamp.h"
#include "http/calls.h"
#include "http/url.h"

namespace godwit::daemon {
namespace {

std::unexpected<Error> invalid_argument(std::string_view name, std::string_view problem,
                                        std::string hint = {}) {
  return fail(Error(Code::invalid_argument, fmt::format("'{}' {}", name, problem))
                  .with_hint(std::move(hint)));
}

/// Looks up an argument of a route. `kind` names the kind of argument in the error message.
Result<const Argument*> find_argument(const std::vector<Argument>& declared,
                                      const std::string& name, std::string_view kind) {
  const auto found = std::ranges::find(declared, name, &Argument::name);
  if (found != declared.end()) return &*found;
  std::vector<std::string> names;
  for (const Argument& argument : declared) names.push_back(argument.name);
  return invalid_argument(name, fmt::format("is not a {} of this route", kind),
                          suggest(name, names));
}

/// Fails if `given`, a query or a JSON object, lacks a required argument.
Result<void> check_required(const std::vector<Argument>& declared, const auto& given) {
  for (const Argument& argument : declared) {
    if (argument.required && !given.contains(argument.name))
      return invalid_argument(argument.name, "is missing");
  }
  return {};
}

Result<std::string> decode_query(std::string_view text) {
  std::string spaced(text);
  std::ranges::replace(spaced, '+', ' ');
  return http::uri_decode(spaced);
}

std::unexpected<Error> wrong_type(const Argument& argument) {
  return invalid_argument(argument.name, argument.type == Type::text ? "must be a string"
                                         : argument.type == Type::boolean
                                             ? "must be true or false"
                                             : "must be a non-negative integer");
}

bool has_type(const Json& field, Type type) {
  if (type == Type::count) return field.is_number_unsigned();
  return type == Type::boolean ? field.is_boolean() : field.is_string();
}

bool can_parse_as(std::string_view parameter, Type type) {
  if (type == Type::count) return parse_integer<std::uint64_t>(parameter).has_value();
  return type == Type::text || parameter == "true" || parameter == "false";
}

}  // namespace

Result<RequestTarget> parse_target(std::string_view target) {
  RequestTarget parsed{.path = std::string(take_until(target, '?'))};
  while (!target.empty()) {
    std::string_view item = take_until(target, '&');
    if (item.empty()) continue;
    GODWIT_TRY(std::string name, decode_query(take_until(item, '=')));
    GODWIT_TRY(std::string value, decode_query(item));
    if (parsed.query.contains(name)) return invalid_argument(name, "is given twice");
    parsed.query[std::move(name)] = std::move(value);
  }
  return parsed;
}

namespace {

/// Returns true if `path` matches `pattern`. Passes each placeholder's name and raw value to
/// `on_placeholder`.
template <class F>
bool match_pattern(std::string_view pattern, std::string_view path, F on_placeholder) {
  while (!pattern.empty()) {
    const std::size_t brace = std::min(pattern.find('{'), pattern.size());
    if (!path.starts_with(pattern.substr(0, brace))) return false;
    path.remove_prefix(brace);
    pattern.remove_prefix(brace);
    if (pattern.empty()) break;
    std::string_view name = pattern.substr(1, pattern.find('}') - 1);
    pattern.remove_prefix(name.size() + 2);
    const bool is_wildcard = name.ends_with("...");
    const std::string_view value = is_wildcard ? path : path.substr(0, path.find('/'));
    if (value.empty()) return false;
    path.remove_prefix(value.size());
    if (is_wildcard) name.remove_suffix(3);
    on_placeholder(name, value);
  }
  return path.empty();
}

}  // namespace

Result<std::optional<std::map<std::string, std::string>>> match(std::string_view pattern,
                                                                std::string_view path) {
  // Most patterns do not match, so check first without allocating.
  if (!match_pattern(pattern, path, [](std::string_view, std::string_view) {})) return std::nullopt;
  std::map<std::string, std::string> values;
  match_pattern(pattern, path, [&](std::string_view name, std::string_view raw) {
    values[std::string(name)] = raw;
  });
  for (auto& [name, value] : values) {
    GODWIT_TRY(value, http::uri_decode(value));
  }
  return values;
}

Result<RouteMatch> find_route(const std::vector<RouteInfo>& routes, const std::string& method,
                              const std::string& path) {
  RouteMatch found;
  for (std::size_t i = 0; i < routes.size(); ++i) {
    GODWIT_TRY(auto names, match(routes[i].path, path));
    if (!names) continue;
    if (routes[i].method == method) return RouteMatch{.index = i, .path = *std::move(names)};
    found.other_methods += (found.other_methods.empty() ? "" : ", ") + routes[i].method;
  }
  return found;
}

Result<void> check_query(const std::map<std::string, std::string>& query,
                         const std::vector<Argument>& declared) {
  for (const auto& [name, value] : query) {
    GODWIT_TRY(const Argument* argument, find_argument(declared, name, "query parameter"));
    if (!can_parse_as(value, argument->type)) return wrong_type(*argument);
  }
  return check_required(declared, query);
}

Result<Json> parse_fields(std::string_view body, const std::vector<Argument>& declared) {
  Json json = body.empty() ? Json::object() : Json::parse(body, nullptr, false);
  if (json.is_discarded()) return fail(Code::invalid_argument, "the body is not JSON");
  if (!json.is_object()) return fail(Code::invalid_argument, "the body must be a JSON object");
  for (const auto& [name, value] : json.items()) {
    GODWIT_TRY(const Argument* argument, find_argument(declared, name, "body field"));
    if (!has_type(value, argument->type)) return wrong_type(*argument);
  }
  GODWIT_CHECK(check_required(declared, json));
  return json;
}

namespace {

/// Decodes base64, stopping at the first character outside the alphabet.
std::string decode_base64_prefix(std::string_view text) {
  constexpr std::string_view kDigits =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::string bytes;
  std::uint32_t pending = 0;
  int bits = 0;
  for (const char c : text) {
    const std::size_t digit = kDigits.find(c);
    if (digit == std::string_view::npos) break;
    pending = (pending << 6U | static_cast<std::uint32_t>(digit)) & 0xFFFFU;
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    bytes += static_cast<char>(pending >> static_cast<unsigned>(bits) & 0xFFU);
  }
  return bytes;
}

}  // namespace

std::optional<Access> access_of(std::string_view authorization, const config::ApiConfig& api) {
  constexpr std::string_view kBearer = "Bearer ";
  if (!authorization.starts_with(kBearer)) return std::nullopt;
  const std::string_view given = authorization.substr(kBearer.size());
  if (http::matches_token(given, api.full_access_tokens())) return Access::operate;
  if (http::matches_token(given, api.read_token)) return Access::read;
  if (http::matches_token(given, api.metrics_token)) return Access::metrics;
  return std::nullopt;
}

std::vector<std::string> candidate_secrets(std::string_view authorization,
                                           const std::map<std::string, std::string>& query) {
  std::vector<std::string> secrets;
  if (const auto found = query.find("secret"); found != query.end())
    secrets.push_back(found->second);
  // A value without a scheme is a bearer token.
  const std::string_view scheme =
      authorization.contains(' ') ? take_until(authorization, ' ') : "Bearer";
  if (scheme == "Bearer") {
    secrets.emplace_back(authorization);
  } else if (scheme == "Basic") {
    const std::string credentials = decode_base64_prefix(authorization);
    const std::size_t colon = credentials.find(':');
    if (colon != std::string::npos) secrets.push_back(credentials.substr(colon + 1));
  }
  return secrets;
}

std::string without_secret(std::string_view target) {
  std::string masked(target);
  for (std::size_t at = masked.find("secret="); at != std::string::npos;
       at = masked.find("secret=", at + 1)) {
    const std::size_t begin = at + std::string_view("secret=").size();
    masked.replace(begin, std::min(masked.find('&', begin), masked.size()) - begin, "***");
  }
  return masked;
}

bool is_loopback_host(std::string_view authority) {
  const std::size_t bracket = authority.find(']');
  const std::size_t colon = authority.find(':', bracket == std::string_view::npos ? 0 : bracket);
  const std::string_view host = authority.substr(0, colon);
  return host == "localhost" || host == "[::1]" ||
         (host.starts_with("127.") &&
          host.find_first_not_of("0123456789.") == std::string_view::npos);
}

Result<WallTime> parse_past_time(std::string_view text, WallTime now) {
  using std::chrono::milliseconds;
  const std::string_view original = text;
  std::optional<WallTime> time = parse_iso_time(text);
  if (text.ends_with(" ago")) text.remove_suffix(4);
  if (const auto age = parse_duration(text)) time = std::max(now - *age, WallTime());
  if (!time) {
    return invalid_argument(original, "is not a valid time",
                            "such as 2026-11-21T05:31:10Z, or an age such as 2h");
  }
  // Allow for a client clock that is slightly ahead.
  if (*time > now + std::chrono::minutes(1)) {
    return invalid_argument(
        original, "is in the future",
        fmt::format("a time without a zone is UTC; the time is {} now", timestamp(now)));
  }
  const WallTime end = std::chrono::floor<milliseconds>(*time) + milliseconds(1) - Duration(1);
  return std::min(end, now);
}

}  // namespace godwit::daemon
