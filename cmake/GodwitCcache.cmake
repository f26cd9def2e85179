# Uses ccache if it is installed, and lets checkouts in different folders share cached objects.
add_compile_options(-ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
find_program(CCACHE ccache)
if(NOT CCACHE)
  return()
endif()

set(CMAKE_CXX_COMPILER_LAUNCHER
  env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1
      CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_PCH_EXTSUM=1 ${CCACHE})
add_compile_options("SHELL:-Xclang -fno-pch-timestamp")

# Clang records absolute paths in a precompiled header, so its bytes differ between checkouts.
# With CCACHE_PCH_EXTSUM, ccache hashes this copy of the header's source instead.
configure_file(${CMAKE_SOURCE_DIR}/src/base/pch.h
               ${CMAKE_BINARY_DIR}/src/base/CMakeFiles/godwit_base.dir/cmake_pch.hxx.pch.sum COPYONLY)
# By default CMake also passes the header's absolute path, which Clang does not need and which ccache
# would hash.
set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
