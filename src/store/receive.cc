#include "store/receive.h"

#include <fmt/format.h>

#include <array>

namespace godwit {

std::unexpected<Error> wrong_length(Upload upload) {
  return fail(Code::corrupted,
              fmt::format("the body's length is not the declared {} bytes", upload.size));
}

Task<std::string> read_piece(Upload upload, std::size_t size) {
  std::string bytes(size, '\0');
  const MutableByteSpan space = std::as_writable_bytes(std::span(bytes));
  GODWIT_CO_TRY(const std::size_t count, co_await read_full(*upload.body, space));
  if (count < size) co_return wrong_length(upload);
  co_return bytes;
}

Task<void> expect_end(Upload upload) {
  std::array<std::byte, 1> beyond{};
  GODWIT_CO_TRY(const std::size_t more, co_await upload.body->read(beyond));
  if (more > 0) co_return wrong_length(upload);
  co_return Result<void>();
}

Task<std::string> read_exactly(Upload upload) {
  std::string bytes;
  if (upload.size > 0) {
    GODWIT_CO_TRY(bytes, co_await read_piece(upload, upload.size));
  }
  if (upload.body != nullptr) GODWIT_CO_CHECK(co_await expect_end(upload));
  co_return bytes;
}

Task<std::size_t> Md5Body::read(MutableByteSpan into) {
  GODWIT_CO_TRY(const std::size_t count, co_await inner_.read(into));
  co_await md5_.update(into.first(count));
  co_return count;
}

Result<void> Md5Body::rewind() {
  GODWIT_CHECK(inner_.rewind());
  md5_ = PipelinedHash<Md5>(world_);
  return {};
}

asio::awaitable<std::string> Md5Body::finish() {
  Md5* const hash = co_await md5_.drain();
  co_return to_hex(hash->finish());
}

asio::awaitable<std::string> HashedUpload::md5_or(std::string otherwise) {
  if (!hashed_) co_return otherwise;
  co_return co_await hashed_->finish();
}

}  // namespace godwit
