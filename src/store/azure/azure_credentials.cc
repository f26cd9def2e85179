#include "store/azure/azure_credentials.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/checksum.h"
#include "base/integer.h"
#include "base/percent.h"
#include "world/disk.h"

namespace godwit::azure {
namespace {

using namespace std::chrono_literals;

/// Interval for rereading files and tokens. The identity service is local and caches its tokens.
constexpr Duration kRefreshInterval = 1min;
constexpr Duration kMinRefreshInterval = 1s;
constexpr Duration kIdentityTimeout = 5s;
constexpr Bytes kMaxCredentialSize = 64 * kKiB;

/// Returns the token request for App Service and Container Apps, or else for a virtual machine.
/// Source: learn.microsoft.com, "How to use managed identities to acquire an access token".
Result<http::Request> token_request(World& world) {
  const auto app_endpoint = world.environment("IDENTITY_ENDPOINT");
  const auto app_secret = world.environment("IDENTITY_HEADER");
  const bool is_app = app_endpoint && app_secret;
  const std::string machine =
      world.environment("AZURE_POD_IDENTITY_AUTHORITY_HOST").value_or("http://169.254.169.254");
  std::string text = is_app ? *app_endpoint + "?api-version=2019-08-01"
                            : machine + "/metadata/identity/oauth2/token?api-version=2018-02-01";
  text += "&resource=" + percent_encode("https://storage.azure.com/", ".");
  if (const auto id = world.environment("AZURE_CLIENT_ID")) {
    text += "&client_id=" + percent_encode(*id, "-");
  }
  GODWIT_TRY(http::Url url, http::parse_url(text));
  http::Request request{.method = "GET", .endpoint = url.endpoint, .target = url.target};
  request.headers.add(is_app ? "X-IDENTITY-HEADER" : "Metadata", is_app ? *app_secret : "true");
  request.proxying = http::Proxying::never;  // a proxy could read the token
  return request;
}

Task<Credential> fetch_token(const Context& context, http::Transport& transport) {
  GODWIT_CO_TRY(http::Request request, token_request(context.world()));
  const Context limited = context.with_timeout(kIdentityTimeout);
  Result<http::Response> response = co_await transport.send(limited, request);
  GODWIT_CO_CHECK(context.check());
  const unsigned status = response ? response->status : 0;
  if (status == 429 || status >= 500) {
    co_return fail(Code::unavailable, fmt::format("the identity service returned HTTP {}", status));
  }
  if (status != 200) {
    co_return fail(Error(Code::permission_denied, "no Azure credentials were found")
                       .with_hint("set AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, or assign a "
                                  "managed identity"));
  }
  GODWIT_CO_TRY(const std::string body, co_await read_all(*response->body, kMaxCredentialSize));
  const auto json = nlohmann::json::parse(body, nullptr, false);
  const auto field = [&json](const char* name) {
    if (!json.contains(name)) return std::string();
    return json[name].is_string() ? json[name].get<std::string>() : json[name].dump();
  };
  const auto expires = parse_integer<std::uint32_t>(field("expires_on"));
  if (!expires || field("access_token").empty()) {
    co_return fail(Code::permission_denied, "the identity service returned no valid token");
  }
  co_return Credential{Credential::Kind::bearer, field("access_token"),
                       WallTime(std::chrono::seconds(*expires))};
}

}  // namespace

Task<Credential> CredentialSource::get(const Context& context) {
  const std::string lock;
  const auto is_valid = [this] { return current_ && world_.wall_now() < current_->expires; };
  const auto is_fresh = [&] { return is_valid() && world_.mono_now() < refresh_at_; };
  if (is_fresh() || (is_valid() && fetching_.held(lock))) co_return *current_;
  GODWIT_CO_TRY(const KeyLocks::Held held, co_await fetching_.acquire(context, lock));
  if (is_fresh()) co_return *current_;
  Result<Credential> found = co_await find(context);
  if (!found && !is_valid()) co_return found;
  if (found) current_ = *std::move(found);
  fetched_at_ = world_.mono_now();
  refresh_at_ = fetched_at_ + kRefreshInterval;
  co_return *current_;
}

void CredentialSource::refresh_soon() { refresh_at_ = fetched_at_ + kMinRefreshInterval; }

Task<Credential> CredentialSource::find(const Context& context) {
  GODWIT_CO_TRY(std::string key, co_await read_secret("account_key"));
  GODWIT_CO_TRY(std::string sas, co_await read_secret("sas_token"));
  if (key.empty() && sas.empty()) {
    key = world_.environment("AZURE_STORAGE_KEY").value_or("");
    sas = world_.environment("AZURE_STORAGE_SAS_TOKEN").value_or("");
  }
  if (!key.empty()) {
    std::optional<std::string> decoded = from_base64(key);
    if (!decoded) co_return fail(Code::invalid_argument, "the account key is not base64");
    co_return Credential{Credential::Kind::shared_key, *std::move(decoded)};
  }
  if (sas.empty()) co_return co_await fetch_token(context, transport_);
  co_return Credential{Credential::Kind::sas, sas.substr(sas.starts_with('?') ? 1 : 0)};
}

/// Returns a secret of the store, or "". Rereads the secret's file, if the secret has one.
Task<std::string> CredentialSource::read_secret(std::string name) {
  if (const auto file = secrets_.find(name + "_file"); file != secrets_.end()) {
    auto read = [&disk = world_.disk(), path = file->second] {
      return read_file_if_there(disk, path, kMaxCredentialSize);
    };
    GODWIT_CO_TRY(auto text, co_await run_blocking(world_, std::move(read)));
    if (text) std::erase_if(*text, [](unsigned char c) { return c <= ' '; });
    if (text && !text->empty()) co_return *text;
  }
  co_return secrets_.contains(name) ? secrets_.at(name) : std::string();
}

}  // namespace godwit::azure
