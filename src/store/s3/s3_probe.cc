#include "store/s3/s3_probe.h"

#include <fmt/format.h>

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
    if (first) co_await test_features(key, *first, options.metadata);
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
    Result<void> removed;
    for (const std::string& each : keys_) {
      Result<void> one = co_await remove_one(context_, store_, each);
      if (!one) removed = std::move(one);
    }
    report("delete", removed);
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
