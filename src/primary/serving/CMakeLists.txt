godwit_add_library(primary_serving
  SOURCES addressing.cc listings.cc log_outbox.cc log_view.cc monitor.cc primary_group.cc read_routing.cc
          status.cc verifier.cc
  DEPS base world kv store transfer replica_format replica group primary)
