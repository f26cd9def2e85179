# Compiler, warnings, sanitizers, dependencies: what holds for every target.
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# By hand, not by CMake: libraries and programs must share one precompiled header.
add_compile_options(-fPIC)
# Nobody replaces a function of ours at run time, so the compiler may inline those of its file. And
# a call into a library need not go through a stub: that is one more line of the cache.
add_compile_options(-fno-semantic-interposition -fno-plt)

option(GODWIT_TESTS "Build tests, simulator and benchmarks" ON)
option(GODWIT_EXAMPLES "Build the example programs without the tests" OFF)
option(GODWIT_PYTHON "Build the module of the Python package without the tests" OFF)
set(GODWIT_SANITIZE "" CACHE STRING "Sanitizers, as in -fsanitize=")
option(GODWIT_FUZZ "Link the fuzz targets with libFuzzer (clang)" OFF)

add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wconversion -Werror)
# GCC 12 reports these falsely: inside the standard library, and for inlined coroutine frames.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_compile_options(-Wno-maybe-uninitialized -Wno-mismatched-new-delete)
else()
  # libstdc++ 12 uses std::get_temporary_buffer in its own sorts.
  add_compile_options(-Wno-deprecated-declarations)
endif()
add_compile_options(-Wno-missing-field-initializers)
if(GODWIT_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()
if(GODWIT_SANITIZE)
  add_compile_options(-fsanitize=${GODWIT_SANITIZE} -fno-omit-frame-pointer)
  add_link_options(-fsanitize=${GODWIT_SANITIZE})
  if(GODWIT_SANITIZE MATCHES "thread")
    add_compile_options(-Wno-tsan)
  else()
    add_compile_options(-fno-sanitize-recover=all)
  endif()
endif()
# Most of what a file takes to compile is what all of them include. The presets that build everything
# once, for tests and for use, compile several of a target together; files whose own names are also
# those of others stay alone (SKIP_UNITY_BUILD_INCLUSION). `dev` compiles each alone.
set(CMAKE_UNITY_BUILD_BATCH_SIZE 8)
if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # It takes what a source file includes for a header.
  add_compile_options(-Wno-subobject-linkage)
endif()
# One translation unit (base/asio.cc) holds Asio and Beast; the others only declare them.
add_compile_definitions(BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED
                        BOOST_ASIO_DISABLE_BOOST_COROUTINE)
# It keeps two frames of coroutines, and a request has dozens. Sanitizers see more without it, too.
add_compile_definitions(BOOST_ASIO_DISABLE_AWAITABLE_FRAME_RECYCLING)

find_program(CCACHE ccache)
if(CCACHE)
  # Without these ccache refuses every file that uses a precompiled header, which is all of them.
  # The base makes checkouts in other folders share what they compiled.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_SLOPPINESS=pch_defines,time_macros
                                  CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 ${CCACHE})
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:-fpch-preprocess>)
endif()
find_program(MOLD mold)
if(MOLD)
  add_link_options(-fuse-ld=mold)
endif()

find_package(Threads REQUIRED)
find_package(Boost 1.81 REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(ROCKSDB REQUIRED IMPORTED_TARGET rocksdb)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(LIBPQ REQUIRED IMPORTED_TARGET libpq)
pkg_check_modules(HIREDIS REQUIRED IMPORTED_TARGET hiredis)
# It defines what 64-bit systems have anyway, and the precompiled header does not fit then.
set_target_properties(PkgConfig::HIREDIS PROPERTIES INTERFACE_COMPILE_OPTIONS "")
# For programs, not for the library: memory belongs to who links it (decision 0020).
add_library(godwit_allocator INTERFACE)
if(NOT GODWIT_SANITIZE)
  pkg_check_modules(TCMALLOC REQUIRED IMPORTED_TARGET libtcmalloc_minimal)
  target_link_libraries(godwit_allocator INTERFACE PkgConfig::TCMALLOC)
  target_compile_definitions(godwit_allocator INTERFACE GODWIT_TCMALLOC)
endif()
if(GODWIT_TESTS)
  enable_testing()
  find_package(GTest REQUIRED)
  find_package(benchmark REQUIRED)
endif()
