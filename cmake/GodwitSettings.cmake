# Options, compiler flags and dependencies that apply to every target.
option(GODWIT_TESTS "Build the tests and the simulator, and define the benchmark targets" ON)
option(GODWIT_TEST_HOOKS "With GODWIT_TESTS, obey the variables of src/world/test_hooks.cc" OFF)
option(GODWIT_EXAMPLES "Build the example programs without the tests" OFF)
option(GODWIT_PYTHON "Build the Python modules without the tests" OFF)
option(GODWIT_FUZZ "Link the fuzz targets with libFuzzer" OFF)
set(GODWIT_SANITIZE "" CACHE STRING "Sanitizers, as in -fsanitize=")

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# CMake would choose -fPIC for libraries and -fPIE for programs, but both share one precompiled
# header and therefore need the same flag.
add_compile_options(-fPIC)
# Allow inlining of exported functions, and call shared libraries without a PLT stub.
add_compile_options(-fno-semantic-interposition -fno-plt)

add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wconversion)
# At -O2, GCC also warns of impossible paths through the standard library.
if(NOT CMAKE_CXX_FLAGS MATCHES "-O[23s]" AND NOT CMAKE_BUILD_TYPE MATCHES "Rel")
  set(CMAKE_COMPILE_WARNING_AS_ERROR ON)
endif()
# The generated headers do not follow our warning policy.
include_directories(SYSTEM ${CMAKE_BINARY_DIR}/generated)
# Designated initialisers leave fields at their defaults on purpose.
add_compile_options(-Wno-missing-field-initializers)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC gives these warnings for correct code.
  add_compile_options(
    -Wno-subobject-linkage     # private types in a unity build, whose source files look like headers
    -Wno-dangling-else         # GoogleTest's macros after an `if`
    -Wno-dangling-reference    # a function that takes a temporary and returns another reference
    -Wno-maybe-uninitialized)  # variables in a coroutine's frame
endif()

include(GodwitHardening)

if(GODWIT_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()
if(GODWIT_SANITIZE)
  add_compile_options(-fsanitize=${GODWIT_SANITIZE} -fno-sanitize-recover=all
                      -fno-omit-frame-pointer)
  add_link_options(-fsanitize=${GODWIT_SANITIZE})
endif()
if(GODWIT_SANITIZE STREQUAL "thread")
  add_compile_options(-Wno-tsan)  # The sanitizer ignores Asio's fences.
endif()

# Most of the compile time goes into headers and their templates, so a unity build compiles
# several files of a target as one unit. A file whose private names collide with those of another
# file is marked SKIP_UNITY_BUILD_INCLUSION.
set(CMAKE_UNITY_BUILD_BATCH_SIZE 32)
# Asio and Beast are compiled once, in base/asio.cc.
add_compile_definitions(BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED
                        BOOST_ASIO_DISABLE_BOOST_COROUTINE)
# Asio caches only two coroutine frames, while a request has dozens. The cache also hides
# use-after-free errors from the address sanitizer.
add_compile_definitions(BOOST_ASIO_DISABLE_AWAITABLE_FRAME_RECYCLING)

include(GodwitCcache)
find_program(MOLD mold)
if(MOLD)
  add_link_options(-fuse-ld=mold)
  # GCC 16 adds libatomic with a linker script that Debian 13's mold cannot read. godwit needs none.
  add_link_options($<$<CXX_COMPILER_ID:GNU>:-fno-link-libatomic>)
endif()

find_package(Threads REQUIRED)
find_package(Boost 1.81 REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(FMT REQUIRED IMPORTED_TARGET fmt)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(ROCKSDB REQUIRED IMPORTED_TARGET rocksdb)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(LIBPQ REQUIRED IMPORTED_TARGET libpq)
pkg_check_modules(PROTOBUF REQUIRED IMPORTED_TARGET protobuf-lite)
find_program(PROTOC protoc REQUIRED)
# Only programs link tcmalloc. An application that links the library chooses its own allocator
# (decision 0020).
add_library(godwit_allocator INTERFACE)
if(NOT GODWIT_SANITIZE)
  pkg_check_modules(TCMALLOC REQUIRED IMPORTED_TARGET libtcmalloc_minimal)
  target_link_libraries(godwit_allocator INTERFACE PkgConfig::TCMALLOC)
  target_compile_definitions(godwit_allocator INTERFACE GODWIT_TCMALLOC)
endif()
if(GODWIT_TESTS)
  enable_testing()
  find_package(GTest REQUIRED)
endif()
