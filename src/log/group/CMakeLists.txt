godwit_add_library(log_group
  SOURCES client_stream.cc listings.cc log_outbox.cc log_view.cc primary_group.cc read_routing.cc
          monitor.cc scanner.cc status.cc verifier.cc versions.cc
  DEPS base world kv store transfer replica_format log log_primary replica group)
