#include "store/s3/s3_roles.h"

#include <fmt/format.h>

#include <utility>

#include "store/s3/s3_client.h"
#include "store/s3/s3_time.h"
#include "world/command.h"
#include "world/disk.h"

namespace godwit::s3 {
namespace {

constexpr Duration kStsTimeout = std::chrono::seconds(10);
constexpr Duration kProcessTimeout = std::chrono::minutes(1);
constexpr int kMaxSourceProfiles = 8;

template <class T>
Result<T> in_context(Result<T> result, const std::string& context) {
  if (result) return result;
  // The request that needs the credentials has not been sent.
  return fail(std::move(result).error().with(Outcome::not_applied).with_context(context));
}

Task<std::optional<Settings>> read_profile(World& world, const std::string& profile) {
  return run_blocking(world, [&world, profile] { return load_profile(world, profile); });
}

Task<FoundCredentials> keys_of_process(const Context& context, const std::string& command) {
  const Context limited = context.with_timeout(kProcessTimeout);
  const std::vector<std::string> no_arguments;
  GODWIT_CO_TRY(const std::string output, co_await run_command(limited, command, no_arguments));
  co_return parse_keys(output);
}

Task<std::string> read_identity_token(World& world, const std::string& path) {
  auto read = [&disk = world.disk(), path] { return read_file_if_there(disk, path, kLargestFile); };
  GODWIT_CO_TRY(const auto text, co_await run_blocking(world, std::move(read)));
  if (text) co_return std::string(trim(*text));
  co_return fail(Code::invalid_argument, fmt::format("the token file {} does not exist", path));
}

std::string sts_endpoint(World& world, Settings profile, const std::string& region) {
  if (world.environment("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS") != "true") {
    for (const std::string& url : {world.environment("AWS_ENDPOINT_URL_STS").value_or(""),
                                   world.environment("AWS_ENDPOINT_URL").value_or(""),
                                   profile["services.sts.endpoint_url"], profile["endpoint_url"]}) {
      if (!url.empty()) return url;
    }
  }
  return fmt::format("https://sts.{}.amazonaws.com", region);
}

void sign_for_sts(http::Request& request, const std::string& form, const http::Credentials& keys,
                  const std::string& region, WallTime now) {
  request.headers.add("x-amz-date", http::amz_date(now));
  if (!keys.session_token.empty()) request.headers.add("x-amz-security-token", keys.session_token);
  const std::string host = request.endpoint.authority();
  std::vector<std::pair<std::string_view, std::string_view>> headers{{"host", host}};
  for (const auto& [name, value] : request.headers.fields()) headers.emplace_back(name, value);
  const std::string hash = payload_hash(form);
  const http::SigningInput input{.method = request.method,
                                 .path = request.target,
                                 .headers = headers,
                                 .payload_hash = hash,
                                 .time = now};
  request.headers.add("Authorization", http::Signer(region, "sts").authorization(keys, input));
}

/// Converts an error response of STS. Never returns not_found, which would describe the object.
Error sts_error(const http::Endpoint& endpoint, unsigned status, const std::string& body) {
  const std::string code = find_text(body, "Code");
  const std::string message = fmt::format("STS at {} returned HTTP {} {}: {}", endpoint.to_string(),
                                          status, code, find_text(body, "Message"));
  if (status >= 500 || status == 429 || code == "Throttling" || code == "IDPCommunicationError") {
    return {Code::unavailable, message};
  }
  return Error(Code::permission_denied, message)
      .with_hint("check the role's trust policy; outside AWS, set AWS_ENDPOINT_URL_STS");
}

}  // namespace

Result<FoundCredentials> keys_of_environment(World& world) {
  const http::Credentials keys{world.environment("AWS_ACCESS_KEY_ID").value_or(""),
                               world.environment("AWS_SECRET_ACCESS_KEY").value_or(""),
                               world.environment("AWS_SESSION_TOKEN").value_or("")};
  if (keys.anonymous() != keys.secret_key.empty()) {
    return fail(
        Error(Code::invalid_argument, "the environment has incomplete credentials")
            .with_hint(keys.anonymous() ? "set AWS_ACCESS_KEY_ID" : "set AWS_SECRET_ACCESS_KEY"));
  }
  if (keys.anonymous()) return std::nullopt;
  return ExpiringCredentials{keys};
}

Task<FoundCredentials> RoleResolver::from_environment(const Context& context) const {
  World& world = context.world();
  GODWIT_CO_TRY(const FoundCredentials keys, keys_of_environment(world));
  const std::string token_file = world.environment("AWS_WEB_IDENTITY_TOKEN_FILE").value_or("");
  if (keys || token_file.empty()) co_return keys;
  Settings role{{"web_identity_token_file", token_file},
                {"role_arn", world.environment("AWS_ROLE_ARN").value_or("")},
                {"role_session_name", world.environment("AWS_ROLE_SESSION_NAME").value_or("")}};
  if (role["role_arn"].empty()) {
    co_return fail(Code::invalid_argument, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
  }
  Result<FoundCredentials> assumed = co_await assume(context, role, 0);
  co_return in_context(std::move(assumed), "assuming " + role["role_arn"]);
}

Task<FoundCredentials> RoleResolver::from_profile(const Context& context) const {
  return resolve(context, config_.profile, 0);
}

/// Returns the credentials of `profile`, which is `depth` source profiles from the store's profile.
Task<FoundCredentials> RoleResolver::resolve(const Context& context, const std::string& profile,
                                             int depth) const {
  GODWIT_CO_TRY(std::optional<Settings> found, co_await read_profile(context.world(), profile));
  if (!found && depth == 0 && config_.profile_from == ProfileFrom::fallback) co_return std::nullopt;
  if (!found) {
    // Do not fall back to other credentials when an explicitly named profile is missing.
    co_return fail(Error(Code::invalid_argument, fmt::format("there is no profile '{}'", profile))
                       .with_hint("see ~/.aws/config and ~/.aws/credentials"));
  }
  Settings& settings = *found;
  GODWIT_CO_TRY(const auto keys, keys_of(settings, profile));
  const bool has_role = settings.contains("role_arn") || settings.contains("source_profile") ||
                        settings.contains("web_identity_token_file");
  // A source profile's static keys precede its role, so that a profile can be its own source.
  if (has_role && !(keys && depth > 0)) {
    Result<FoundCredentials> assumed = co_await assume(context, settings, depth);
    co_return in_context(std::move(assumed), fmt::format("the role of profile '{}'", profile));
  }
  if (keys) {
    co_return ExpiringCredentials{*keys, context.world().wall_now() + kFileCredentialsLifetime};
  }
  const std::string& command = settings["credential_process"];
  if (command.empty()) co_return std::nullopt;
  Result<FoundCredentials> printed = co_await keys_of_process(context, command);
  co_return in_context(std::move(printed),
                       fmt::format("the credential_process of profile '{}'", profile));
}

/// Returns the credentials that sign the AssumeRole request for `role`.
Task<FoundCredentials> RoleResolver::source_of(const Context& context, Settings& role,
                                               int depth) const {
  const std::string& profile = role["source_profile"];
  const std::string& source = role["credential_source"];
  if (profile.empty() == source.empty()) {
    co_return fail(Code::invalid_argument,
                   "set one of source_profile, credential_source and web_identity_token_file");
  }
  if (depth == kMaxSourceProfiles) co_return fail(Code::invalid_argument, "source_profile loops");
  if (!profile.empty()) co_return co_await resolve(context, profile, depth + 1);
  if (source == "Environment") co_return keys_of_environment(context.world());
  if (source == "EcsContainer") co_return co_await keys_of_container(context, transport_);
  if (source == "Ec2InstanceMetadata") co_return co_await keys_of_instance(context, transport_);
  co_return fail(Code::invalid_argument,
                 "credential_source must be Environment, EcsContainer or Ec2InstanceMetadata");
}

Task<FoundCredentials> RoleResolver::assume(const Context& context, Settings& role,
                                            int depth) const {
  if (role["role_arn"].empty()) co_return fail(Code::invalid_argument, "role_arn is missing");
  if (role.contains("mfa_serial")) {
    co_return fail(Code::invalid_argument, "godwit cannot ask for the code that mfa_serial needs");
  }
  if (role["role_session_name"].empty()) role["role_session_name"] = "godwit";
  std::string form = "Version=2011-06-15";
  const auto add = [&form](std::string_view name, const std::string& value) {
    if (!value.empty()) form += fmt::format("&{}={}", name, encode_query_value(value));
  };
  add("RoleArn", role["role_arn"]);
  add("RoleSessionName", role["role_session_name"]);
  add("DurationSeconds", role["duration_seconds"]);
  FoundCredentials source = ExpiringCredentials{};  // a web identity needs no signature
  if (const std::string& file = role["web_identity_token_file"]; !file.empty()) {
    GODWIT_CO_TRY(const std::string token, co_await read_identity_token(context.world(), file));
    add("Action", "AssumeRoleWithWebIdentity");
    add("WebIdentityToken", token);
  } else {
    GODWIT_CO_TRY(source, co_await source_of(context, role, depth));
    if (!source) co_return fail(Code::permission_denied, "its source has no credentials");
    add("Action", "AssumeRole");
    add("ExternalId", role["external_id"]);
  }
  GODWIT_CO_TRY(const std::string body, co_await call_sts(context, form, source->keys));
  const http::Credentials keys{find_text(body, "AccessKeyId"), find_text(body, "SecretAccessKey"),
                               find_text(body, "SessionToken")};
  const auto expires = parse_zoned_time(find_text(body, "Expiration"));
  if (expires && !keys.anonymous() && !keys.secret_key.empty()) {
    co_return ExpiringCredentials{keys, *expires};
  }
  co_return fail(Code::permission_denied, "the response of STS has no valid credentials");
}

/// Posts `form` to STS, signed with `keys` unless those are anonymous. Returns the response body.
Task<std::string> RoleResolver::call_sts(const Context& context, const std::string& form,
                                         const http::Credentials& keys) const {
  World& world = context.world();
  GODWIT_CO_TRY(const auto profile, co_await read_profile(world, config_.profile));
  GODWIT_CO_TRY(const http::Url url,
                http::parse_url(sts_endpoint(world, profile.value_or(Settings()), config_.region)));
  MemoryBody body(form);
  // The caller may hold a response from the same server, as with MinIO.
  http::Request request{.method = "POST",
                        .endpoint = url.endpoint,
                        .target = url.target,
                        .body = &body,
                        .body_size = form.size(),
                        .tls = &config_.tls,
                        .lane = http::Lane::second};
  request.headers.add("content-type", "application/x-www-form-urlencoded");
  if (!keys.anonymous()) sign_for_sts(request, form, keys, config_.region, world.wall_now());
  const Context limited = context.with_timeout(kStsTimeout);
  GODWIT_CO_TRY(http::Response response, co_await transport_.send(limited, request));
  GODWIT_CO_TRY(std::string text, co_await read_all(*response.body, kLargestFile));
  if (response.status != 200) co_return fail(sts_error(url.endpoint, response.status, text));
  co_return text;
}

}  // namespace godwit::s3
