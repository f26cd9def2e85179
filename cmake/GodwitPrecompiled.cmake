# The target godwit_pch precompiles precompiled.h, which all other targets use. Larger headers save
# nothing, because GCC instantiates their templates again in every unit.

# By default, CMake suppresses the warnings in precompiled headers.
set(CMAKE_PCH_PROLOGUE "")

block()
  set(header ${CMAKE_SOURCE_DIR}/cmake/precompiled.h)
  set(stem ${CMAKE_BINARY_DIR}/CMakeFiles/godwit_pch.dir/cmake_pch.hxx)
  file(CONFIGURE OUTPUT empty.cc CONTENT "")
  add_library(godwit_pch OBJECT ${CMAKE_BINARY_DIR}/empty.cc)
  target_link_libraries(godwit_pch PRIVATE Boost::headers PkgConfig::FMT Threads::Threads)
  target_precompile_headers(godwit_pch PRIVATE ${header})
  # A precompiled header is large, so ccache does not store it.
  set_target_properties(godwit_pch PROPERTIES CXX_COMPILER_LAUNCHER "" UNITY_BUILD OFF)

  # The bytes of a precompiled header differ between builds. With CCACHE_PCH_EXTSUM, ccache hashes
  # the file NAME.gch.sum instead. That file holds a checksum of all included code, so an upgrade of
  # Boost or libstdc++ still invalidates the cache.
  set(folders $<TARGET_PROPERTY:godwit_pch,INCLUDE_DIRECTORIES>)
  add_custom_command(OUTPUT ${stem}.gch.sum DEPFILE ${stem}.sum.d
    COMMAND ${CMAKE_CXX_COMPILER} ${CMAKE_CXX_COMPILER_ARG1}
            "$<$<BOOL:${CMAKE_SYSROOT}>:--sysroot=${CMAKE_SYSROOT}>"
            "-idirafter$<JOIN:${folders},;-idirafter>" -std=c++23 -x c++-header -E -P
            -MD -MT ${stem}.gch.sum -MF ${stem}.sum.d -o ${stem}.ii ${header}
    COMMAND sha256sum < ${stem}.ii > ${stem}.gch.sum
    COMMENT "Hashing precompiled.h" COMMAND_EXPAND_LISTS VERBATIM)
  add_custom_target(godwit_pch_sum DEPENDS ${stem}.gch.sum)
  add_dependencies(godwit_pch godwit_pch_sum)
endblock()

# godwit_use_precompiled(TARGET)
function(godwit_use_precompiled target)
  target_precompile_headers(${target} REUSE_FROM godwit_pch)
endfunction()
