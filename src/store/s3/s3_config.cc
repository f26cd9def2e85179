#include "store/s3/s3_config.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/ip/address.hpp>

#include "base/timestamp.h"
#include "store/escaping/escaping_store.h"
#include "store/s3/s3_profile.h"
#include "store/s3/s3_time.h"

namespace godwit::s3 {
namespace {

constexpr const char* kDefaultRegion = "us-east-1";
constexpr const char* kDefaultSystemBucket = "godwit-system";

Result<void> check_bucket(const std::string& bucket) {
  const bool legal = std::ranges::all_of(bucket, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '.' || c == '_' || c == ':';
  });
  if (legal && bucket.size() >= 3 && bucket.size() <= 255) return {};
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a bucket name", bucket))
                  .with_hint("3 to 63 lower-case letters, digits, '-' and '.'"));
}

/// Returns the value of the first non-empty environment variable in `names`.
std::optional<std::string> first_set(World& world, std::initializer_list<const char*> names) {
  for (const char* name : names) {
    if (auto value = world.environment(name); value && !value->empty()) return value;
  }
  return std::nullopt;
}

std::optional<std::string> first_of(const Settings& settings,
                                    std::initializer_list<const char*> names) {
  for (const char* name : names) {
    const auto found = settings.find(name);
    if (found != settings.end() && !found->second.empty()) return found->second;
  }
  return std::nullopt;
}

void read_profile_name(World& world, const OptionReader& options, Config& config) {
  const auto named = options.text("profile");
  const auto by_environment = first_set(world, {"AWS_PROFILE", "AWS_DEFAULT_PROFILE"});
  config.profile = named ? *named : by_environment.value_or("default");
  config.profile_from = named            ? ProfileFrom::option
                        : by_environment ? ProfileFrom::environment
                                         : ProfileFrom::fallback;
}

/// The region and endpoint from the URL, the environment or the profile, in that order.
struct Defaults {
  std::optional<std::string> region;
  std::optional<std::string> endpoint;
};

Result<Defaults> read_defaults(World& world, const OptionReader& options, const Config& config) {
  Defaults found;
  found.region = options.text("region");
  if (!found.region) found.region = first_set(world, {"AWS_REGION", "AWS_DEFAULT_REGION"});
  found.endpoint = options.text("endpoint");
  const bool ignored = world.environment("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS") == "true";
  if (!found.endpoint && !ignored) {
    found.endpoint = first_set(world, {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
  }
  if (found.region && (found.endpoint || ignored)) return found;
  GODWIT_TRY(const auto profile, load_profile(world, config.profile));
  const Settings settings = profile.value_or(Settings());
  if (!found.region) found.region = first_of(settings, {"region"});
  if (!found.endpoint && !ignored) {
    found.endpoint = first_of(settings, {"services.s3.endpoint_url", "endpoint_url"});
  }
  return found;
}

bool is_address(const std::string& host) {
  boost::system::error_code error;
  (void)asio::ip::make_address(host, error);
  return !error || host == "localhost";
}

Result<void> read_endpoint(const OptionReader& options, const std::optional<std::string>& named,
                           Config& config) {
  const std::string text =
      named.value_or(fmt::format("https://s3.{}.amazonaws.com", config.region));
  const Result<http::Url> url = http::parse_url(text);
  if (!url) return fail(Error(url.error()).with_context("the endpoint"));
  if (url->target != "/") {
    return fail(Code::invalid_argument, fmt::format("the endpoint '{}' must have no path", text));
  }
  config.endpoint = url->endpoint;
  GODWIT_TRY(const std::string addressing, options.choice("addressing"));
  const bool dotted = config.bucket.find('.') != std::string::npos;
  const bool path = addressing == "path" ||
                    (addressing == "auto" && (named || is_address(config.endpoint.host) || dotted));
  config.addressing = path ? Addressing::path : Addressing::virtual_host;
  return {};
}

Result<void> read_tls(World& world, const OptionReader& options, Config& config) {
  config.tls.ca_file =
      options.text("ca_file").value_or(first_set(world, {"AWS_CA_BUNDLE"}).value_or(""));
  config.tls.ca_directory = options.text("ca_dir").value_or("");
  config.tls.certificate_file = options.text("client_cert").value_or("");
  config.tls.key_file = options.text("client_key").value_or("");
  if (config.tls.key_file.empty() || !config.tls.certificate_file.empty()) return {};
  return fail(Error(Code::invalid_argument, "option 'client_key' needs 'client_cert'")
                  .with_hint("set client_cert as well"));
}

Result<void> read_as_of(World& world, const OptionReader& options, Config& config) {
  const auto text = options.text("as_of");
  if (!text) return {};
  if (config.bucket == kAllBuckets) return fail(Code::invalid_argument, "s3://* cannot have as_of");
  config.as_of = parse_zoned_time(*text);
  if (config.as_of && *config.as_of <= world.wall_now()) return {};
  return fail(Error(Code::invalid_argument,
                    fmt::format("as_of: '{}' is not a past time with a time zone", *text))
                  .with_hint("the time is now " + timestamp(world.wall_now())));
}

/// Reads the options that describe the service's features.
Result<void> read_service(const OptionReader& options, Config& config) {
  const bool kms = config.server_side_encryption.starts_with("aws:kms");
  GODWIT_TRY(const std::string etag, options.choice("etag"));
  config.etag = etag == "opaque" || kms ? EtagKind::opaque : EtagKind::md5;
  GODWIT_TRY(const std::string conditional, options.choice("conditional_put"));
  config.dialect->has_opaque_etags = config.etag == EtagKind::opaque;
  config.dialect->is_probed = conditional == "no";
  if (conditional == "no") config.dialect->conditions = Conditions::disabled;
  config.unconditional_retry = conditional == "strict" ? Support::no : Support::yes;
  GODWIT_TRY(const std::string version, options.choice("list_version"));
  config.list_version = version == "1" ? ListVersion::v1 : ListVersion::v2;
  GODWIT_TRY(const std::string payload, options.choice("payload"));
  config.payload = payload == "signed" ? Payload::signed_bytes : Payload::unsigned_bytes;
  GODWIT_TRY(const std::string checksum, options.choice("checksum"));
  config.checksum = checksum == "none"     ? ChecksumKind::none
                    : checksum == "crc32c" ? ChecksumKind::crc32c
                                           : ChecksumKind::crc64nvme;
  GODWIT_TRY(const std::string pays, options.choice("requester_pays"));
  config.requester_pays = pays == "yes" ? Support::yes : Support::no;
  return {};
}

Result<Tiers> read_tiers(const OptionReader& options) {
  GODWIT_TRY(const std::string has_classes, options.choice("s3_classes"));
  Tiers tiers{has_classes == "yes", options.text("cold_class").value_or("")};
  if (tiers.cold_class == "GLACIER" || tiers.cold_class == "DEEP_ARCHIVE") {
    return fail(Error(Code::invalid_argument,
                      fmt::format("cold_class: an object in {} cannot be read", tiers.cold_class))
                    .with_hint("choose a class with instant reads, such as GLACIER_IR"));
  }
  const auto age = options.text("cold_after");
  if (!age) return tiers;
  if (tiers.cold_class.empty())
    return fail(Code::invalid_argument, "option 'cold_after' needs 'cold_class'");
  const Result<Duration> parsed = parse_duration(*age);
  if (!parsed) return fail(Error(parsed.error()).with_context("cold_after"));
  tiers.cold_after = *parsed;
  return tiers;
}

/// Appends the options that `read_tiers` reads.
std::vector<OptionInfo> with_tier_options(std::vector<OptionInfo> table) {
  table.append_range(std::to_array<OptionInfo>(
      {{.name = "cold_class",
        .help = "the service's class for [cold objects](../guides/tiering.md) of a group, such as "
                "STANDARD_IA or NEARLINE",
        .fallback = "none"},
       {.name = "cold_after",
        .help = "the age at which every object of a group is cold, such as 30d",
        .fallback = "never"},
       {.name = "s3_classes",
        .help = "`yes` if the service has AWS's classes, so that a group's object gets the very "
                "class that a client or a lifecycle rule names",
        .choices = {"no", "yes"}}}));
  return table;
}

}  // namespace

const std::vector<OptionInfo>& option_table() {
  static const std::vector<OptionInfo> table = with_tier_options(
      {{.name = "endpoint",
        .help = "URL of the service, as http(s)://HOST:PORT",
        .fallback = "`AWS_ENDPOINT_URL_S3`, `AWS_ENDPOINT_URL`, the profile's `endpoint_url`, else "
                    "the region's AWS endpoint"},
       {.name = "region",
        .help = "the region to sign for",
        .fallback = "`AWS_REGION`, `AWS_DEFAULT_REGION`, the profile's, else us-east-1"},
       {.name = "addressing",
        .help = "`path` (http://HOST/BUCKET), `virtual` (http://BUCKET.HOST) or `auto`: path for "
                "a custom endpoint, virtual for AWS",
        .choices = {"auto", "path", "virtual"}},
       {.name = "profile",
        .help = "section of `~/.aws/config` and `~/.aws/credentials`; a profile in the URL takes "
                "precedence over credentials in the environment",
        .fallback = "`AWS_PROFILE`, else default"},
       {.name = "as_of",
        .help = "opens a versioned bucket read-only as it was at this time, such as "
                "2026-11-21T05:31:10Z ([guide](../guides/ransomware.md))",
        .fallback = "none"},
       {.name = "anonymous", .help = "`yes` to send requests unsigned", .choices = {"no", "yes"}},
       {.name = "etag",
        .help = "`opaque` if ETags are not MD5s; detected for encryption with KMS or customer keys",
        .choices = {"md5", "opaque"}},
       {.name = "conditional_put",
        .help = "`yes` uses conditional writes if the service has them; `no` checks with a HEAD "
                "instead; `strict` fails without them",
        .choices = {"yes", "no", "strict"}},
       {.name = "payload",
        .help = "`signed` to include object data in the signature (about 0.8 CPU-s per GiB)",
        .choices = {"unsigned", "signed"}},
       {.name = "checksum",
        .help = "`crc32c` or `crc64nvme` to send and verify checksums; requires trailing "
                "checksums (AWS; not Ceph before 19)",
        .choices = {"none", "crc32c", "crc64nvme"}},
       {.name = "ca_file",
        .help = "PEM file of CA certificates for https, in addition to `--ca-file`",
        .fallback = "`AWS_CA_BUNDLE`"},
       {.name = "ca_dir",
        .help = "directory of CA certificates, prepared with `openssl rehash`",
        .fallback = "none"},
       {.name = "client_cert",
        .help = "PEM file of the TLS client certificate",
        .fallback = "none"},
       {.name = "client_key",
        .help = "PEM file of the client certificate's private key",
        .fallback = "in the file of `client_cert`"},
       {.name = "requester_pays",
        .help = "`yes` to accept the charges of a Requester Pays bucket",
        .choices = {"no", "yes"}},
       {.name = "list_version",
        .help = "`1` for a service that does not support ListObjectsV2",
        .choices = {"2", "1"}},
       {.name = "storage_class",
        .help = "`x-amz-storage-class` of new objects",
        .fallback = "the service's default"},
       {.name = "sse",
        .help = "`x-amz-server-side-encryption` of new objects, such as AES256 or aws:kms",
        .fallback = "none"},
       {.name = "sse_kms_key_id", .help = "the key for `sse=aws:kms`", .fallback = "none"},
       {.name = "system_bucket",
        .help = "for `s3://*`: the bucket that holds godwit's own objects",
        .fallback = kDefaultSystemBucket},
       escaping::escape_keys_option()});
  return table;
}

Result<Config> read_config(World& world, const StoreSpec& spec) {
  const OptionReader options(spec, option_table());
  Config config;
  config.bucket = spec.name;
  config.prefix = spec.prefix;
  config.url = spec.to_url();
  config.system_bucket = options.text("system_bucket").value_or(kDefaultSystemBucket);
  if (config.bucket != kAllBuckets) GODWIT_CHECK(check_bucket(config.bucket));
  read_profile_name(world, options, config);
  GODWIT_TRY(const Defaults defaults, read_defaults(world, options, config));
  config.region = defaults.region.value_or(kDefaultRegion);
  GODWIT_CHECK(read_endpoint(options, defaults.endpoint, config));
  GODWIT_CHECK(read_as_of(world, options, config));
  GODWIT_TRY(const std::string anonymous, options.choice("anonymous"));
  if (anonymous == "yes") config.signing = Signing::anonymous;
  config.storage_class = options.text("storage_class").value_or("");
  GODWIT_TRY(config.tiers, read_tiers(options));
  config.server_side_encryption = options.text("sse").value_or("");
  config.kms_key_id = options.text("sse_kms_key_id").value_or("");
  GODWIT_CHECK(read_service(options, config));
  GODWIT_CHECK(read_tls(world, options, config));
  return config;
}

}  // namespace godwit::s3
