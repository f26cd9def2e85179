#include "store/azure/azure_store.h"

#include <fmt/format.h>

#include "store/azure/azure_blocks.h"
#include "store/azure/azure_format.h"
#include "store/azure/azure_listing.h"
#include "store/driver.h"
#include "store/errors.h"
#include "store/escaping/escaping_store.h"
#include "store/escaping/overflow.h"
#include "store/receive.h"
#include "store/s3/s3_download.h"
#include "store/s3/s3_errors.h"

namespace godwit::azure {
namespace {

/// Every API version computes the MD5 of a Put Blob up to this size. Larger puts use blocks.
constexpr Bytes kMaxPutBlobSize = 64 * kMiB;

constexpr Capabilities kCapabilities{.put_if_absent = true,
                                     .put_if_match = true,
                                     .remove_if_match = true,
                                     .get_if_match = true,
                                     .list_has_etag = true,
                                     .etag_is_md5 = true,
                                     .put_returns_md5 = true,
                                     .list_after_write = true,
                                     .user_metadata = true,
                                     .tags = true,
                                     .multipart = true,
                                     .s3_uploads = true,
                                     .max_put_size = 5 * kGiB,
                                     .max_part_size = 5 * kGiB,
                                     .max_parts = 10'000};

class AzureStore final : public Store {
 public:
  AzureStore(World& world, http::Transport& transport, const Config& config, const StoreSpec& spec)
      : client_(world, transport, config, spec), uploads_(*this, client_) {
    const std::string service = "azure " + config.endpoint.to_string();
    identity_ = {.scheme = "azure",
                 .url = spec.to_url(),
                 .service = service,
                 .location = fmt::format("{}{}/{}", service, config.container_path, config.prefix)};
  }

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override { return kCapabilities; }
  Multipart* multipart() override { return &uploads_; }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    return located(head_blob(context, key), location_of(*this, "head", key));
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    return located(get_blob(context, key, options), location_of(*this, "get", key));
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    return located(put_blob(context, key, upload, options), location_of(*this, "put", key));
  }

  // Copy Blob may finish asynchronously, and replaces the old blob before it has finished.
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource&,
                       const PutOptions&) override {
    const Result<std::string> blob = client_.blob_of(context, key);
    Error error =
        blob ? Error(Code::unsupported, "this store has no server-side copy") : blob.error();
    co_return fail(std::move(error).at(location_of(*this, "copy", key)));
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    std::vector<Result<void>> results;
    for (const std::string& key : keys) {
      Result<void> removed =
          co_await located(delete_blob(context, key, options), location_of(*this, "remove", key));
      if (!removed && removed.error().code() == Code::not_found &&
          removed.error().reason() != Reason::no_such_bucket) {
        removed = {};
      }
      results.push_back(std::move(removed));
    }
    co_return results;
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return make_listing(client_, markers_, client_.config().prefix, options,
                        location_of(*this, "list", options.prefix));
  }

  Task<void> flush(const Context&) override { co_return Result<void>(); }
  Task<void> close() override { co_return Result<void>(); }

 private:
  Task<ObjectInfo> head_blob(const Context& context, const std::string& key) {
    Call call{.method = "HEAD"};
    GODWIT_CO_TRY(call.blob, client_.blob_of(context, key));
    GODWIT_CO_TRY(const http::Response response, co_await client_.send(context, call));
    co_return read_blob_info(key, response);
  }

  Task<GetResult> get_blob(const Context& context, const std::string& key,
                           const GetOptions& options) {
    // The GETs that wait for their side objects could exhaust the first connection pool.
    const bool is_side_object = key.starts_with(escaping::kSideObjects);
    Call call{.lane = is_side_object ? http::Lane::second : http::Lane::first};
    GODWIT_CO_TRY(call.blob, client_.blob_of(context, key));
    if (options.range) {
      if (options.range->size == 0) co_return fail(Code::invalid_argument, "the range is empty");
      call.headers.add("range", s3::range_header(*options.range));
    }
    GODWIT_CO_TRY(http::Response response, co_await client_.send(context, call));
    GODWIT_CO_TRY(ObjectInfo info, read_blob_info(key, response));
    if (!options.if_match.empty() && info.etag != options.if_match) co_return version_mismatch();
    GODWIT_CO_CHECK(resolve_range(options, info.size));
    GODWIT_CO_CHECK(s3::check_range(response, options.range));
    auto body = std::make_unique<s3::LocatedErrorBody>(std::move(response.body),
                                                       location_of(*this, "get", key));
    co_return GetResult{std::move(info), std::move(body)};
  }

  Task<PutResult> put_blob(const Context& context, const std::string& key, Upload upload,
                           const PutOptions& options) {
    Call call{.method = "PUT"};
    GODWIT_CO_TRY(call.blob, client_.blob_of(context, key));
    if (upload.size > kCapabilities.max_put_size) {
      co_return fail(Code::invalid_argument, "the object exceeds the 5 GiB limit of a put");
    }
    if (upload.size > kMaxPutBlobSize) {
      co_return co_await uploads_.put(context, call.blob, upload, options);
    }
    GODWIT_CO_TRY(call.headers, metadata_headers(options));
    call.headers.add("x-ms-blob-type", "BlockBlob");
    GODWIT_CO_CHECK(co_await client_.add_condition(context, options, call));
    const auto promised = ContentEtag::parse(options.content_etag);
    const bool has_md5 = promised && promised->parts == 0;
    if (has_md5) call.headers.add("content-md5", to_base64(md5_from_hex(promised->md5_hex)));
    HashedUpload hashed(context.world(), upload, !has_md5 && upload.body != nullptr);
    call.upload = hashed.upload();
    const MonoTime began = context.world().mono_now();
    Result<http::Response> response = co_await client_.send(context, call);
    const std::string fallback = has_md5 ? options.content_etag : to_hex(md5({}));
    const std::string sent = co_await hashed.md5_or(fallback);
    if (!response && options.condition == Condition::none) co_return fail(response.error());
    // A conditional put cannot be retried, because its own object would fail the condition.
    if (!response) {
      co_return co_await client_.resolve(context, call.blob, sent, began, response.error());
    }
    if (etag_of({}, response->headers.find("content-md5").value_or(""), "") == sent) {
      co_return PutResult{sent};
    }
    co_return fail(Error(Code::corrupted, "the stored blob does not have the MD5 of the sent data")
                       .with(Retry::later)
                       .with(Outcome::unknown));
  }

  Task<void> delete_blob(const Context& context, const std::string& key,
                         const RemoveOptions& options) {
    Call call{.method = "DELETE"};
    GODWIT_CO_TRY(call.blob, client_.blob_of(context, key));
    if (!options.if_match.empty()) {
      GODWIT_CO_TRY(std::string native,
                    co_await client_.native_etag(context, call.blob, options.if_match));
      call.headers.add("if-match", std::move(native));
    }
    GODWIT_CO_CHECK(co_await client_.send(context, call));
    co_return Result<void>();
  }

  Client client_;
  BlockUploads uploads_;
  PageMarkers markers_;
  StoreIdentity identity_;
};

Result<std::unique_ptr<Store>> open_store(World& world, http::Transport& transport,
                                          StoreSpec spec) {
  GODWIT_TRY(const bool escapes, escaping::take_escape_keys(spec));
  GODWIT_TRY(const Config config, read_config(world, spec));
  std::unique_ptr<Store> store = std::make_unique<AzureStore>(world, transport, config, spec);
  if (!escapes) return store;
  store = escaping::with_overflow(world, std::move(store));
  return escaping::with_escaping(std::move(store), [prefix = config.prefix](std::string_view key) {
    return check_name(prefix + std::string(key)) ? escaping::KeyFit::always
                                                 : escaping::KeyFit::never;
  });
}

}  // namespace

SchemeInfo azure_scheme(http::Transport& transport) {
  const auto open = [&transport](World& world, const StoreSpec& spec) {
    return open_store(world, transport, spec);
  };
  return {.scheme = "azure",
          .url = "azure://CONTAINER/PREFIX",
          .description = "A container of [Azure Blob Storage](../vendors/azure.md).",
          .options = option_table(),
          .notes =
              "Credentials are read from: `account_key` or `sas_token` in `godwit.toml`; "
              "`AZURE_STORAGE_KEY` or\n`AZURE_STORAGE_SAS_TOKEN`; the machine's managed identity.",
          .open = open};
}

}  // namespace godwit::azure
