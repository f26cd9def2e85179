godwit_add_library(base
  SOURCES asio.cc assert.cc bytes.cc checksum.cc crc.cc duration.cc error.cc ip_range.cc log.cc
          metrics_writer.cc percent.cc public_enums.cc suggest.cc timestamp.cc utf8.cc xml_reader.cc
  LINK Boost::headers OpenSSL::Crypto OpenSSL::SSL PkgConfig::FMT PkgConfig::XXHASH Threads::Threads
  TESTS base_test.cc xml_reader_test.cc)
set_source_files_properties(asio.cc checksum.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
