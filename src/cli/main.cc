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

}  // namespace

int main(int argc, char** argv) {
  limit_heaps();
  return godwit::cli::run_main({argv + 1, argv + argc}, godwit::cli::run_app);
}
