#include "patroni/command.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <filesystem>
#include <optional>

#include "postgres/errors.h"

namespace godwit::patroni {
namespace {

constexpr std::size_t kMaxOutputSize = 4096;
constexpr Duration kExitPollInterval = std::chrono::milliseconds(10);

/// Stops the child from inheriting our sockets and files. glibc's closefrom action needs 2.34, but
/// releases must run on 2.28. `posix_spawn` ignores descriptors that are already closed.
void close_our_files(posix_spawn_file_actions_t& files) {
  std::error_code error;
  for (std::filesystem::directory_iterator each("/proc/self/fd", error), end; each != end;
       each.increment(error)) {
    const int descriptor = std::stoi(each->path().filename().string());
    if (descriptor > STDERR_FILENO) ::posix_spawn_file_actions_addclose(&files, descriptor);
  }
}

/// A child process group and its output pipe.
class Process {
 public:
  explicit Process(int output) : output_(output) {}
  Process(Process&&) = delete;
  ~Process() {
    if (child_ > 0) {
      ::kill(-child_, SIGKILL);
      ::waitpid(child_, nullptr, 0);
    }
    ::close(output_);
  }

  [[nodiscard]] bool spawn(const std::vector<std::string>& arguments, int output) {
    std::vector<char*> words;
    for (const std::string& each : arguments) words.push_back(const_cast<char*>(each.c_str()));
    words.push_back(nullptr);
    posix_spawn_file_actions_t files{};
    ::posix_spawn_file_actions_init(&files);
    ::posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    ::posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    ::posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO);
    close_our_files(files);
    posix_spawnattr_t attributes{};
    ::posix_spawnattr_init(&attributes);
    ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
    const int error =
        ::posix_spawn(&child_, words.front(), &files, &attributes, words.data(), environ);
    ::posix_spawnattr_destroy(&attributes);
    ::posix_spawn_file_actions_destroy(&files);
    if (error != 0) child_ = 0;
    return error == 0;
  }

  /// Returns the `waitpid` status, or nullopt if the process is still running.
  [[nodiscard]] std::optional<int> exit_status() {
    read();
    int status = 0;
    if (::waitpid(child_, &status, WNOHANG) != child_) return std::nullopt;
    child_ = 0;
    read();
    return status;
  }
  [[nodiscard]] const std::string& printed() const { return printed_; }

 private:
  void read() {
    std::array<char, kMaxOutputSize> piece{};
    for (;;) {
      const ssize_t count = ::read(output_, piece.data(), piece.size());
      if (count <= 0) return;
      const std::size_t space = kMaxOutputSize - printed_.size();
      printed_.append(piece.data(), std::min(space, static_cast<std::size_t>(count)));
    }
  }

  int output_;
  pid_t child_ = 0;
  std::string printed_;
};

}  // namespace

Task<std::string> run_command(const Context& context, const std::string& command,
                              const std::vector<std::string>& arguments) {
  std::array<int, 2> pipe{};
  if (::pipe2(pipe.data(), O_CLOEXEC) != 0) co_return fail(Code::internal, "cannot create a pipe");
  ::fcntl(pipe[0], F_SETFL, O_NONBLOCK);
  Process process(pipe[0]);
  std::vector<std::string> words{"/bin/sh", "-c", command + " \"$@\"", "sh"};
  words.insert(words.end(), arguments.begin(), arguments.end());
  const bool is_started = process.spawn(words, pipe[1]);
  ::close(pipe[1]);
  if (!is_started) co_return fail(Code::unavailable, "cannot run /bin/sh");
  for (;;) {
    const std::optional<int> status = process.exit_status();
    if (status == 0) co_return process.printed();
    std::string printed = postgres::trim_newlines(process.printed());
    if (!printed.empty()) printed.insert(0, ": ");
    if (status && WIFEXITED(*status)) {
      co_return fail(Code::unavailable,
                     fmt::format("failed with exit code {}{}", WEXITSTATUS(*status), printed));
    }
    if (status) co_return fail(Code::unavailable, "killed by a signal" + printed);
    const Result<void> slept = co_await context.sleep(kExitPollInterval);
    if (!slept) co_return fail(slept.error().code(), "did not finish in time" + printed);
  }
}

}  // namespace godwit::patroni
