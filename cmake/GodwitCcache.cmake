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
# With CCACHE_PCH_EXTSUM, ccache hashes the file NAME.pch.sum instead. That file holds the
# preprocessed header, so an upgrade of Boost or libstdc++ still invalidates the cache.
set(pch_sum ${CMAKE_BINARY_DIR}/src/base/CMakeFiles/godwit_base.dir/cmake_pch.hxx.pch.sum)
# The list is empty if {fmt} is in a system folder.
set(fmt_folders $<TARGET_PROPERTY:PkgConfig::FMT,INTERFACE_INCLUDE_DIRECTORIES>)
add_custom_command(OUTPUT ${pch_sum} DEPFILE ${pch_sum}.d
  COMMAND ${CMAKE_CXX_COMPILER} ${CMAKE_CXX_COMPILER_ARG1}
          "$<$<BOOL:${CMAKE_SYSROOT}>:--sysroot=${CMAKE_SYSROOT}>"
          -idirafter $<TARGET_PROPERTY:Boost::headers,INTERFACE_INCLUDE_DIRECTORIES>
          "$<$<BOOL:${fmt_folders}>:-idirafter$<JOIN:${fmt_folders},;-idirafter>>"
          -std=c++23 -x c++-header -E -P -dD -MD -MT ${pch_sum} -MF ${pch_sum}.d -o ${pch_sum}
          ${CMAKE_SOURCE_DIR}/src/base/pch.h
  COMMENT "Preprocessing src/base/pch.h for ccache" COMMAND_EXPAND_LISTS VERBATIM)
add_custom_target(godwit_pch_sum DEPENDS ${pch_sum})

# By default CMake also passes the header's absolute path, which Clang does not need and which ccache
# would hash.
set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
