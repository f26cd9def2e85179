#include "store/coding/coded_upload.h"

#include <algorithm>
#include <utility>

namespace godwit::coding {
namespace {

/// Plaintext bytes to compress or encrypt per step, so that the output barely overshoots a part.
constexpr std::size_t kPiece = kMiB;
constexpr std::size_t kPartsOfOneSize = 1000;
constexpr std::size_t kTries = 3;
constexpr Duration kPause = std::chrono::milliseconds(200);

}  // namespace

CodedUpload::CodedUpload(World& world, Store& inner, UploadId upload, const Coding& coding,
                         const UploadSoFar& before)
    : world_(world),
      inner_(inner),
      upload_(std::move(upload)),
      encoder_(coding, before.coded),
      offset_(before.sent_size),
      frames_sent_(before.coded.frames.size()),
      parts_(before.sent) {}

Bytes CodedUpload::part_size() const {
  const Capabilities& can = inner_.capabilities();
  const Bytes size = kMaxInMemoryBody << (parts_.size() / kPartsOfOneSize);
  return std::clamp(size, can.min_part_size, can.max_part_size);
}

Task<void> CodedUpload::add(const Context& context, std::string plain) {
  Result<void> sent;
  for (std::size_t at = 0; at < plain.size(); at += kPiece) {
    // Keep encoding after a failed part upload: a retry resends the buffered output, not `plain`.
    auto encode = [this, piece = std::string_view(plain).substr(at, kPiece), size = part_size(),
                   may_continue = sent.has_value()] {
      encoder_.add(as_bytes(piece), unsent_);
      const bool full = may_continue && unsent_.size() >= size;
      if (full) encoder_.align(unsent_);
      return full;
    };
    if (!co_await run_blocking(world_, std::move(encode))) continue;
    sent = co_await send(context);
    if (sent) record_sent_part();
  }
  co_return sent;
}

Task<void> CodedUpload::finish(const Context& context) {
  if (!std::exchange(finished_, true)) {
    auto end = [this] {
      encoder_.finish(unsent_);
      return true;
    };
    (void)co_await run_blocking(world_, std::move(end));
  }
  if (unsent_.empty()) co_return Result<void>();
  co_return co_await send(context);
}

/// Sends all unsent data as one part.
Task<void> CodedUpload::send(const Context& context) {
  const PartPosition position{.number = static_cast<std::uint32_t>(parts_.size() + 1),
                              .offset = offset_};
  for (std::size_t tries = 1;; ++tries) {
    ViewBody body(as_bytes(unsent_));
    const Upload part{&body, unsent_.size()};
    Result<PartInfo> sent = co_await inner_.multipart()->put_part(context, upload_, position, part);
    if (sent) {
      parts_.push_back(*std::move(sent));
      break;
    }
    if (sent.error().retry() == Retry::never || tries == kTries) {
      co_return fail(std::move(sent).error());
    }
    GODWIT_CO_CHECK(co_await context.sleep(kPause * tries));
  }
  offset_ += unsent_.size();
  unsent_.clear();
  co_return Result<void>();
}

/// Saves the encoder's state after the part just uploaded, so that another process can resume.
void CodedUpload::record_sent_part() {
  const std::span<const std::uint32_t> frames = encoder_.frames().subspan(frames_sent_);
  SentPart part{.info = parts_.back(),
                .offset = offset_ - parts_.back().size,
                .first_frame = std::exchange(frames_sent_, encoder_.frames().size()),
                .frames = {frames.begin(), frames.end()},
                .md5_state = encoder_.md5_state()};
  sent_.push_back(std::move(part));
}

Task<PutResult> CodedUpload::complete(const Context& context, const PutOptions& options) {
  return inner_.multipart()->complete(context, upload_, parts_, options);
}

Task<void> CodedUpload::abort(const Context& context) {
  return inner_.multipart()->abort(context, upload_);
}

}  // namespace godwit::coding
