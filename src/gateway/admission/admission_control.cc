#include "gateway/admission/admission_control.h"

#include <algorithm>

namespace godwit::gateway {
namespace {

/// A download needs a socket and a file, and leaves a third descriptor for all other work.
constexpr std::size_t kDescriptorsPerDownload = 3;
constexpr std::size_t kMaxFileDownloads = 1 << 20;
/// Large buffers save thread switches, which matters only while few clients share the bandwidth.
constexpr Bytes kMaxLargeBuffers = 128;

}  // namespace

AdmissionControl::AdmissionControl(World& world)
    : world_(world),
      files_(world, std::min(world.max_open_files() / kDescriptorsPerDownload, kMaxFileDownloads)) {
}

S3Result<void> AdmissionControl::for_request(const AccessKey& key) {
  if (key.rate_limit == 0) return {};
  const Rate rate{.per_second = double(key.rate_limit), .burst = 2.0 * key.rate_limit};
  RateLimit& limit = rates_.try_emplace(key.id, rate).first->second;
  limit.configure(rate);  // a reload may have changed the rate
  if (!limit.take(key.id, world_.mono_now())) return {};
  return refuse(kSlowDown, "the request rate exceeds the access key's rate_limit");
}

S3Task<AdmissionControl::Share> AdmissionControl::for_put(Holder holder, transfer::Incoming& body) {
  const Bytes size = body.size.value_or(transfer::kMaxBufferedBody);
  if (size <= kMaxExemptSize) co_return Share();
  // `transfer::put_body` streams without a buffer only if the size is known and the ETag is an MD5.
  if (!body.size || !body.s3_etag) {
    co_return co_await for_document(holder, std::min(size, transfer::kMaxBufferedBody));
  }
  Share memory = size < transfer::kMaxBufferedBody ? buffered_.take_now(holder, size) : nullptr;
  if (memory) co_return memory;
  body.may_buffer = false;
  co_return co_await for_upload(holder);
}

S3Task<AdmissionControl::Share> AdmissionControl::for_document(Holder holder, Bytes size) {
  if (size <= kMaxExemptSize) co_return Share();
  GODWIT_CO_TRY(Share memory, co_await buffered_.take(holder, size));
  co_return memory;
}

S3Task<AdmissionControl::Share> AdmissionControl::for_upload(Holder holder) {
  GODWIT_CO_TRY(Share stream, co_await uploads_.take(holder, 1));
  co_return stream;
}

S3Task<AdmissionControl::Share> AdmissionControl::for_download(Holder holder, Source source) {
  GODWIT_CO_TRY(Share stream, co_await pool_of(source).take(holder, 1));
  co_return stream;
}

AdmissionControl::Share AdmissionControl::for_download_now(const Holder& holder, Source source) {
  return pool_of(source).take_now(holder, 1);
}

std::size_t AdmissionControl::download_buffer_size() const {
  return downloads_.used() + files_.used() <= kMaxLargeBuffers ? 256 * kKiB : 64 * kKiB;
}

}  // namespace godwit::gateway
