#include "objects/encrypted_body.h"

#include <algorithm>
#include <utility>

#include "world/io_threads.h"

namespace godwit::objects {
namespace {

using coding::kChunkSize;

/// The last-chunk flag, and the big-endian size of the plaintext minus 1.
constexpr Bytes kFrameHeaderSize = 3;
constexpr Bytes kFrameOverhead = kFrameHeaderSize + coding::kChunkOverhead;
constexpr std::size_t kPartNumberSize = 2;
/// The plaintext that is encrypted in one step.
constexpr Bytes kEncryptionBatch = 8 * kChunkSize;

static_assert(kChunkSize == 1 << 16);

/// Moves the first bytes of `unread` to `into`, and returns their number.
std::size_t take_bytes(std::string_view& unread, MutableByteSpan into) {
  const std::size_t count = std::min(unread.size(), into.size());
  std::ranges::copy(as_bytes(unread).first(count), into.begin());
  unread.remove_prefix(count);
  return count;
}

class DecryptingBody final : public Body {
 public:
  DecryptingBody(const coding::MasterKey& key, std::unique_ptr<Body> stored,
                 const EncryptedRange& range)
      : cipher_(key, {}), stored_(std::move(stored)), left_(range) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    while (unread_.empty() && left_.size > 0) {
      GODWIT_CO_CHECK(co_await decrypt_chunk());
      const Bytes skipped = std::min<Bytes>(left_.skip, plain_.size());
      unread_ = std::string_view(plain_).substr(skipped, left_.size);
      left_.skip -= skipped;
      left_.size -= unread_.size();
    }
    if (unread_.empty() && std::exchange(left_.ends_with_source, false)) {
      GODWIT_CO_CHECK(co_await fill(1));
      if (!input_.empty()) co_return damaged();
    }
    co_return take_bytes(unread_, into);
  }

 private:
  static std::unexpected<Error> damaged() {
    return fail(Code::corrupted, "the encrypted object is damaged");
  }

  /// Makes `input_` hold at least `size` bytes, unless the stored bytes end.
  Task<void> fill(std::size_t size) {
    if (input_.size() >= size) co_return Result<void>();
    const Bytes batch = encrypted_size(std::min(left_.skip + left_.size, kEncryptionBatch / 2));
    GODWIT_CO_TRY(buffer_,
                  co_await read_up_to(*stored_, std::string(input_), std::max<Bytes>(size, batch)));
    input_ = buffer_;
    co_return Result<void>();
  }

  Task<void> decrypt_chunk() {
    GODWIT_CO_CHECK(co_await fill(kFrameHeaderSize));
    if (input_.size() < kFrameHeaderSize) co_return damaged();
    const auto byte = [this](std::size_t i) { return std::to_integer<Bytes>(as_bytes(input_)[i]); };
    const coding::ChunkPosition position{left_.first_chunk, byte(0) != 0};
    const Bytes size = (byte(1) << 8 | byte(2)) + 1 + coding::kChunkOverhead;
    input_.remove_prefix(kFrameHeaderSize);
    GODWIT_CO_CHECK(co_await fill(size));
    const std::string_view chunk = input_.substr(0, size);
    input_.remove_prefix(chunk.size());
    // The chunks of a part share their prefix, and the numbers of the parts ascend.
    const std::string_view prefix = chunk.substr(0, sizeof(coding::NoncePrefix));
    const bool is_in_order =
        position.number == 0 ? prefix.substr(0, kPartNumberSize) > prefix_ : prefix == prefix_;
    plain_.clear();
    if ((is_in_order || prefix_.empty()) && cipher_.decrypt(position, as_bytes(chunk), plain_)) {
      prefix_ = prefix;
      left_.first_chunk = position.last ? 0 : position.number + 1;
      co_return Result<void>();
    }
    // The group detects and repairs damage when a read reaches the end of the stored object.
    while (left_.ends_with_source && !left_.stored && !buffer_.empty()) {
      input_ = {};
      GODWIT_CO_CHECK(co_await fill(kEncryptionBatch));
    }
    co_return damaged();
  }

  coding::ChunkCipher cipher_;
  std::unique_ptr<Body> stored_;
  EncryptedRange left_;
  std::string prefix_;  ///< of the previous chunk
  std::string buffer_;
  std::string_view input_;  ///< the undecrypted bytes of `buffer_`
  std::string plain_;
  std::string_view unread_;  ///< of `plain_`
};

}  // namespace

Bytes encrypted_size(Bytes size) {
  return size == 0 ? 0 : size + coding::chunks_of(size) * kFrameOverhead;
}

EncryptingBody::EncryptingBody(World& world, const coding::MasterKey& key, std::uint32_t part,
                               transfer::Incoming plain)
    : world_(world), cipher_(key, {}), plain_(std::move(plain)) {
  GODWIT_ASSERT(plain_.size.has_value());
  // The random bytes distinguish the attempts to upload one part.
  world.fill_secure_random(prefix_);
  prefix_[0] = static_cast<std::byte>(part >> 8);
  prefix_[1] = static_cast<std::byte>(part);
}

transfer::Incoming EncryptingBody::incoming() {
  return {.body = this,
          .size = encrypted_size(*plain_.size),
          .s3_etag = true,
          .may_buffer = plain_.may_buffer};
}

Task<std::size_t> EncryptingBody::read(MutableByteSpan into) {
  if (unread_.empty() && !has_ended_) {
    const Bytes size = std::min(left_, kEncryptionBatch);
    const Bytes limit = size == left_ ? size + 1 : size;
    GODWIT_CO_TRY(const std::string bytes, co_await read_up_to(*plain_.body, {}, limit));
    if (bytes.size() != size)
      co_return fail(Code::invalid_argument, "the body does not have the declared length");
    co_await run_on_io_thread(world_, size, [&] { encrypt(as_bytes(bytes)); });
  }
  co_return take_bytes(unread_, into);
}

void EncryptingBody::encrypt(ByteSpan bytes) {
  md5_.update(bytes);
  buffer_.clear();
  while (!bytes.empty()) {
    const Bytes size = std::min<Bytes>(bytes.size(), kChunkSize);
    left_ -= size;
    for (const Bytes byte : {Bytes{left_ == 0}, (size - 1) >> 8, size - 1})
      buffer_ += static_cast<char>(byte);
    cipher_.encrypt(prefix_, {chunk_++, left_ == 0}, bytes.first(size), buffer_);
    bytes = bytes.subspan(size);
  }
  unread_ = buffer_;
  has_ended_ = left_ == 0;
}

EncryptedRange locate_encrypted(ByteRange range, Bytes size,
                                std::span<const transfer::Attributes::Part> parts) {
  GODWIT_ASSERT(range.offset <= size && range.size <= size - range.offset);
  const Bytes end = range.offset + range.size;
  EncryptedRange found{.stored = ByteRange(), .size = range.size, .ends_with_source = true};
  Bytes plain = 0;
  Bytes stored = 0;
  for (const transfer::Attributes::Part& part : parts) {
    if (plain <= range.offset) {
      found.first_chunk = (range.offset - plain) / kChunkSize;
      found.skip = (range.offset - plain) % kChunkSize;
      found.stored->offset = stored + encrypted_size(found.first_chunk * kChunkSize);
    }
    if (plain < end) {
      const Bytes needed = std::min(part.size, coding::chunks_of(end - plain) * kChunkSize);
      found.stored->size = stored + encrypted_size(needed) - found.stored->offset;
    }
    plain += part.size;
    stored += encrypted_size(part.size);
  }
  if (plain == size && range.size < size) return found;
  return {.skip = range.offset, .size = range.size, .ends_with_source = end == size};
}

std::unique_ptr<Body> decrypt_body(const coding::MasterKey& key, std::unique_ptr<Body> stored,
                                   const EncryptedRange& range) {
  return std::make_unique<DecryptingBody>(key, std::move(stored), range);
}

}  // namespace godwit::objects
