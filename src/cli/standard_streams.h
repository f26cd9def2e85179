#pragma once

#include <array>
#include <ios>
#include <streambuf>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"

namespace godwit::cli {

/// Opens those of the descriptors 0 to 2 that our caller has closed, so that no file of a store
/// gets their number. What is read from them, or written to them, fails. To be called before
/// anything is opened. False when that cannot be done.
[[nodiscard]] bool occupy_standard_descriptors();

/// Reads from a descriptor, or writes to it, and keeps the reason of a failure, which streams of
/// the standard library forget. Does not own the descriptor.
class DescriptorBuffer final : public std::streambuf {
 public:
  explicit DescriptorBuffer(int descriptor) : descriptor_(descriptor) {}

  /// `errno` of the first call that failed; 0: none has.
  [[nodiscard]] int error() const { return error_; }

 protected:
  int_type underflow() override;
  int_type overflow(int_type character) override;
  std::streamsize xsputn(const char* from, std::streamsize count) override;
  int sync() override;

 private:
  [[nodiscard]] bool write_all(std::string_view text);
  [[nodiscard]] bool try_again(short events);

  int descriptor_;
  int error_ = 0;
  std::array<char, 8 * kKiB> space_{};
};

/// Whether all that was asked of a standard stream has been done; `name` is in the error otherwise.
/// That the reader of our output has left (`| head`) is no failure.
[[nodiscard]] Result<void> check_stream(const std::ios& stream, std::string_view name);

}  // namespace godwit::cli
