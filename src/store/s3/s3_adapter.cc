#include "store/s3/s3_adapter.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "base/checksum.h"
#include "base/text.h"
#include "store/errors.h"
#include "store/objects.h"
#include "store/receive.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_probe_object.h"
#include "store/s3/s3_xml.h"
#include "world/io_threads.h"

namespace godwit::s3 {
namespace {

/// Enough attempts to learn about both checksums and conditions, despite concurrent lessons.
constexpr int kMaxAdaptations = 4;
/// Larger bodies get a trailing CRC instead of Content-MD5, which fewer services accept.
constexpr Bytes kMaxBufferedForMd5 = 8 * kMiB;
constexpr const char* kGenerationMatch = "x-goog-if-generation-match";
constexpr const char* kSourceMatch = "x-amz-copy-source-if-match";
/// Added to a response whose ETag was replaced: the service's own ETag.
constexpr const char* kServiceEtag = "godwit-service-etag";

bool is_refusal(const Error& error) {
  return error.code() == Code::unsupported || error.code() == Code::invalid_argument;
}

std::string etag_in(const http::Headers& headers) {
  return unquote(headers.find("ETag").value_or(""));
}

/// Returns true if the service has decompressed an object that is stored with gzip encoding.
bool is_decompressed(const http::Response& response) {
  const http::Headers& headers = response.headers;
  if (response.status != 200 || headers.find("Content-Encoding")) return false;
  return !headers.find("Content-Length") ||
         headers.find("x-goog-stored-content-encoding") == "gzip";
}

Task<http::Response> head_of(const Context& context, Client& client, const std::string& key) {
  // Use the second connection pool: the GET that supplies a PUT's body may exhaust the first.
  Call call{.operation = "head", .method = "HEAD", .key = &key, .lane = http::Lane::second};
  co_return co_await client.send(context, call);
}

/// Returns the service's ETag for the version of `key` that callers know as `etag`.
/// Errors: not_found; precondition_failed.
Task<std::string> service_etag(const Context& context, Client& client, const std::string& key,
                               std::string etag) {
  if (etag.starts_with(kOpaquePrefix)) co_return etag.substr(kOpaquePrefix.size());
  if (!client.dialect().has_opaque_etags || !ContentEtag::parse(etag)) co_return etag;
  GODWIT_CO_TRY(const http::Response head, co_await head_of(context, client, key));
  if (etag_in(head.headers) != etag) co_return etag;  // the service decides
  co_return std::string(head.headers.find(kServiceEtag).value_or(etag));
}

/// Finds out how a service takes conditions, with puts whose If-Match cannot hold. A service that
/// accepts the bare form needs one request, and stores nothing.
Task<Conditions> find_conditions(ProbeObject& probe) {
  const std::string bare(32, '0');
  for (const Conditions form : {Conditions::bare, Conditions::quoted}) {
    const std::string etag = form == Conditions::bare ? bare : fmt::format("\"{}\"", bare);
    Result<void> written = co_await probe.put("if-match", etag);
    // Some services check If-Match only if the object exists.
    if (written) written = co_await probe.put("if-match", etag);
    if (written) co_return Conditions::ignored;
    if (written.error().code() == Code::precondition_failed) co_return form;
    if (!is_refusal(written.error())) co_return fail(std::move(written).error());
  }
  GODWIT_CO_CHECK(co_await probe.put());  // proves that the condition was the cause
  co_return Conditions::refused;
}

/// One call, with its repetitions.
class AdaptedCall {
 public:
  AdaptedCall(const Context& context, Client& client, const Call& call)
      : context_(context), client_(client), plain_(call), body_(call.body) {}

  Task<http::Response> run() {
    // Only a probe exposes ignored conditions. A group's first write, of its marker, starts one.
    const bool probes = !dialect_.is_probed && is_conditional_write() && method_ == "PUT" &&
                        plain_.key->starts_with(kOwnKeys);
    if (probes) {
      const Result<void> probed = co_await probe();
      if (!probed && probed.error().retry() != Retry::never) co_return not_sent(probed.error());
    }
    for (int tries = 1;; ++tries) {
      Dialect used = dialect_;
      Call call = plain_;
      const Result<void> adapted = co_await adapt(call);
      if (!adapted) co_return not_sent(adapted.error());
      Result<http::Response> response = co_await client_.send_as_is(context_, call);
      if (response && probes) dialect_.is_probed = true;  // the probe's key alone may be denied
      if (response) co_return co_await finish(call, *std::move(response));
      if (!is_refusal(response.error())) co_return response;
      co_await learn(call, response.error());
      used.is_probed = dialect_.is_probed;
      used.software = dialect_.software;
      if (used == dialect_ || tries == kMaxAdaptations) co_return response;
      if (!buffered_ && !body_.rewind()) {
        co_return not_sent(
            Error(Code::unavailable, response.error().message()).caused_by(response.error()));
      }
    }
  }

 private:
  [[nodiscard]] bool is_conditional_write() const {
    return !is_read_ && (plain_.headers.find("if-match") || plain_.headers.find("if-none-match"));
  }

  [[nodiscard]] std::unexpected<Error> not_sent(Error error) const {
    return fail(std::move(error).with(Outcome::not_applied).at(client_.error_location(plain_)));
  }

  /// Updates the dialect's conditions. Errors: any error that leaves the question open.
  Task<void> probe() {
    ProbeObject object(context_, client_);
    const Result<Conditions> found = co_await find_conditions(object);
    if (found && !std::exchange(dialect_.is_probed, true)) dialect_.conditions = *found;
    co_await object.clean_up();
    GODWIT_CO_CHECK(found);
    co_return Result<void>();
  }

  Task<void> adapt(Call& call) {
    if (call.body != nullptr) call.body = &body_;
    if (is_conditional_write()) GODWIT_CO_CHECK(co_await adapt_condition(call));
    if (is_read_ && call.headers.find("if-match")) {
      GODWIT_CO_CHECK(co_await translate(call, "if-match", client_, *call.key));
    }
    if (call.source != nullptr && call.headers.find(kSourceMatch)) {
      GODWIT_CO_CHECK(co_await translate(call, kSourceMatch, *call.source, call.source_key));
    }
    const bool lacks_checksum = call.body != nullptr && call.body_hash.empty() &&
                                !call.headers.find("content-md5") &&
                                client_.config().checksum == ChecksumKind::none;
    if (dialect_.needs_checksums && lacks_checksum) co_return co_await add_checksum(call);
    co_return Result<void>();
  }

  /// Rewrites the ETag in the header `name`, which refers to `key` in the bucket of `owner`.
  Task<void> translate(Call& call, const char* name, Client& owner, const std::string& key) {
    std::string wanted = unquote(*call.headers.find(name));
    GODWIT_CO_TRY(std::string etag, co_await service_etag(context_, owner, key, std::move(wanted)));
    const bool has_quotes = is_read_ || dialect_.conditions == Conditions::quoted;
    call.headers.set(name, has_quotes ? fmt::format("\"{}\"", etag) : std::move(etag));
    co_return Result<void>();
  }

  Task<void> adapt_condition(Call& call) {
    const std::string etag(call.headers.find("if-match").value_or(""));
    const bool is_atomic = dialect_.has_conditions() &&
                           (method_ != "DELETE" || dialect_.has_conditional_delete) &&
                           (method_ != "POST" || dialect_.has_conditional_completion);
    if (!is_atomic && client_.config().unconditional_retry == Support::no) {
      co_return fail(Code::unsupported, "the service has no conditional writes");
    }
    Result<void> checked;
    if (!is_atomic || dialect_.conditions == Conditions::generations) {
      call.headers.remove("if-match");
      call.headers.remove("if-none-match");
      Result<std::string> generation = "0";
      if (!is_atomic || !etag.empty()) generation = co_await check_with_head(etag);
      if (generation && is_atomic) call.headers.add(kGenerationMatch, *generation);
      if (!generation) checked = fail(std::move(generation).error());
    } else if (!etag.empty()) {
      checked = co_await translate(call, "if-match", client_, *call.key);
    }
    const bool is_missing = !checked && checked.error().code() == Code::not_found;
    if (is_missing && method_ != "DELETE") co_return version_mismatch();
    co_return checked;
  }

  /// Checks that the object has `etag`, or is absent if `etag` is empty. Returns the object's
  /// generation, or "0" (absent) if the service reports none. Errors: not_found;
  /// precondition_failed.
  Task<std::string> check_with_head(const std::string& etag) {
    Result<http::Response> head = co_await head_of(context_, client_, *plain_.key);
    if (!head && etag.empty() && head.error().code() == Code::not_found) co_return "0";
    if (!head) co_return fail(std::move(head).error());
    if (etag.empty() || etag_in(head->headers) != etag) co_return version_mismatch();
    co_return std::string(head->headers.find("x-goog-generation").value_or("0"));
  }

  Task<void> add_checksum(Call& call) {
    if (call.body_size > kMaxBufferedForMd5) {
      call.checksum = ChecksumKind::crc32c;
      co_return Result<void>();
    }
    if (!buffered_) {
      const Upload upload{&body_, call.body_size};
      GODWIT_CO_TRY(bytes_, co_await read_exactly(upload));
    }
    Md5Digest digest{};
    const auto hash = [&] { digest = md5(as_bytes(bytes_)); };
    co_await run_on_io_thread(context_.world(), bytes_.size(), hash);
    call.headers.add("content-md5", to_base64(digest));
    call.body = &buffered_.emplace(as_bytes(bytes_));
    co_return Result<void>();
  }

  /// Updates the dialect after the service has refused `call`.
  asio::awaitable<void> learn(const Call& call, const Error& error) {
    const bool is_unsupported = error.code() == Code::unsupported;
    if (!call.headers.find("content-md5") && error.reason() == Reason::checksum_required) {
      dialect_.needs_checksums = true;
    } else if (is_conditional_write()) {
      // Another header may be the cause. If the probe fails too, the caller gets `error`.
      if (!dialect_.is_probed) std::ignore = co_await probe();
      if (is_unsupported && method_ == "DELETE") dialect_.has_conditional_delete = false;
      if (is_unsupported && method_ == "POST") dialect_.has_conditional_completion = false;
    }
  }

  Task<http::Response> finish(Call& call, http::Response response) {
    if (call.key == nullptr || !call.query.empty()) co_return response;
    const bool has_version = response.headers.find("x-amz-version-id").value_or("null") != "null";
    if (has_version && call.key->starts_with(kOwnKeys)) dialect_.versions_own_keys = true;
    if (is_read_ && is_decompressed(response)) {
      // Ask for gzip only now, because some services then compress other objects on the fly.
      response = {};
      call.headers.add("accept-encoding", "gzip");
      GODWIT_CO_TRY(response, co_await client_.send_as_is(context_, call));
    }
    http::Headers& headers = response.headers;
    const bool is_opaque = client_.config().etag == EtagKind::opaque || has_opaque_etag(headers);
    if (is_opaque && headers.find("ETag")) {
      const std::string own = etag_in(headers);
      std::string etag((is_read_ ? headers : call.headers).find(kRecordedEtag).value_or(""));
      if (!ContentEtag::parse(etag)) etag = mark_opaque(own);
      headers.set("ETag", std::move(etag));
      headers.set(kServiceEtag, own);
    }
    headers.remove(kRecordedEtag);
    co_return response;
  }

  const Context& context_;
  Client& client_;
  const Call& plain_;
  Dialect& dialect_ = client_.dialect();
  const std::string_view method_ = plain_.method;
  const bool is_read_ = method_ == "GET" || method_ == "HEAD";
  WatchedBody body_;
  std::string bytes_;  // of `buffered_`
  std::optional<ViewBody> buffered_;
};

}  // namespace

Task<http::Response> send_adapted(const Context& context, Client& client, const Call& call) {
  AdaptedCall adapted(context, client, call);
  co_return co_await adapted.run();
}

Task<PutResult> read_written_etag(const Context& context, Client& client, const std::string& key) {
  const Result<http::Response> head = co_await head_of(context, client, key);
  if (!head) co_return fail(Error(head.error()).with(Outcome::unknown));
  co_return PutResult{etag_in(head->headers)};
}

void use_one_header_prefix(http::Headers& headers) {
  if (!headers.find(kGenerationMatch)) return;
  constexpr std::string_view kAmazon = "x-amz-";
  http::Headers renamed;
  for (const auto& [name, value] : headers.fields()) {
    renamed.add(name.starts_with(kAmazon) ? "x-goog-" + name.substr(kAmazon.size()) : name, value);
  }
  headers = std::move(renamed);
}

}  // namespace godwit::s3
