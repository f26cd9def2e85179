#include <sys/ioctl.h>
#include <unistd.h>

#include <filesystem>
#include <iostream>

#include "cli/app.h"
#include "cli/exit_code.h"
#include "cli/standard_streams.h"

#ifdef GODWIT_TCMALLOC
#include <gperftools/malloc_extension.h>
#endif

namespace {

/// Limits tcmalloc's thread caches to 8 MiB, which performs as well as the default 32 MiB.
void limit_heaps() {
#ifdef GODWIT_TCMALLOC
  constexpr std::size_t kThreadCacheBytes = 8U << 20U;
  MallocExtension::instance()->SetNumericProperty("tcmalloc.max_total_thread_cache_bytes",
                                                  kThreadCacheBytes);
#endif
}

}  // namespace

int main(int argc, char** argv) {
  if (!godwit::cli::occupy_standard_descriptors()) return godwit::cli::kFatal;
  limit_heaps();
  std::ios::sync_with_stdio(false);
  godwit::cli::DescriptorBuffer input(STDIN_FILENO);
  godwit::cli::DescriptorBuffer output(STDOUT_FILENO);
  std::istream in(&input);
  std::ostream out(&output);
  winsize size{};
  const bool terminal = ::isatty(STDERR_FILENO) == 1;
  if (terminal && (::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0)) {
    size.ws_col = 80;
  }
  std::error_code no_directory;
  const godwit::cli::Streams streams{
      .in = in,
      .out = out,
      .err = std::cerr,
      .terminal_width = terminal ? std::size_t{size.ws_col} : 0,
      .out_is_terminal = ::isatty(STDOUT_FILENO) == 1,
      .working_directory = std::filesystem::current_path(no_directory).string()};
  return godwit::cli::run_app(std::vector<std::string>(argv + 1, argv + argc), streams);
}
