// Linked into the test programs that are declared single-threaded (cmake/GodwitTargets.cmake). The
// thread sanitizer skips these programs, so the declaration must not become false unnoticed.
#include <pthread.h>

#include <cstdio>
#include <cstdlib>

/// Replaces the C library's function, for shared libraries too, and aborts the program.
extern "C" int pthread_create(pthread_t* /*thread*/, const pthread_attr_t* /*attributes*/,
                              void* (* /*start*/)(void*), void* /*argument*/) noexcept {
  std::fputs("A single-threaded test started a thread: see 'Threads' in tests/README.md.\n",
             stderr);
  std::abort();
}
