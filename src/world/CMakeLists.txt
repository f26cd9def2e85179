godwit_add_library(world
  SOURCES admission_queue.cc body.cc bulkhead.cc cancel.cc context.cc disk.cc failure_log.cc key_locks.cc
          io_threads.cc log_limiter.cc rate_limit.cc receiver_pace.cc signal.cc socket_watch.cc test_hooks.cc window.cc
          trace.cc tracer.cc
          real/anchor.cc real/blocking_pool.cc real/cached_read.cc real/command.cc real/directory_watch.cc real/event_loop.cc
          real/fork.cc real/no_links.cc real/real_disk.cc real/real_world.cc real/service_manager.cc
  DEPS base
  TESTS blocking_pool_test.cc bulkhead_test.cc command_test.cc condition_test.cc directory_watch_test.cc
        disk_test.cc failure_log_test.cc fork_test.cc io_threads_test.cc key_locks_test.cc rate_limit_test.cc
        log_limiter_test.cc service_manager_test.cc receiver_pace_test.cc tracer_test.cc window_test.cc world_test.cc)
# Combined with signal.cc, clang-tidy reports that a destructor could throw when out of memory.
set_source_files_properties(key_locks.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
set_source_files_properties(real/command.cc command_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# Only this file depends on the option, so that switching it recompiles nothing else.
set_source_files_properties(test_hooks.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(GODWIT_TESTS AND GODWIT_TEST_HOOKS)
  set_source_files_properties(test_hooks.cc PROPERTIES COMPILE_DEFINITIONS GODWIT_TEST_HOOKS)
endif()
