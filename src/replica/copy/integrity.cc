#include "replica/copy/integrity.h"

#include <utility>
#include <vector>

#include "base/checksum.h"
#include "store/etag.h"
#include "transfer/attributes.h"
#include "world/io_threads.h"

namespace godwit::replica {
namespace {

class VerifiedBody final : public Body {
 public:
  VerifiedBody(World& world, GetResult& object, Checksum expected, std::function<void()> on_damage)
      : world_(world),
        source_(std::move(object.body)),
        left_(object.info.size),
        expected_(std::move(expected)),
        on_damage_(std::move(on_damage)) {
    if (!expected_.crc) md5_.emplace();
  }

  Task<std::size_t> read(MutableByteSpan into) override {
    return is_intact_ ? source_->read(into) : read_and_verify(into);
  }

 private:
  Task<std::size_t> read_and_verify(MutableByteSpan into) {
    if (!is_damaged_) {
      GODWIT_CO_TRY(const std::size_t count, co_await source_->read(into));
      const ByteSpan bytes = into.first(count);
      if (md5_) {
        co_await run_on_io_thread(world_, count, [&] { md5_->update(bytes); });
      } else {
        crc_.update(bytes);  // costs less than two thread switches
      }
      left_ -= std::min<Bytes>(left_, count);
      is_intact_ = left_ == 0 && matches();
      if (is_intact_ || (left_ > 0 && count > 0)) co_return count;
      is_damaged_ = true;
      if (on_damage_) on_damage_();
    }
    co_return fail(
        Error(Code::corrupted, "the stored object does not match its checksum")
            .with_hint("retry: godwit replaces the object if another store has a good copy"));
  }

  bool matches() {
    return md5_ ? to_hex(md5_->finish()) == expected_.md5 : crc_.value() == expected_.crc;
  }

  World& world_;
  const std::unique_ptr<Body> source_;
  Bytes left_;
  const Checksum expected_;
  const std::function<void()> on_damage_;
  Crc32c crc_;
  std::optional<Md5> md5_;
  bool is_intact_ = false;
  bool is_damaged_ = false;
};

}  // namespace

asio::awaitable<std::uint32_t> crc_of(World& world, std::string_view bytes) {
  if (bytes.size() < kMinIoJobSize) co_return crc32c(as_bytes(bytes));
  std::uint32_t crc = 0;
  co_await run_on_io_thread(world, bytes.size(), [&] { crc = crc32c(as_bytes(bytes)); });
  co_return crc;
}

std::uint32_t concatenated_crc(std::span<const PartCrc> parts) {
  std::vector<transfer::Attributes::Part> digests;
  for (const auto& [size, crc] : parts) {
    std::string& digest = digests.emplace_back(size).digest;
    for (int shift = 24; shift >= 0; shift -= 8) digest += static_cast<char>(crc >> shift);
  }
  std::uint32_t whole = 0;
  for (const char byte : combined_crc(transfer::ChecksumKind::crc32c, digests))
    whole = whole << 8 | static_cast<unsigned char>(byte);
  return whole;
}

Task<std::size_t> CrcBody::read(MutableByteSpan into) {
  GODWIT_CO_TRY(const std::size_t count, co_await source_.read(into));
  crc_.update(into.first(count));  // costs less than two thread switches
  size_ += count;
  co_return count;
}

Checksum recorded_checksum(const Store& store, const Owner& owner, const catalog::Version& version,
                           const ObjectInfo& object) {
  if (version.content && version.content->crc) return {.crc = version.content->crc};
  if (version.content && catalog::kind_of(owner.key).has_value_in_catalog)
    return {.crc = crc32c(as_bytes(version.content->value))};
  const auto etag = ContentEtag::parse(object.etag);
  if (!store.capabilities().etag_is_md5 || !etag || etag->parts > 0) return {};
  const auto stamp = stamp_of(object.metadata, owner);
  if (!stamp || stamp->dot != version.dot) return {};
  return {.md5 = object.etag};
}

void verify_on_read(World& world, GetResult& object, Checksum expected,
                    std::function<void()> on_damage) {
  if (!expected.is_known()) return;
  auto verified =
      std::make_unique<VerifiedBody>(world, object, std::move(expected), std::move(on_damage));
  object.body = std::move(verified);
}

}  // namespace godwit::replica
