godwit_add_library(peers
  SOURCES links.cc peer_server.cc primary_calls.cc push_batcher.cc remote_node.cc remote_peer.cc remote_store.cc wire.cc
  DEPS base world kv http store clock catalog coordination transfer replica group primary
  TESTS push_batcher_test.cc remote_peer_test.cc wire_test.cc)
