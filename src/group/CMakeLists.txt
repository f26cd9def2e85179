godwit_add_library(group
  SOURCES interface/events.cc body_cache.cc client_stream.cc external_changes.cc key_rw_locks.cc
          probe.cc record_journal.cc scanner.cc status_watch.cc versions.cc
  DEPS base world store transfer replica_format replica
  TESTS body_cache_test.cc status_watch_test.cc)
