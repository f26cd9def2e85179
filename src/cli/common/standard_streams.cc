#include "cli/common/standard_streams.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace godwit::cli {

bool occupy_standard_descriptors() {
  for (const int descriptor : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(descriptor, F_GETFD) != -1) continue;
    // Open stdin write-only and the outputs read-only, so that I/O fails as if they were closed.
    const int mode = descriptor == STDIN_FILENO ? O_WRONLY : O_RDONLY;
    if (::open("/dev/null", mode) != descriptor) return false;
  }
  return true;
}

/// Returns true if the failed call should be retried. Waits on EAGAIN, since another process may
/// have made a shared pipe non-blocking.
bool DescriptorBuffer::try_again(short events) {
  if (errno == EINTR) return true;
  if (errno != EAGAIN) {
    error_ = errno;
    return false;
  }
  pollfd waiting{.fd = descriptor_, .events = events, .revents = 0};
  (void)::poll(&waiting, 1, -1);
  return true;
}

DescriptorBuffer::int_type DescriptorBuffer::underflow() {
  ssize_t count = -1;
  do {
    count = error_ == 0 ? ::read(descriptor_, space_.data(), space_.size()) : 0;
  } while (count < 0 && try_again(POLLIN));
  if (count <= 0) return traits_type::eof();
  setg(space_.data(), space_.data(), space_.data() + count);
  return traits_type::to_int_type(space_.front());
}

bool DescriptorBuffer::write_all(std::string_view text) {
  while (!text.empty() && error_ == 0) {
    const ssize_t count = ::write(descriptor_, text.data(), text.size());
    if (count >= 0) text.remove_prefix(static_cast<std::size_t>(count));
    if (count < 0 && !try_again(POLLOUT)) break;
  }
  return text.empty();
}

int DescriptorBuffer::sync() {
  const bool written = write_all(std::string_view(pbase(), pptr()));
  setp(space_.data(), space_.data() + space_.size());
  return written ? 0 : -1;
}

DescriptorBuffer::int_type DescriptorBuffer::overflow(int_type character) {
  if (sync() != 0) return traits_type::eof();
  if (!traits_type::eq_int_type(character, traits_type::eof())) {
    *pptr() = traits_type::to_char_type(character);
    pbump(1);
  }
  return traits_type::not_eof(character);
}

std::streamsize DescriptorBuffer::xsputn(const char* from, std::streamsize count) {
  const std::string_view text(from, static_cast<std::size_t>(count));
  if (text.size() < space_.size()) return std::streambuf::xsputn(from, count);
  return sync() == 0 && write_all(text) ? count : 0;
}

Result<void> check_stream(const std::ios& stream, std::string_view name) {
  const auto* own = dynamic_cast<const DescriptorBuffer*>(stream.rdbuf());
  const int number = own != nullptr ? own->error() : stream.bad() ? EIO : 0;
  if (number == 0 || number == EPIPE) return {};
  return fail(Error(number == ENOSPC ? Code::no_space : Code::unavailable,
                    fmt::format("{}: {}", name, std::generic_category().message(number)))
                  .with(Retry::never));
}

}  // namespace godwit::cli
