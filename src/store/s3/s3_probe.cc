#include "store/s3/s3_probe.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/checksum.h"
#include "store/objects.h"
#include "store/s3/s3_multipart.h"
#include "store/s3/s3_xml.h"

namespace godwit::s3 {
namespace {

using namespace std::string_view_literals;

/// The content of all test objects: "godwit", compressed with gzip.
constexpr std::string_view kSample =
    "\x1f\x8b\x08\0\0\0\0\0\0\x03\x01\x06\0\xf9\xff"
    "godwit\x97\x05\xfc\xb9\x06\0\0\0"sv;

/// Exceeds the limit on request bodies that proxies such as nginx have by default.
constexpr Bytes kProbePartSize = 2 * kMiB;

Finding describe(Conditions conditions) {
  constexpr const char* kHead = "checks with a HEAD before a write; the store cannot be a witness";
  switch (conditions) {
    case Conditions::bare: return {"conditions", "If-Match works"};
    case Conditions::quoted: return {"conditions", "If-Match needs quotes", "quotes ETags"};
    case Conditions::generations:
      return {"conditions", "Google Cloud Storage", "uses generation preconditions"};
    case Conditions::refused: return {"conditions", "refused", kHead};
    case Conditions::ignored: return {"conditions", "ignored", kHead};
    case Conditions::disabled: return {"conditions", "disabled by conditional_put=no", kHead};
  }
  std::unreachable();
}

class StoreProbe {
 public:
  StoreProbe(const Context& context, Store& store)
      : context_(context), store_(store), stem_(new_probe_key(context.world()) + '-') {}

  Task<std::vector<Finding>> run() {
    const auto listing = store_.list({.page_size = 1});
    GODWIT_CO_CHECK(co_await listing->next(context_));
    PutOptions options{.metadata = {.content_type = "text/plain"}};
    options.metadata.user["color"] = "Blue";
    if (store_.capabilities().put_if_absent) options.condition = Condition::absent;
    const std::string key = new_key();
    const Result<PutResult> first = co_await put(key, options);
    if (!first && first.error().code() == Code::permission_denied) {
      findings_.push_back({"write", "denied", "can only read from this store"});
    } else {
      report("write", first);
    }
    if (first) {
      co_await test_features(key, *first, options.metadata);
    } else {
      const std::string unused = new_key();
      report("head", co_await check_absent(unused));
    }
    if (Client* const client = client_of(&store_)) {
      if (first) describe_dialect(client->dialect());
      co_await describe_bucket(*client);
    }
    co_return std::move(findings_);
  }

 private:
  asio::awaitable<void> test_features(const std::string& key, const PutResult& first,
                                      const Metadata& metadata) {
    report("metadata", co_await read_back(key, metadata));
    report("head", co_await check_head(key));
    report("range", co_await check_range(key, first));
    report("list", co_await check_listing(key));
    if (store_.multipart() != nullptr) co_await test_uploads(key);
    if (store_.capabilities().server_side_copy) {
      const CopySource source{.store = &store_, .key = key, .if_match = first.etag};
      const PutOptions plain;
      const std::string copy = new_key();
      report("copy", co_await store_.copy(context_, copy, source, plain));
    }
    if (store_.capabilities().put_if_match) report("overwrite", co_await overwrite(key, first));
    if (client_of(&store_) == nullptr) co_await describe_guarantees(key, first);
    const Metadata tagged{.tags = {{"color", "blue"}}};
    if (store_.capabilities().tags) report("tags", co_await round_trip(tagged));
    const Metadata encoded{.content_encoding = "gzip"};
    report("gzip", co_await round_trip(encoded));
    report("names", co_await check_name());
    Result<void> removed = co_await remove_conditionally(key);
    for (const std::string& each : keys_) {
      Result<void> one = co_await remove_one(context_, store_, each);
      if (!one) removed = std::move(one);
    }
    if (removed) removed = co_await check_absent(key);
    report("delete", removed);
  }

  asio::awaitable<void> test_uploads(const std::string& source) {
    Multipart& uploads = *store_.multipart();
    const PutOptions plain;
    report("upload", co_await upload_and_read());
    report("list_uploads", co_await uploads.list(context_, stem_));
    // This upload is aborted, so that no retention keeps its large part.
    const std::string key = new_key();
    const Result<UploadId> upload = co_await uploads.create(context_, key, plain);
    if (!upload) co_return;
    const std::string large(kProbePartSize, 'g');
    report("large_body", co_await put_part(*upload, large));
    if (store_.capabilities().server_side_copy) {
      const CopySource from{.store = &store_, .key = source};
      const PartPosition second{2, kProbePartSize};
      const Result<PartInfo> copied = co_await uploads.copy_part(context_, *upload, second, from);
      findings_.push_back(
          copied ? Finding{"copy_part", "works"}
                 : Finding{"copy_part", copied.error().message(), "streams the parts instead"});
    }
    report("abort_upload", co_await uploads.abort(context_, *upload));
  }

  Task<PartInfo> put_part(const UploadId& upload, std::string_view bytes) {
    ViewBody body(as_bytes(bytes));
    const Upload part{&body, bytes.size()};
    const PartPosition first{1, 0};
    co_return co_await store_.multipart()->put_part(context_, upload, first, part);
  }

  Task<void> upload_and_read() {
    const PutOptions plain;
    const std::string key = new_key();
    GODWIT_CO_TRY(const UploadId upload, co_await store_.multipart()->create(context_, key, plain));
    const Result<PutResult> completed = co_await finish_upload(upload);
    if (completed) co_return co_await read_back(key, plain.metadata);
    // The finding `abort_upload` reports a store that refuses this request too.
    std::ignore = co_await store_.multipart()->abort(context_, upload);
    co_return std::unexpected(completed.error());
  }

  Task<PutResult> finish_upload(const UploadId& upload) {
    const PutOptions plain;
    GODWIT_CO_TRY(const PartInfo part, co_await put_part(upload, kSample));
    GODWIT_CO_CHECK(co_await store_.multipart()->parts(context_, upload));
    co_return co_await store_.multipart()->complete(context_, upload, std::span(&part, 1), plain);
  }

  Task<void> check_head(const std::string& key) {
    GODWIT_CO_TRY(const ObjectInfo info, co_await store_.head(context_, key));
    if (info.size != kSample.size()) co_return fail(Code::corrupted, "HEAD returns another size");
    const std::string unused = stem_ + "absent";
    co_return co_await check_absent(unused);
  }

  /// Fails if the store refuses to say that `key` is absent, or serves the key from a cache.
  Task<void> check_absent(const std::string& key) {
    GODWIT_CO_TRY(const auto info, co_await head_if_exists(context_, store_, key));
    if (info) co_return fail(Code::corrupted, "HEAD finds an object that does not exist");
    const GetOptions whole;
    const Result<GetResult> got = co_await store_.get(context_, key, whole);
    if (got) co_return fail(Code::corrupted, "GET returns an object that does not exist");
    if (got.error().code() != Code::not_found) co_return std::unexpected(got.error());
    co_return Result<void>();
  }

  Task<void> check_range(const std::string& key, const PutResult& written) {
    const GetOptions options{.range = ByteRange{.offset = 3, .size = 5}, .if_match = written.etag};
    GODWIT_CO_TRY(const GetResult got, co_await store_.get(context_, key, options));
    GODWIT_CO_TRY(const std::string bytes, co_await read_all(*got.body, kMiB));
    if (bytes == kSample.substr(3, 5)) co_return Result<void>();
    co_return fail(Code::corrupted, "the store returns other bytes than the range");
  }

  /// Lists with a prefix, and then with a delimiter and a start.
  Task<void> check_listing(const std::string& key) {
    const auto all = store_.list({.prefix = stem_});
    GODWIT_CO_TRY(const std::vector<ListEntry> entries, co_await all->next(context_));
    if (store_.capabilities().list_after_write &&
        std::ranges::count(entries, key, &ListEntry::key) == 0) {
      co_return fail(Code::corrupted, "the listing lacks a new object");
    }
    const auto rest = store_.list({.prefix = stem_, .start_after = key, .depth = Depth::level});
    GODWIT_CO_CHECK(co_await rest->next(context_));
    co_return Result<void>();
  }

  /// Fails if a proxy decodes or normalises the path, which the signature covers.
  Task<void> check_name() {
    const std::string key = keys_.emplace_back(stem_ + "a b+%2F\xc3\xa9");
    const PutOptions plain;
    GODWIT_CO_CHECK(co_await put(key, plain));
    co_return co_await read_back(key, plain.metadata);
  }

  Task<void> remove_conditionally(const std::string& key) {
    if (!store_.capabilities().remove_if_match) co_return Result<void>();
    GODWIT_CO_TRY(const ObjectInfo info, co_await store_.head(context_, key));
    const RemoveOptions options{.if_match = info.etag};
    co_return co_await remove_one(context_, store_, key, options);
  }

  template <class T>
  void report(const char* name, const Result<T>& result) {
    findings_.push_back({name, result ? "works" : result.error().message(), "", !result});
  }

  std::string new_key() { return keys_.emplace_back(stem_ + std::to_string(keys_.size())); }

  Task<PutResult> put(const std::string& key, const PutOptions& options) {
    ViewBody body(as_bytes(kSample));
    const Upload upload{&body, kSample.size()};
    co_return co_await store_.put(context_, key, upload, options);
  }

  Task<void> read_back(const std::string& key, const Metadata& sent) {
    const GetOptions whole;
    GODWIT_CO_TRY(const GetResult got, co_await store_.get(context_, key, whole));
    GODWIT_CO_TRY(const std::string bytes, co_await read_all(*got.body, kMiB));
    if (bytes != kSample) co_return fail(Code::corrupted, "the store returns other bytes");
    const Metadata& kept = got.info.metadata;
    if (kept.user != sent.user || kept.tags != sent.tags ||
        kept.content_encoding != sent.content_encoding) {
      co_return fail(Code::corrupted, "the store returns other metadata");
    }
    co_return Result<void>();
  }

  Task<void> round_trip(const Metadata& metadata) {
    const std::string key = new_key();
    const PutOptions options{.metadata = metadata};
    GODWIT_CO_CHECK(co_await put(key, options));
    co_return co_await read_back(key, metadata);
  }

  Task<PutResult> overwrite(const std::string& key, const PutResult& first) {
    const PutOptions options{.condition = Condition::matches, .etag = first.etag};
    co_return co_await put(key, options);
  }

  /// Tests a store without a dialect, whose capabilities must hold as declared.
  asio::awaitable<void> describe_guarantees(const std::string& key, const PutResult& first) {
    const PutResult other{std::string(32, '0')};
    const PutOptions absent{.condition = Condition::absent};
    const Result<PutResult> replaced = co_await overwrite(key, other);
    const Result<PutResult> created = co_await put(key, absent);
    const auto is_refused = [](const Result<PutResult>& result) {
      return !result && result.error().code() == Code::precondition_failed;
    };
    if (is_refused(replaced) && is_refused(created)) {
      findings_.push_back(describe(Conditions::bare));
    } else if (store_.capabilities().put_if_match) {
      findings_.push_back(
          {"conditions", "a write with a false condition is not refused", "", true});
    } else {
      findings_.push_back(describe(Conditions::refused));
    }
    const bool is_md5 = first.etag == to_hex(md5(as_bytes(kSample)));
    findings_.push_back({"etags", is_md5 ? "MD5s" : "not MD5s"});
  }

  void describe_dialect(const Dialect& dialect) {
    findings_.push_back(describe(dialect.conditions));
    findings_.push_back(dialect.needs_checksums
                            ? Finding{"checksums", "required", "sends one with every body"}
                            : Finding{"checksums", "optional"});
    findings_.push_back(dialect.has_opaque_etags
                            ? Finding{"etags", "not MD5s", "records the MD5 in the metadata"}
                            : Finding{"etags", "MD5s"});
    if (dialect.has_bulk_delete) return;
    findings_.push_back({"bulk_delete", "absent", "deletes one object per request"});
  }

  asio::awaitable<void> describe_bucket(Client& client) {
    struct Setting {
      const char* name = nullptr;
      const char* query = nullptr;
      std::array<std::string_view, 3> elements;
    };
    static constexpr std::array<Setting, 3> kSettings{
        {{"versioning", "versioning=", {"Status"}},
         {"retention", "object-lock=", {"Mode", "Days", "Years"}},
         {"encryption", "encryption=", {"SSEAlgorithm"}}}};
    for (const Setting& setting : kSettings) {
      Call call{.operation = setting.name, .query = setting.query};
      const Result<std::string> xml = co_await client.send_for_text(context_, call);
      std::string found;
      if (!xml && xml.error().code() != Code::not_found)
        found = "unknown: " + xml.error().message();
      for (const std::string_view element : setting.elements) {
        const std::string value = xml && !element.empty() ? find_text(*xml, element) : "";
        if (!value.empty())
          found += fmt::format("{}{}={}", found.empty() ? "" : " ", element, value);
      }
      findings_.push_back({setting.name, found.empty() ? "none" : found});
    }
  }

  const Context& context_;
  Store& store_;
  const std::string stem_;
  std::vector<std::string> keys_;
  std::vector<Finding> findings_;
};

}  // namespace

Task<std::vector<Finding>> probe_store(const Context& context, Store& store) {
  StoreProbe probe(context, store);
  co_return co_await probe.run();
}

}  // namespace godwit::s3
