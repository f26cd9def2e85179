godwit_add_library(pq SOURCES connection.cc DEPS base LINK PkgConfig::LIBPQ)
