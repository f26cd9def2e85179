godwit_add_library(primary_nodes
  SOURCES download.cc lease.cc local_reads.cc moves.cc node_group.cc node_server.cc node_set.cc remote_node.cc
          roles.cc trailer.cc
  DEPS base world http codec store coordination transfer replica_format replica group primary
       primary_serving
  TESTS trailer_test.cc)
