#include <sys/resource.h>

#include "cli/app.h"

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

/// Raises the limit of open files, because the usual 1024 allow few connections to a distant store.
void allow_open_files() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);  // after a failure, the windows stay smaller
}

}  // namespace

int main(int argc, char** argv) {
  limit_heaps();
  allow_open_files();
  return godwit::cli::run_main({argv + 1, argv + argc}, godwit::cli::run_app);
}
