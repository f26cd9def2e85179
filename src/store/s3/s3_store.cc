#include "store/s3/s3_store.h"

#include <fmt/format.h>

#include <utility>

#include "base/checksum.h"
#include "base/text.h"
#include "http/url.h"
#include "store/escaping/escaping_store.h"
#include "store/escaping/overflow.h"
#include "store/etag.h"
#include "store/receive.h"
#include "store/s3/s3_adapter.h"
#include "store/s3/s3_chunked_body.h"
#include "store/s3/s3_client.h"
#include "store/s3/s3_download.h"
#include "store/s3/s3_errors.h"
#include "store/s3/s3_fit.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_in_doubt.h"
#include "store/s3/s3_listing.h"
#include "store/s3/s3_multipart.h"
#include "store/s3/s3_service.h"
#include "store/s3/s3_xml.h"

namespace godwit::s3 {
namespace {

constexpr std::size_t kKeysPerRemove = 1000;
/// The longest key that Garage accepts with its default database.
constexpr std::size_t kMaxPortableKey = 479;
constexpr const char* kCredentialSourcesHelp =
    "Credentials are read from: `godwit.toml`; `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`, "
    "`AWS_SESSION_TOKEN`;\n`~/.aws/credentials` and `~/.aws/config`; the container's and the "
    "instance's metadata service. The environment or a\nprofile can also name "
    "[a role, a web identity or a process](../guides/aws-credentials.md). Files are reread every "
    "minute,\nand whenever the service "
    "rejects the credentials, so credentials can be rotated without a restart.";

Capabilities capabilities_of(const Config& config) {
  Capabilities can;
  can.put_if_absent = can.put_if_match = can.remove_if_match = true;
  can.get_if_match = true;
  can.list_has_etag = true;
  can.etag_is_md5 = can.put_returns_md5 = true;
  can.list_after_write = true;
  can.user_metadata = can.tags = true;
  can.server_side_copy = true;
  can.multipart = can.s3_uploads = true;
  can.list_from_anywhere = true;
  can.max_put_size = 5 * kGiB;
  can.min_part_size = 5 * kMiB;
  can.max_part_size = 5 * kGiB;
  // Scaleway Object Storage, "Managing multipart uploads".
  can.max_parts = config.endpoint.host.ends_with(".scw.cloud") ? 1'000 : 10'000;
  can.max_removes = kKeysPerRemove;
  can.tiers = config.tiers;
  config.dialect->restrict(can);
  return can;
}

class S3Store final : public Store {
 public:
  S3Store(World& world, http::Transport& transport, const Config& config, const StoreSpec& spec)
      : client_(world, transport, config, spec),
        multipart_(client_),
        capabilities_(capabilities_of(config)) {
    // Stores with different credentials count as different services, because either may be unable
    // to read the other's objects in a server-side copy.
    const auto keys = spec.secrets.find("access_key");
    const std::string endpoint = "s3 " + config.endpoint.to_string();
    identity_ = {.scheme = "s3",
                 .url = config.url,
                 .service = fmt::format("{} {} {}", endpoint, config.profile,
                                        keys == spec.secrets.end() ? "" : keys->second),
                 .location = fmt::format("{}/{}/{}", endpoint, config.bucket, config.prefix)};
    // A server-side copy would read the current version.
    if (config.as_of) identity_.service.insert(0, "snapshot of ");
  }

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override {
    client_.dialect().restrict(capabilities_);
    return capabilities_;
  }
  Multipart* multipart() override { return &multipart_; }
  Client& client() { return client_; }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_TRY(http::Response response, co_await send_head(context, key, ""));
    Result<ObjectInfo> read = read_info(key, response.headers);
    if (!read) co_return fail(std::move(read).error().at(location_of(*this, "head", key)));
    ObjectInfo info = *std::move(read);
    GODWIT_CO_CHECK(co_await add_tags(context, tag_count(response.headers), info));
    const auto token = ContentEtag::parse(info.etag);
    if (token && token->parts > 0) {
      info.parts = token->parts;
      // A recorded ETag may stem from other parts than those in this bucket.
      if (!client_.dialect().has_opaque_etags) co_await add_part_size(context, info);
    }
    co_return info;
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    Call call{.operation = "get", .key = &key};
    GODWIT_CO_CHECK(client_.check_key(call));
    // The GETs that wait for their side objects could exhaust the first connection pool.
    if (key.starts_with(escaping::kSideObjects)) call.lane = http::Lane::second;
    if (options.range) {
      if (options.range->size == 0) {
        co_return fail(
            Error(Code::invalid_argument, "the range is empty").at(client_.error_location(call)));
      }
      call.headers.add("range", range_header(*options.range));
    }
    if (!options.if_match.empty())
      call.headers.add("if-match", fmt::format("\"{}\"", options.if_match));
    const ChecksumKind kind = client_.config().checksum;
    if (kind != ChecksumKind::none) call.headers.add("x-amz-checksum-mode", "ENABLED");
    GODWIT_CO_TRY(http::Response response, co_await client_.send(context, call));
    Result<ObjectInfo> info = read_info(key, response.headers);
    if (!info) co_return fail(std::move(info).error().at(client_.error_location(call)));
    const bool is_folder = client_.dialect().has_real_folders() && info->etag.empty();
    if (is_folder) co_return fail(no_such_object().error().at(client_.error_location(call)));
    const Result<void> right = check_range(response, options.range);
    if (!right) co_return fail(Error(right.error()).at(client_.error_location(call)));
    GODWIT_CO_CHECK(co_await add_tags(context, tag_count(response.headers), *info));
    const auto sum = response.headers.find(checksum_header(kind));
    // A value with '-' is a composite of part checksums and cannot be verified here.
    if (sum && response.status == 200 && sum->find('-') == std::string_view::npos) {
      response.body = make_checked_body(std::move(response.body), kind, std::string(*sum));
    }
    auto body =
        std::make_unique<LocatedErrorBody>(std::move(response.body), client_.error_location(call));
    co_return GetResult{*std::move(info), std::move(body)};
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    const bool had_opaque_etags = client_.dialect().has_opaque_etags;
    auto stored = co_await put_once(context, key, upload, options);
    const bool is_refused = !stored && options.condition == Condition::matches &&
                            stored.error().code() == Code::precondition_failed;
    const bool may_be_ceph = client_.dialect().conditions == Conditions::bare &&
                             client_.config().unconditional_retry == Support::yes;
    if (!is_refused || !may_be_ceph) co_return stored;
    // In versioned buckets, Ceph RGW 16 rejects every If-Match and ignores If-None-Match. If a HEAD
    // shows that the ETag did match, disable conditional writes and put unconditionally.
    const auto existing = co_await send_head(context, key, "");
    const bool holds =
        existing && unquote(existing->headers.find("ETag").value_or("")) == options.etag;
    if (!holds || !upload.body->rewind()) co_return stored;
    // The HEAD may have shown only now that the ETag needs a translation.
    if (client_.dialect().has_opaque_etags != had_opaque_etags)
      co_return co_await put_once(context, key, upload, options);
    client_.dialect().conditions = Conditions::refused;
    client_.dialect().is_probed = true;
    PutOptions unconditional = options;
    unconditional.condition = Condition::none;
    co_return co_await put_once(context, key, upload, unconditional);
  }

  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    Call call{.operation = "copy", .method = "PUT", .key = &key};
    GODWIT_CO_CHECK(client_.check_key(call));
    if (options.condition != Condition::none) {
      co_return fail(Error(Code::unsupported, "a server-side copy cannot be conditional")
                         .at(client_.error_location(call)));
    }
    GODWIT_CO_CHECK(add_copy_source(client_, source, call));
    const bool replace = source.metadata == MetadataFrom::options;
    if (replace && client_.dialect().copies_keep_metadata()) {
      co_return fail(Error(Code::unsupported, "the service cannot replace the metadata of a copy")
                         .at(client_.error_location(call)));
    }
    call.headers.add("x-amz-metadata-directive", replace ? "REPLACE" : "COPY");
    const PutOptions none;
    add_metadata(call.headers, replace ? options : none, client_.config());
    GODWIT_CO_CHECK(co_await fit_to_service(context, client_, call));
    if (call.headers.find("x-amz-tagging")) call.headers.add("x-amz-tagging-directive", "REPLACE");
    GODWIT_CO_TRY(const std::string response_text, co_await client_.send_for_text(context, call));
    std::string etag = unquote(find_text(response_text, "ETag"));
    if (etag.empty()) co_return fail(no_etag().at(client_.error_location(call)));
    if (!client_.dialect().has_opaque_etags) co_return PutResult{std::move(etag)};
    co_return co_await read_written_etag(context, client_, key);
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    std::vector<Result<void>> outcome(keys.size());
    if (!options.if_match.empty()) {
      Result<void> removed = co_await remove_one(context, keys.front(), options);
      if (removed) co_await purge_if_temporary(context, client_, keys.front());
      outcome.front() = std::move(removed);
      co_return outcome;
    }
    std::vector<std::size_t> batch;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (client_.dialect().has_bulk_delete && fits_xml(keys[i]) && check_segments(keys[i])) {
        batch.push_back(i);
        continue;
      }
      // A bulk delete cannot carry this key, so delete or reject the key alone.
      Result<void> removed = co_await remove_one(context, keys[i], options);
      outcome[i] = std::move(removed);
    }
    if (!batch.empty()) GODWIT_CO_CHECK(co_await remove_batch(context, keys, batch, outcome));
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (outcome[i]) co_await purge_if_temporary(context, client_, keys[i]);
    }
    co_return outcome;
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return make_listing(client_, options);
  }

  Task<void> flush(const Context&) override { co_return Result<void>(); }
  Task<void> close() override { co_return Result<void>(); }

 private:
  Task<PutResult> put_once(const Context& context, const std::string& key, Upload upload,
                           const PutOptions& options) {
    Call call{.operation = "put", .method = "PUT", .key = &key};
    GODWIT_CO_CHECK(client_.check_key(call));
    if (upload.size > capabilities_.max_put_size) {
      co_return fail(Error(Code::invalid_argument, "the object exceeds the 5 GiB limit of a put")
                         .at(client_.error_location(call)));
    }
    call.body = upload.body;
    call.body_size = upload.size;
    add_metadata(call.headers, options, client_.config());
    GODWIT_CO_CHECK(co_await fit_to_service(context, client_, call));
    add_condition(call.headers, options);
    const auto promised = ContentEtag::parse(options.content_etag);
    const bool has_md5 = promised && promised->parts == 0;
    if (has_md5) call.headers.add("content-md5", to_base64(md5_from_hex(promised->md5_hex)));
    const std::string token = has_md5 ? std::string(promised->md5_hex) : std::string();
    co_return co_await put_and_verify(context, call, token, options.condition);
  }

  Task<void> remove_one(const Context& context, const std::string& key,
                        const RemoveOptions& options) {
    Call call{.operation = "remove", .method = "DELETE", .key = &key};
    add_condition(call.headers, options);
    const Result<http::Response> response = co_await client_.send(context, call);
    if (response || response.error().code() == Code::not_found) co_return Result<void>();
    co_return fail(Error(response.error()));
  }

  /// Removes `keys[i]` for each i of `batch` and fills `outcome[i]`.
  Task<void> remove_batch(const Context& context, std::span<const std::string> keys,
                          const std::vector<std::size_t>& batch,
                          std::vector<Result<void>>& outcome) {
    Call call{.operation = "remove", .method = "POST", .query = "delete="};
    const std::string& own = client_.config().prefix;
    std::vector<std::string> wanted;
    wanted.reserve(batch.size());
    for (const std::size_t i : batch) wanted.push_back(keys[i]);
    const std::string xml = remove_request(own, wanted);
    MemoryBody body(xml);
    call.body = &body;
    call.body_size = xml.size();
    call.body_hash = payload_hash(xml);
    call.headers.add("content-md5", to_base64(md5(as_bytes(xml))));
    GODWIT_CO_TRY(std::string response_text, co_await client_.send_for_text(context, call));
    Result<std::vector<RemoveError>> errors = parse_remove_response(response_text);
    if (!errors) co_return fail(std::move(errors).error().at(client_.error_location(call)));
    for (const RemoveError& refused : *errors) {
      for (const std::size_t i : batch) {
        if (own + keys[i] != refused.key || refused.code == "NoSuchKey") continue;
        Error error = to_error({500, refused.code, refused.message}, http::Headers());
        outcome[i] = fail(std::move(error).at(location_of(*this, "remove", keys[i])));
      }
    }
    co_return Result<void>();
  }

  /// Returns true if the service itself rejects a body that was corrupted in transit.
  [[nodiscard]] bool checks_bodies() const {
    const Config& config = client_.config();
    return config.checksum != ChecksumKind::none || config.payload == Payload::signed_bytes;
  }

  /// Sends a PUT and verifies that the response's ETag is the MD5 of the data. If the MD5 is not
  /// given in `token`, hashes the body while sending (1.6 CPU-s per GiB).
  /// A conditional put with a lost response cannot be retried, because its own object would fail
  /// the condition. Such a put is resolved with `resolve_in_doubt_write`.
  Task<PutResult> put_and_verify(const Context& context, Call& call, std::string token,
                                 Condition condition) {
    const bool may_resolve = condition != Condition::none;
    const bool hashes = may_resolve || (capabilities().put_returns_md5 && !checks_bodies());
    const MonoTime began = context.world().mono_now();
    std::optional<Md5Body> hashed;
    if (hashes && token.empty() && call.body != nullptr) {
      call.body = &hashed.emplace(context.world(), *call.body);
    }
    Result<http::Response> response = co_await client_.send(context, call);
    if (hashed) token = co_await hashed->finish();
    if (response) {
      std::string stored = unquote(response->headers.find("ETag").value_or(""));
      const bool is_verified = !capabilities().put_returns_md5 || token.empty() || stored == token;
      if (!is_verified)
        co_return fail(etag_mismatch(token, stored).at(client_.error_location(call)));
      co_return PutResult{std::move(stored)};
    }
    if (!may_resolve || response.error().outcome() != Outcome::unknown) {
      co_return fail(std::move(response).error());
    }
    const ExpectedObject expected{std::move(token), began};
    co_return co_await resolve_in_doubt_write(client_, context, *call.key, expected,
                                              std::move(response).error());
  }

  Task<http::Response> send_head(const Context& context, const std::string& key,
                                 std::string query) {
    Call call{.operation = "head", .method = "HEAD", .key = &key, .query = std::move(query)};
    // Such a service gets HEADs before each PUT, whose body may come from a GET in the first pool.
    if (client_.dialect().has_real_folders()) call.lane = http::Lane::second;
    GODWIT_CO_CHECK(client_.check_key(call));
    co_return co_await client_.send(context, call);
  }

  Task<void> add_tags(const Context& context, unsigned count, ObjectInfo& info) {
    if (count == 0) co_return Result<void>();
    Call call{.operation = "get tags", .key = &info.key, .query = "tagging="};
    // Use the second connection pool: GETs waiting for their tags could exhaust the first pool.
    call.lane = http::Lane::second;
    GODWIT_CO_TRY(const std::string response_text, co_await client_.send_for_text(context, call));
    auto tags = parse_tags(response_text);
    if (!tags) co_return fail(std::move(tags).error().at(client_.error_location(call)));
    info.metadata.tags = *std::move(tags);
    co_return Result<void>();
  }

  /// Finds the part size with a HEAD of the first part. Services that ignore partNumber return the
  /// full size. A HEAD of the last part exposes unequal parts, which would look like corruption.
  asio::awaitable<void> add_part_size(const Context& context, ObjectInfo& info) {
    const std::uint32_t parts = *info.parts;
    if (parts == 1) {
      info.part_size = info.size;
      co_return;
    }
    const std::optional<Bytes> size = co_await size_of_part(context, info, 1);
    if (!size || *size == 0 || *size >= info.size) co_return;
    bool is_even = (info.size + *size - 1) / *size == parts;
    if (is_even && parts > 2) {
      const std::optional<Bytes> last = co_await size_of_part(context, info, parts);
      if (!last) co_return;
      is_even = *last == info.size - (parts - 1) * *size;
    }
    info.part_size = is_even ? *size : 0;
  }

  asio::awaitable<std::optional<Bytes>> size_of_part(const Context& context, const ObjectInfo& info,
                                                     std::uint32_t number) {
    const std::string query = fmt::format("partNumber={}", number);
    const Result<http::Response> response = co_await send_head(context, info.key, query);
    if (!response || !read_info(info.key, response->headers)) co_return std::nullopt;
    const auto length = response->headers.find("Content-Length");
    if (!length) co_return std::nullopt;
    co_return to_size(*length).value_or(0);
  }

  Client client_;
  S3Multipart multipart_;
  mutable Capabilities capabilities_;
  StoreIdentity identity_;
};

/// Returns true if a service that treats keys as paths stores `key` unchanged.
bool is_plain_path(std::string_view key) {
  constexpr std::size_t kMaxFileName = 255;
  // In MinIO, this object would hide the folder of the internal objects.
  if (key == ".godwit") return false;
  while (!key.empty()) {
    const std::string_view segment = take_until(key, '/');
    const bool is_dots = trim(segment) == "." || trim(segment) == "..";
    const bool is_reserved_by_minio = segment == "xl.meta" || segment.ends_with("__XLDIR__");
    if (is_reserved_by_minio || segment.empty() || segment.size() > kMaxFileName || is_dots)
      return false;
  }
  return true;
}

escaping::KeyFit fit_of(const Config& config, std::string_view key) {
  const bool is_service = config.bucket == kAllBuckets;
  const bool has_bucket = !is_service || address_of(key, config.system_bucket);
  if (!has_bucket || config.prefix.size() + key.size() > kLongestKey)
    return escaping::KeyFit::never;
  if (!check_segments(key))
    return key.starts_with(kOwnKeys) ? escaping::KeyFit::never : escaping::KeyFit::if_present;
  const bool is_reserved_bucket = is_service && key.starts_with("minio/");
  if (is_reserved_bucket || !is_plain_path(key)) return escaping::KeyFit::if_verbatim;
  if (is_service) key.remove_prefix(key.find('/') + 1);
  const bool is_hidden_by_seaweed =
      key.starts_with(".uploads/") || key.contains("/.uploads/") || key.contains(".versions/");
  return key.ends_with('/') || key.contains('\\') || is_hidden_by_seaweed
             ? escaping::KeyFit::unless_normalized
             : escaping::KeyFit::always;
}

/// Returns false also if the credentials may not read the setting.
Task<bool> has_object_lock(Client* client, const Context& context) {
  Call call{.operation = "get object lock", .query = "object-lock=", .lane = http::Lane::second};
  const Result<std::string> xml = co_await client->send_for_text(context, call);
  if (xml) co_return find_text(*xml, "ObjectLockEnabled") == "Enabled";
  const Error& error = xml.error();
  const bool is_absent =
      (error.code() == Code::not_found && error.reason() != Reason::no_such_bucket) ||
      error.reason() == Reason::access_denied || error.code() == Code::unsupported ||
      error.code() == Code::invalid_argument;
  if (is_absent) co_return false;
  co_return std::unexpected(error);
}

/// Returns true if `store` lists the first dot segment of `path`. Sends no such segment.
Task<bool> lists_unsafe_segment(const Context& context, Store& store, const std::string& path) {
  const std::string folder = path.substr(0, find_unsafe_segment(path));
  // '-' and '/' are the neighbours of '.'.
  const auto listing = store.list({.prefix = folder,
                                   .start_after = folder + "-~",
                                   .end_before = folder + "/",
                                   .depth = Depth::level});
  const auto has_segment = [&](const ListEntry& entry) {
    return path.starts_with(entry.key) && !check_segments(entry.key);
  };
  for (;;) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (std::ranges::any_of(page, has_segment)) co_return true;
    if (page.empty() || page.back().key > path) co_return false;
  }
}

/// Implements escaping::NameSearch. Only a service that keeps dot segments can list one.
Task<std::string> first_unsafe_name(Store* store, Dialect* dialect, const Context& context,
                                    std::string prefix) {
  if (dialect->has_real_folders()) co_return std::string();
  GODWIT_CO_TRY(const bool is_listed, co_await lists_unsafe_segment(context, *store, prefix));
  if (!is_listed) co_return std::string();
  dialect->keeps_dot_segments = true;
  const auto listing = store->list({.prefix = prefix, .page_size = 1});
  GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
  co_return page.empty() ? std::string() : page.front().key;
}

Result<std::unique_ptr<Store>> open_store(World& world, http::Transport& transport,
                                          StoreSpec spec) {
  GODWIT_TRY(const bool escapes, escaping::take_escape_keys(spec));
  GODWIT_TRY(const Config config, read_config(world, spec));
  std::unique_ptr<Store> store;
  if (config.bucket == kAllBuckets) {
    auto open_bucket = [&world, &transport, spec, dialect = config.dialect](
                           const std::string& name) -> Result<std::unique_ptr<Store>> {
      StoreSpec bucket = spec;
      bucket.name = name;
      GODWIT_TRY(Config settings, read_config(world, bucket));
      // Callers use the URL in an error to determine which store has failed.
      settings.url = spec.to_url();
      settings.dialect = dialect;
      settings.key_label = name + "/";
      return std::make_unique<S3Store>(world, transport, settings, bucket);
    };
    GODWIT_TRY(store, open_service(world, transport, config, spec, std::move(open_bucket)));
  } else {
    store = std::make_unique<S3Store>(world, transport, config, spec);
  }
  if (!escapes) return store;
  escaping::BackendTests tests{
      .first_name = std::bind_front(first_unsafe_name, store.get(), config.dialect.get())};
  if (Client* const client = client_of(store.get()))
    tests.has_lock = std::bind_front(has_object_lock, client);
  const std::shared_ptr<const Dialect> dialect = config.dialect;
  store = escaping::with_overflow(world, std::move(store), [dialect](Metadata& metadata) {
    return take_unportable_fields(*dialect, metadata);
  });
  const escaping::NameLimits limits{
      .safe_length = kMaxPortableKey - std::min(config.prefix.size(), kMaxPortableKey),
      .paths_collide = [dialect] { return dialect->has_real_folders(); }};
  return escaping::with_escaping(std::move(store), std::bind_front(fit_of, config), tests, limits);
}

}  // namespace

Client* client_of(Store* store) {
  auto* s3 = dynamic_cast<S3Store*>(&store->driver());
  return s3 == nullptr ? nullptr : &s3->client();
}

Task<std::string> presign_get(const Context& context, Store& store, const std::string& key,
                              Duration lifetime) {
  constexpr Duration kShortest = std::chrono::seconds(1);
  if (lifetime < kShortest || lifetime > kLongestLink) {
    co_return fail(Code::invalid_argument, "a link must be valid for one second to seven days");
  }
  Client* client = client_of(&store);
  if (client == nullptr) {
    co_return fail(Error(Code::unsupported, "this store does not support presigned links")
                       .with_hint("links require an S3 store without compression or encryption")
                       .at(location_of(store, "link", key)));
  }
  // The HEAD checks that the object exists, and corrects the client's region and clock offset.
  GODWIT_CO_CHECK(co_await store.head(context, key));
  const Call call{.operation = "link", .key = &key};
  co_return co_await client->presign(context, call,
                                     std::chrono::floor<std::chrono::seconds>(lifetime));
}

SchemeInfo s3_scheme(http::Transport& transport) {
  const auto open = [&transport](World& world, const StoreSpec& spec) {
    return open_store(world, transport, spec);
  };
  return {.scheme = "s3",
          .url = "s3://BUCKET/PREFIX",
          .description =
              "A bucket of any service that speaks the S3 API. `s3://*` is the whole service: the "
              "first segment of a key names the bucket.",
          .options = option_table(),
          .notes = kCredentialSourcesHelp,
          .open = open};
}

}  // namespace godwit::s3
