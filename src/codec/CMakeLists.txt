godwit_add_library(codec SOURCES codec.cc DEPS base world http LINK PkgConfig::PROTOBUF)
