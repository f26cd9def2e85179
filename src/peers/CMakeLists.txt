godwit_add_library(peers
  SOURCES port.cc tunnel.cc tunnel_server.cc
  DEPS base world http coordination)
