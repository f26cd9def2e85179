#pragma once

#include <array>
#include <ios>
#include <streambuf>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"

namespace godwit::cli {

/// Reopens any closed descriptor from 0 to 2, so that a store's file cannot get that number. I/O on
/// the replacement fails. Call before opening any file. Returns false on failure.
[[nodiscard]] bool occupy_standard_descriptors();

/// A stream buffer over a file descriptor that, unlike the standard streams, records `errno`. Does
/// not own the descriptor.
class DescriptorBuffer final : public std::streambuf {
 public:
  explicit DescriptorBuffer(int descriptor) : descriptor_(descriptor) {}

  /// Returns the `errno` of the first failed call, or 0.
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

/// Returns an error mentioning `name` if I/O on the stream has failed. Ignores EPIPE (`| head`).
[[nodiscard]] Result<void> check_stream(const std::ios& stream, std::string_view name);

}  // namespace godwit::cli
