#include "config/common/key.h"

#include "base/text.h"

namespace godwit::config {
namespace {

Result<void> check_access_file(const LogConfig& log) {
  if (log.access_file.empty() || log.access_file.starts_with('/')) return {};
  return fail(Code::invalid_argument, "must be an absolute path");
}

}  // namespace

Result<void> check_strength(std::string_view secrets) {
  constexpr std::size_t kMinLength = 16;
  for (std::string_view line : split(secrets, '\n')) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.empty() || line.size() >= kMinLength) continue;
    return fail(Error(Code::invalid_argument,
                      fmt::format("the secret has fewer than {} characters", kMinLength))
                    .with_hint("generate one with `openssl rand -hex 32`"));
  }
  return {};
}

Keys<ApiConfig> common_api_keys() {
  using T = ApiConfig;
  const auto listen = key("listen", GODWIT_FIELD(listen),
                          "ADDRESS:PORT; a non-loopback address requires an operate token");
  Keys<T> keys = {with_check(listen, check_listen<T>)};
  add_login_secret(keys, "read_token", GODWIT_FIELD(read_token),
                   "the bearer token for read-only access");
  add_login_secret(keys, "operate_token", GODWIT_FIELD(operate_token),
                   "the bearer token for full access");
  add_login_secret(keys, "metrics_token", GODWIT_FIELD(metrics_token),
                   "the bearer token for `/metrics` only");
  add_certificate(keys);
  const auto connections =
      key("max_connections", GODWIT_FIELD(max_connections),
          "maximum concurrent connections; a new connection replaces an idle or unauthenticated "
          "connection, or is rejected with 503");
  keys.push_back(with_check(connections, check_max_connections<T>));
  keys.push_back(
      key("rate_limit", GODWIT_FIELD(rate_limit),
          "maximum requests per second per token, or per address without a token, in bursts of "
          "twice that; excess requests get 429; 0: unlimited; can be reloaded"));

  return keys;
}

Keys<LogConfig> log_keys() {
  using T = LogConfig;
  return {key("level", GODWIT_FIELD(level), "minimum level to log"),
          key("format", GODWIT_FIELD(format), "format of the log lines on standard error"),
          with_check(key("access_file", GODWIT_FIELD(access_file),
                         "file that receives one JSON line per S3 or API request (default: none)"),
                     check_access_file)};
}

}  // namespace godwit::config
