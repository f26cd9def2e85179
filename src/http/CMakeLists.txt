godwit_add_library(http
  SOURCES calls.cc certificates.cc client.cc connect.cc connection.cc dns_cache.cc exchange.cc headers.cc login_throttle.cc proxy.cc
          request_parser.cc response_body.cc response_head.cc server.cc server_exchange.cc sigv4.cc stream.cc
          tcp_progress.cc tls_socket.cc url.cc
          envelope.cc permits.cc inlet.cc unix_socket.cc listener.cc
  DEPS base world
  TESTS http_test.cc sigv4_test.cc client_test.cc client_fault_test.cc dns_cache_test.cc listener_test.cc
        login_throttle_test.cc pool_test.cc request_parser_test.cc server_test.cc tls_socket_test.cc tls_test.cc)
# The kernel's <linux/tcp.h> conflicts with the <netinet/tcp.h> that Asio includes.
set_source_files_properties(tcp_progress.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(GODWIT_TESTS)
  target_compile_definitions(http_test PRIVATE
    GODWIT_HTTP_TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/testdata")
endif()
