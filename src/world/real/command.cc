#include "world/command.h"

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

namespace godwit {
namespace {

constexpr std::size_t kMaxOutputSize = 65536;
constexpr std::size_t kMaxQuotedSize = 4096;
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

/// A pipe that collects one output stream of a child process.
class OutputPipe {
 public:
  OutputPipe() {
    if (::pipe2(ends_.data(), O_CLOEXEC) == 0) ::fcntl(ends_[0], F_SETFL, O_NONBLOCK);
  }
  OutputPipe(OutputPipe&&) = delete;
  ~OutputPipe() {
    for (const int end : ends_) ::close(end);
  }

  /// Returns the descriptor for the child, or -1 if the pipe could not be created.
  [[nodiscard]] int write_end() const { return ends_[1]; }
  /// Empties the pipe, and returns the text that has been collected so far.
  const std::string& read() {
    std::array<char, 4096> piece{};
    for (;;) {
      const ssize_t count = ::read(ends_[0], piece.data(), piece.size());
      if (count <= 0) return text_;
      const std::size_t space = kMaxOutputSize - text_.size();
      text_.append(piece.data(), std::min(space, static_cast<std::size_t>(count)));
    }
  }

 private:
  std::array<int, 2> ends_{-1, -1};
  std::string text_;
};

/// A child process group.
class Process {
 public:
  Process() = default;
  Process(Process&&) = delete;
  ~Process() {
    if (child_ > 0) {
      ::kill(-child_, SIGKILL);
      ::waitpid(child_, nullptr, 0);
    }
  }

  [[nodiscard]] bool spawn(const std::vector<std::string>& arguments, int output, int errors) {
    if (output < 0 || errors < 0) return false;
    std::vector<char*> words;
    for (const std::string& each : arguments) words.push_back(const_cast<char*>(each.c_str()));
    words.push_back(nullptr);
    posix_spawn_file_actions_t files{};
    ::posix_spawn_file_actions_init(&files);
    ::posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    ::posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    ::posix_spawn_file_actions_adddup2(&files, errors, STDERR_FILENO);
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
    int status = 0;
    if (::waitpid(child_, &status, WNOHANG) != child_) return std::nullopt;
    child_ = 0;
    return status;
  }

 private:
  pid_t child_ = 0;
};

}  // namespace

Task<std::string> run_command(const Context& context, const std::string& command,
                              const std::vector<std::string>& arguments, CommandOutput streams) {
  OutputPipe output;
  OutputPipe separate;
  OutputPipe& errors = streams == CommandOutput::merged ? output : separate;
  Process process;
  std::vector<std::string> words{"/bin/sh", "-c", command + " \"$@\"", "sh"};
  words.insert(words.end(), arguments.begin(), arguments.end());
  const bool is_started = process.spawn(words, output.write_end(), errors.write_end());
  if (!is_started) co_return fail(Code::unavailable, "cannot run /bin/sh");
  for (;;) {
    const std::optional<int> status = process.exit_status();
    const std::string& text = output.read();
    if (status == 0) co_return text;
    std::string printed = errors.read().substr(0, kMaxQuotedSize);
    while (printed.ends_with('\n')) printed.pop_back();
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

}  // namespace godwit
