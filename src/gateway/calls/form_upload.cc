#include "gateway/calls/form_upload.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "gateway/calls/version_calls.h"
#include "http/url.h"

namespace godwit::gateway {
namespace {

constexpr Bytes kFormReadSize = 64 * kKiB;

/// The first bytes of another body.
class LeadingBytes final : public Body {
 public:
  LeadingBytes(Body& source, Bytes size) : source_(source), left_(size) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    if (left_ == 0) co_return 0;
    into = into.first(std::min<Bytes>(into.size(), left_));
    GODWIT_CO_TRY(const std::size_t count, co_await source_.read(into));
    left_ -= count;
    co_return count;
  }

 private:
  Body& source_;
  Bytes left_;
};

/// Fails if no size in `possible` is allowed.
S3Result<void> check_file_size(SizeRange possible, SizeRange allowed) {
  if (possible.min > allowed.max) {
    return refuse(kEntityTooLarge, fmt::format("the form allows at most {} bytes", allowed.max));
  }
  if (possible.max < allowed.min) {
    return refuse(kEntityTooSmall, fmt::format("the form requires at least {} bytes", allowed.min));
  }
  return {};
}

/// Buffers the file to learn its size, and then proceeds like PutObject.
Reply post_small_file(const Call& call, FormUpload& upload, SizeRange allowed) {
  GODWIT_CO_TRY(const AdmissionControl::Share memory,
                co_await call.admission.for_document(call.holder(), upload.max_file_size()));
  const Result<std::string> file = co_await read_all(upload, upload.max_file_size());
  if (!file) co_return refuse(kIncompleteBody, file.error().message());
  GODWIT_CO_CHECK(check_file_size({file->size(), file->size()}, allowed));
  ViewBody bytes(as_bytes(*file));
  call.payload.read_from(bytes, file->size());
  co_return co_await put_object(call);
}

/// Uploads `bytes` as the next part, and appends the part to `completion`.
S3Task<void> send_form_part(const Call& call, const Bucket& bucket, const UploadId& id, Body& bytes,
                            Bytes size, Completion& completion) {
  const auto number = static_cast<std::uint32_t>(completion.parts.size() + 1);
  const transfer::Incoming body{.body = &bytes, .size = size, .may_buffer = false};
  GODWIT_CO_TRY(const auto part, co_await call.uploads.put_part(bucket, id, number, body));
  completion.parts.emplace_back().number = number;
  completion.parts.back().etag = part.etag;
  co_return S3Result<void>();
}

/// Sends the first `known` bytes of the payload as one part, and the rest as another.
S3Task<Receipt> send_form_parts(const Call& call, const Bucket& bucket, const UploadId& id,
                                Bytes known, SizeRange allowed) {
  Completion completion;
  LeadingBytes first(call.payload, known);
  GODWIT_CO_CHECK(co_await send_form_part(call, bucket, id, first, known, completion));
  GODWIT_CO_TRY(const std::string rest, co_await read_all(call.payload, Form::kMaxFieldsSize));
  GODWIT_CO_CHECK(check_file_size({known + rest.size(), known + rest.size()}, allowed));
  if (!rest.empty()) {
    ViewBody last(as_bytes(rest));
    GODWIT_CO_CHECK(co_await send_form_part(call, bucket, id, last, rest.size(), completion));
  }
  GODWIT_CO_TRY(CompletedUpload completed, co_await call.uploads.complete(bucket, id, completion));
  co_return std::move(completed.receipt);
}

/// Streams the file. A store needs the size of a stream in advance, but a form reveals only that
/// the file has at least `known` bytes. The file therefore becomes a multipart upload.
Reply post_large_file(const Call& call, FormUpload& upload, Bytes known, SizeRange allowed) {
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  GODWIT_CO_TRY(const WriteParams options, co_await new_object_options(call, object));
  GODWIT_CO_TRY(const AdmissionControl::Share stream,
                co_await call.admission.for_upload(call.holder()));
  call.payload.read_from(upload, std::nullopt);
  UploadId id{object.key};
  GODWIT_CO_TRY(id.id, co_await call.uploads.create(object.bucket, object.key, options));
  const S3Result<Receipt> receipt =
      co_await send_form_parts(call, object.bucket, id, known, allowed);
  if (!receipt) {
    // Report the first error. If the abort fails too, the upload expires like any abandoned one.
    std::ignore = co_await call.uploads.abort(object.bucket, id);
    co_return std::unexpected(receipt.error());
  }
  add_version_header(call, *receipt);
  co_return call.upload_response(receipt->etag, call.payload.checksum());
}

/// Converts the response of a PUT to the response that the form asks for.
http::ServerResponse form_response(http::ServerResponse response, const Request& request,
                                   const Form& form) {
  const std::string etag(response.headers.find("ETag").value_or(""));
  const auto encode = [](std::string_view text) {
    return http::uri_encode(text, http::Slash::encode);
  };
  std::string_view redirect = form.field("success_action_redirect");
  if (redirect.empty()) redirect = form.field("redirect");
  if (redirect.starts_with("http://") || redirect.starts_with("https://")) {
    const std::string_view page = redirect.substr(0, redirect.find('#'));
    response.status = 303;
    response.headers.add(
        "Location", fmt::format("{}{}bucket={}&key={}&etag={}{}", page,
                                page.contains('?') ? '&' : '?', request.bucket, encode(request.key),
                                encode(etag), redirect.substr(page.size())));
    return response;
  }
  // The URL has no scheme, which is unknown behind a proxy that terminates TLS.
  const std::string location =
      fmt::format("//{}/{}{}", request.host, request.is_bucket_in_host ? "" : request.bucket + "/",
                  http::uri_encode(request.key, http::Slash::keep));
  response.headers.add("Location", location);
  const std::string_view status = form.field("success_action_status");
  response.status = status == "200" ? 200 : 204;
  if (status != "201") return response;
  response.status = 201;
  XmlWriter xml("PostResponse");
  xml.add("Location", location)
      .add("Bucket", request.bucket)
      .add("Key", request.key)
      .add("ETag", etag);
  return with_document(std::move(response), xml.finish());
}

}  // namespace

Task<void> FormUpload::receive(Bytes size) {
  const std::size_t before = pending_.size();
  pending_.resize(before + std::min(size, unread_));
  for (auto space = std::as_writable_bytes(std::span(pending_)).subspan(before); !space.empty();) {
    GODWIT_CO_TRY(const std::size_t count, co_await exchange_.read(space));
    if (count == 0) co_return fail(Code::invalid_argument, "the body is shorter than declared");
    space = space.subspan(count);
    unread_ -= count;
  }
  co_return Result<void>();
}

S3Task<void> FormUpload::read_fields() {
  if (!exchange_.body_size()) co_return refuse(kMissingLength, "a form needs a Content-Length");
  const Result<void> received = co_await receive(Form::kMaxFieldsSize);
  if (!received) co_return refuse(kIncompleteBody, received.error().message());
  const std::string_view type = exchange_.head().headers.find("Content-Type").value_or("");
  GODWIT_CO_TRY(form_, Form::parse(type, pending_));
  pending_.erase(0, form_.file_offset);
  co_return S3Result<void>();
}

Task<std::size_t> FormUpload::read(MutableByteSpan into) {
  const std::string& delimiter = form_.delimiter;
  if (pending_.size() <= delimiter.size()) GODWIT_CO_CHECK(co_await receive(kFormReadSize));
  std::size_t available = pending_.find(delimiter);
  if (available == 0) {
    if (pending_.size() + unread_ > Form::kMaxFieldsSize) {
      co_return fail(Code::invalid_argument, "the form has over 32 KiB after its file");
    }
    GODWIT_CO_CHECK(co_await receive(unread_));
    co_return 0;
  }
  if (available == std::string::npos) {
    if (unread_ == 0) co_return fail(Code::invalid_argument, "the form ends inside its file");
    available = pending_.size() - delimiter.size();  // the last bytes may begin the delimiter
  }
  const std::size_t count = std::min(available, into.size());
  std::ranges::copy(as_bytes(pending_).first(count), into.begin());
  pending_.erase(0, count);
  co_return count;
}

Reply post_object(const Call& call, FormUpload& upload, SizeRange allowed) {
  const Bytes max_size = upload.max_file_size();
  const Bytes min_size = max_size - std::min(max_size, Form::kMaxFieldsSize);
  GODWIT_CO_CHECK(check_file_size({min_size, max_size}, allowed));
  Reply write = max_size < transfer::kMaxBufferedBody
                    ? post_small_file(call, upload, allowed)
                    : post_large_file(call, upload, min_size, allowed);
  GODWIT_CO_TRY(http::ServerResponse response, co_await std::move(write));
  co_return form_response(std::move(response), call.request, upload.form());
}

}  // namespace godwit::gateway
