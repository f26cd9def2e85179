#include "sigterm.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>

namespace godwit::python {
namespace {

std::atomic<pid_t> deferring_process = 0;
std::atomic<int> sigterm_pipe = -1;

void on_sigterm(int /*number*/) {
  if (::getpid() != deferring_process || ::write(sigterm_pipe, "", 1) != 1)
    ::kill(::getpid(), SIGTERM);
}

}  // namespace

Result<std::optional<int>> defer_sigterm() {
  struct sigaction action = {};
  ::sigaction(SIGTERM, nullptr, &action);
  const bool is_free = action.sa_handler == SIG_DFL || action.sa_handler == on_sigterm;
  if (!is_free || deferring_process == ::getpid()) return std::nullopt;
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0)
    return std::unexpected(
        Error(Code::limit_exceeded, "cannot create a pipe: too many open files"));
  sigterm_pipe = ends[1];
  deferring_process = ::getpid();
  action.sa_handler = on_sigterm;
  action.sa_flags = static_cast<int>(SA_RESETHAND | SA_RESTART);
  ::sigaction(SIGTERM, &action, nullptr);
  return ends[0];
}

}  // namespace godwit::python
