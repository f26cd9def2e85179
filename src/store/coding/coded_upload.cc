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

CodedUpload::CodedUpload(World& world, Store& inner, PartCut& cut, UploadId upload,
                         const Coding& coding, const UploadSoFar& before)
    : world_(world),
      inner_(inner),
      store_cut_(cut),
      cut_(before.sent.empty() ? cut : PartCut::aligned),
      upload_(std::move(upload)),
      encoder_(coding, before.coded),
      offset_(before.sent_size),
      frames_sent_(before.coded.frames.size()),
      parts_(before.sent) {}

Bytes CodedUpload::part_size() const {
  const Capabilities& can = inner_.capabilities();
  const std::size_t doublings = cut_ == PartCut::equal ? 0 : parts_.size() / kPartsOfOneSize;
  const Bytes size = kMaxInMemoryBody << doublings;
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
      if (full && cut_ == PartCut::aligned) encoder_.align(unsent_);
      return full;
    };
    if (!co_await run_blocking(world_, std::move(encode))) continue;
    sent = co_await send(context);
    if (sent && cut_ == PartCut::aligned) record_sent_part();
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
  while (!unsent_.empty()) GODWIT_CO_CHECK(co_await send(context));
  co_return Result<void>();
}

/// Sends the next part.
Task<void> CodedUpload::send(const Context& context) {
  const PartPosition position{.number = static_cast<std::uint32_t>(parts_.size() + 1),
                              .offset = offset_};
  const std::string_view bytes =
      std::string_view(unsent_).substr(0, cut_ == PartCut::equal ? part_size() : unsent_.size());
  for (std::size_t tries = 1;; ++tries) {
    ViewBody body(as_bytes(bytes));
    const Upload part{&body, bytes.size()};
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
  offset_ += bytes.size();
  unsent_.erase(0, bytes.size());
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
  auto stored = co_await inner_.multipart()->complete(context, upload_, parts_, options);
  const bool may_be_uneven = cut_ == PartCut::aligned && parts_.size() > 1;
  if (stored || stored.error().code() != Code::invalid_argument || !may_be_uneven) co_return stored;
  store_cut_ = PartCut::equal;
  GODWIT_CO_CHECK(co_await abort(context));
  was_refused_ = true;
  co_return fail(
      Error(Code::unavailable, "the store refused unequal parts: " + stored.error().message())
          .caused_by(stored.error())
          .with(Retry::later)
          .with_hint("repeat the write, which will use equal parts")
          .at(stored.error().where()));
}

Task<void> CodedUpload::abort(const Context& context) {
  return inner_.multipart()->abort(context, upload_);
}

}  // namespace godwit::coding
