#include "store/azure/azure_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/checksum.h"
#include "base/timestamp.h"
#include "http/url.h"
#include "store/azure/azure_format.h"
#include "store/errors.h"
#include "store/escaping/escaping_store.h"
#include "store/s3/s3_errors.h"
#include "store/s3/s3_in_doubt.h"
#include "store/s3/s3_xml.h"

namespace godwit::azure {
namespace {

constexpr const char* kApiVersion = "2021-08-06";
constexpr Bytes kMaxErrorSize = 64 * kKiB;
constexpr Bytes kMaxXmlSize = 64 * kMiB;

/// Azure's error codes whose meaning the status does not give, and their equivalents in S3.
/// Source: learn.microsoft.com, "Blob Storage error codes".
constexpr std::array<std::pair<std::string_view, const char*>, 6> kS3Codes = {{
    {"BlobAlreadyExists", "PreconditionFailed"},
    {"ConditionNotMet", "PreconditionFailed"},
    {"ContainerNotFound", "NoSuchBucket"},
    {"Md5Mismatch", "BadDigest"},
    {"BlobArchived", "InvalidObjectState"},
    {"InvalidBlockList", "OperationAborted"},  // another write has discarded the blocks
}};

std::string without_byte_order_mark(std::string xml) {
  constexpr std::string_view kMark = "\xef\xbb\xbf";
  if (xml.starts_with(kMark)) xml.erase(0, kMark.size());
  return xml;
}

Error error_of(const http::Response& response, const std::string& xml) {
  std::string code(response.headers.find("x-ms-error-code").value_or(""));
  std::string text = s3::find_text(xml, "Message");
  std::ranges::replace(text, '\n', ' ');  // the further lines have the request's ID and time
  if (text.starts_with("Provided contentMD5")) code = "Md5Mismatch";  // Azurite's wording
  s3::ErrorResponse failure{response.status, code, text};
  const auto row = std::ranges::find(kS3Codes, code, [](const auto& each) { return each.first; });
  if (row != kS3Codes.end()) {
    failure.code = row->second;
    failure.message = fmt::format("{} {}", code, text);
  } else if (!code.empty() && (failure.status == 409 || failure.status == 412)) {
    failure.status = 403;  // a lease, a snapshot or a retention policy protects the blob
  }
  return s3::to_error(failure, response.headers);
}

bool is_resource_name(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '$';
  });
}

std::string path_of(const Config& config, const Call& call) {
  if (call.blob.empty()) return config.container_path;
  return config.container_path + "/" + http::uri_encode(call.blob, http::Slash::keep);
}

}  // namespace

const std::vector<OptionInfo>& option_table() {
  static const std::vector<OptionInfo> table = {
      {.name = "account", .help = "the storage account", .fallback = "`AZURE_STORAGE_ACCOUNT`"},
      {.name = "endpoint",
       .help = "URL of the account's Blob service; for Azurite, http://HOST:PORT/ACCOUNT",
       .fallback = "`https://ACCOUNT.blob.core.windows.net`"},
      {.name = "ca_file",
       .help = "PEM file of CA certificates for https, in addition to `--ca-file`",
       .fallback = "none"},
      escaping::escape_keys_option()};
  return table;
}

Result<Config> read_config(World& world, const StoreSpec& spec) {
  const OptionReader options(spec, option_table());
  const std::string account =
      options.text("account").value_or(world.environment("AZURE_STORAGE_ACCOUNT").value_or(""));
  if (!is_resource_name(account) || !is_resource_name(spec.name)) {
    return fail(Error(Code::invalid_argument, "the account or the container is missing or invalid")
                    .with_hint("write azure://CONTAINER/PREFIX?account=ACCOUNT, in lower case"));
  }
  const std::string usual = fmt::format("https://{}.blob.core.windows.net", account);
  // Do not quote the endpoint, which may have been pasted together with a SAS token.
  const std::string endpoint = options.text("endpoint").value_or(usual);
  if (endpoint.contains('?')) return fail(Code::invalid_argument, "the endpoint has a query");
  GODWIT_TRY(http::Url url, http::parse_url(endpoint));
  if (!url.target.ends_with('/')) url.target += '/';
  return Config{.account = account,
                .endpoint = url.endpoint,
                .container_path = url.target + spec.name,
                .prefix = spec.prefix,
                .tls = {.ca_file = options.text("ca_file").value_or("")}};
}

std::string string_to_sign(const Config& config, const Call& call, const http::Request& request) {
  const auto header = [&](const char* name) { return request.headers.find(name).value_or(""); };
  // The empty lines stand for standard headers that this client never sends.
  std::string text = fmt::format("{}\n\n\n{}\n{}\n\n\n\n{}\n{}\n\n{}\n", call.method,
                                 call.upload.size == 0 ? "" : std::to_string(call.upload.size),
                                 header("content-md5"), header("if-match"), header("if-none-match"),
                                 header("range"));
  std::map<std::string, std::string> lines;
  for (const auto& [name, value] : request.headers.fields()) {
    if (!name.starts_with("x-ms-")) continue;
    // The service sorts '_' before digits, unlike ASCII.
    std::string rank = name;
    std::ranges::replace(rank, '_', ' ');
    lines[rank] = fmt::format("{}:{}\n", name, value);
  }
  for (const auto& [rank, line] : lines) text += line;
  text += fmt::format("/{}{}", config.account, path_of(config, call));
  for (const auto& [name, value] : call.query) text += fmt::format("\n{}:{}", name, value);
  return text;
}

Result<std::string> Client::blob_of(const Context& context, const std::string& key) const {
  GODWIT_CHECK(context.check());
  GODWIT_CHECK(check_key(key));
  std::string blob = config_.prefix + key;
  GODWIT_CHECK(check_name(blob));
  return blob;
}

Result<http::Request> Client::make_request(const Call& call, const Credential& credential,
                                           WallTime now) const {
  http::Request request{.method = call.method,
                        .endpoint = config_.endpoint,
                        .target = path_of(config_, call),
                        .headers = call.headers,
                        .body = call.upload.body,
                        .body_size = call.upload.size,
                        .tls = &config_.tls,
                        .lane = call.lane};
  if (call.upload.size > kMiB) request.expect = http::Expect::continue_100;
  request.headers.add("x-ms-date", format_time("%a, %d %b %Y %H:%M:%S GMT", now));
  request.headers.add("x-ms-version", kApiVersion);
  char separator = '?';
  for (const auto& [name, value] : call.query) {
    request.target += fmt::format("{}{}={}", std::exchange(separator, '&'), name,
                                  http::uri_encode(value, http::Slash::encode));
  }
  if (credential.kind == Credential::Kind::sas) {
    request.target += separator + credential.secret;
  } else if (credential.kind == Credential::Kind::shared_key) {
    const std::string text = string_to_sign(config_, call, request);
    const std::string mac = to_base64(hmac_sha256(as_bytes(credential.secret), as_bytes(text)));
    request.headers.add("authorization", fmt::format("SharedKey {}:{}", config_.account, mac));
  } else if (config_.endpoint.scheme == http::Scheme::https) {
    request.headers.add("authorization", "Bearer " + credential.secret);
  } else {
    return fail(Code::invalid_argument, "a managed identity requires an https endpoint");
  }
  return request;
}

Task<http::Response> Client::send(const Context& context, const Call& call) {
  Result<Credential> credential = co_await credentials_.get(context);
  if (!credential) co_return fail(std::move(credential).error().with(Outcome::not_applied));
  GODWIT_CO_TRY(http::Request request, make_request(call, *credential, context.world().wall_now()));
  Result<http::Response> response = co_await transport_.send(context, request);
  if (response && response->status < 300) co_return response;
  if (response) {
    if (response->status == 401 || response->status == 403) credentials_.refresh_soon();
    std::string body = (co_await read_all(*response->body, kMaxErrorSize)).value_or("");
    response = fail(error_of(*response, without_byte_order_mark(std::move(body))));
  }
  const bool is_read = request.method == "GET" || request.method == "HEAD";
  if (is_read) co_return fail(std::move(response).error().with(Outcome::not_applied));
  co_return response;
}

Task<std::string> Client::send_for_xml(const Context& context, const Call& call) {
  GODWIT_CO_TRY(const http::Response response, co_await send(context, call));
  GODWIT_CO_TRY(std::string xml, co_await read_all(*response.body, kMaxXmlSize));
  co_return without_byte_order_mark(std::move(xml));
}

Task<std::string> Client::native_etag(const Context& context, std::string blob, std::string etag) {
  const Call call{.method = "HEAD", .blob = std::move(blob)};
  GODWIT_CO_TRY(const http::Response response, co_await send(context, call));
  GODWIT_CO_TRY(const ObjectInfo info, read_blob_info(call.blob, response));
  const std::string native(response.headers.find("etag").value_or(""));
  if (info.etag != etag || native.empty()) co_return version_mismatch();
  co_return native;
}

Task<void> Client::add_condition(const Context& context, const PutOptions& options, Call& call) {
  if (options.condition == Condition::absent) call.headers.add("if-none-match", "*");
  if (options.condition != Condition::matches) co_return Result<void>();
  Result<std::string> native = co_await native_etag(context, call.blob, options.etag);
  if (!native && native.error().code() == Code::not_found) co_return version_mismatch();
  GODWIT_CO_CHECK(native);
  call.headers.add("if-match", *native);
  co_return Result<void>();
}

Task<PutResult> Client::resolve(const Context& context, std::string blob, std::string etag,
                                MonoTime since, Error error) {
  if (error.outcome() != Outcome::unknown || !context.check()) co_return fail(std::move(error));
  const Call call{.method = "HEAD", .blob = std::move(blob)};
  const Result<http::Response> response = co_await send(context, call);
  if (response && s3::is_written_since(context.world(), response->headers, since)) {
    const Result<ObjectInfo> info = read_blob_info(call.blob, *response);
    if (info && info->etag == etag) co_return PutResult{std::move(etag)};
  }
  co_return fail(std::move(error));
}

}  // namespace godwit::azure
