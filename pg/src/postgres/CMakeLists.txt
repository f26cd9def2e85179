godwit_add_library(postgres
  SOURCES access.cc address.cc cluster.cc connection.cc doctor.cc drill.cc errors.cc history.cc json.cc read.cc rows.cc server.cc setup.cc
          token.cc view.cc watcher.cc write.cc
  DEPS base world
  LINK PkgConfig::LIBPQ nlohmann_json::nlohmann_json
  TESTS access_test.cc address_test.cc doctor_test.cc view_test.cc)
