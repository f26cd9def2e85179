# Precompiled headers. precompiled/README.md explains the scheme.
option(GODWIT_PRECOMPILE_LAYERS "Compile the inline code of the lower layers only once" OFF)

# Programs drop the unused inline code, some of which calls private symbols of libstdc++ 12.
if(GODWIT_PRECOMPILE_LAYERS)
  set(GODWIT_PRECOMPILED_LINK_OPTIONS LINKER:--gc-sections)
  add_link_options(${GODWIT_PRECOMPILED_LINK_OPTIONS})
endif()

# By default, CMake suppresses the warnings in precompiled headers. It also passes the header's
# absolute path to each unit, which Clang does not need and which ccache would hash.
set(CMAKE_PCH_PROLOGUE "")
set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)

# Defines the target godwit_pch_LAYER, which precompiles precompiled/LAYER.h.
function(godwit_precompile layer)
  set(target godwit_pch_${layer})
  set(header ${CMAKE_SOURCE_DIR}/cmake/precompiled/${layer}.h)
  set(stem ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${target}.dir/cmake_pch.hxx)
  file(CONFIGURE OUTPUT empty.cc CONTENT "")
  add_library(${target} OBJECT ${CMAKE_CURRENT_BINARY_DIR}/empty.cc)
  target_include_directories(${target} PRIVATE ${GODWIT_INCLUDE_DIRECTORIES})
  target_link_libraries(${target} PRIVATE Boost::headers PkgConfig::FMT Threads::Threads)
  target_precompile_headers(${target} PRIVATE ${header})
  # A precompiled header is large, and is valid in only one checkout, so ccache does not store it.
  set_target_properties(${target} PROPERTIES CXX_COMPILER_LAUNCHER "" UNITY_BUILD OFF)

  # Clang records absolute paths in a precompiled header, so its bytes differ between checkouts.
  # With CCACHE_PCH_EXTSUM, ccache hashes the file NAME.pch.sum instead. That file holds a checksum
  # of all included text, so an upgrade of Boost or libstdc++ still invalidates the cache.
  set(folders $<TARGET_PROPERTY:${target},INCLUDE_DIRECTORIES>)
  add_custom_command(OUTPUT ${stem}.pch.sum DEPFILE ${stem}.sum.d
    COMMAND ${CMAKE_CXX_COMPILER} ${CMAKE_CXX_COMPILER_ARG1}
            "$<$<BOOL:${CMAKE_SYSROOT}>:--sysroot=${CMAKE_SYSROOT}>"
            "-idirafter$<JOIN:${folders},;-idirafter>" -I${CMAKE_SOURCE_DIR}/include
            -std=c++23 -x c++-header -E -P -frewrite-includes
            -MD -MT ${stem}.pch.sum -MF ${stem}.sum.d -o ${stem}.ii ${header}
    COMMAND sha256sum < ${stem}.ii > ${stem}.pch.sum
    COMMENT "Hashing precompiled/${layer}.h" COMMAND_EXPAND_LISTS VERBATIM)
  add_custom_target(${target}_sum DEPENDS ${stem}.pch.sum)
  add_dependencies(${target} ${target}_sum)

  if(NOT layer STREQUAL "base")
    godwit_compile_inline_code(${layer} ${stem})
  endif()
endfunction()

# Compiles the inline functions and template instances of a precompiled header into an object of the
# layer's library. Units that use the header then only refer to that code.
function(godwit_compile_inline_code layer stem)
  target_compile_options(godwit_pch_${layer} PRIVATE -fpch-codegen)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS}")
  add_custom_command(OUTPUT ${stem}.o DEPENDS ${stem}.pch
    COMMAND ${CMAKE_CXX_COMPILER} ${flags} "$<TARGET_PROPERTY:godwit_${layer},COMPILE_OPTIONS>"
            -std=c++23 -w -ffunction-sections -c ${stem}.pch -o ${stem}.o
    COMMENT "Compiling precompiled/${layer}.h" COMMAND_EXPAND_LISTS VERBATIM)
  add_custom_target(godwit_pch_${layer}_code DEPENDS ${stem}.o)
  add_dependencies(godwit_${layer} godwit_pch_${layer}_code)
  target_sources(godwit_${layer} PRIVATE ${stem}.o)
  set_target_properties(godwit_${layer} PROPERTIES GODWIT_INLINE_CODE ${stem}.o)
endfunction()

# godwit_use_precompiled(TARGET)
# Gives TARGET the highest precompiled header among the libraries that it already links, or its own
# header if TARGET is a layer that has one.
function(godwit_use_precompiled target)
  get_target_property(libraries ${target} LINK_LIBRARIES)
  set(available)
  foreach(library IN LISTS libraries)
    if(TARGET ${library})
      get_target_property(used ${library} GODWIT_PRECOMPILED)
      list(APPEND available ${used})
    endif()
  endforeach()
  set(highest "")
  foreach(layer IN LISTS GODWIT_LAYERS)
    if(layer IN_LIST available)
      set(highest ${layer})
    elseif(target STREQUAL "godwit_${layer}" AND (GODWIT_PRECOMPILE_LAYERS OR NOT highest)
           AND EXISTS ${CMAKE_SOURCE_DIR}/cmake/precompiled/${layer}.h)
      godwit_precompile(${layer})
      set(highest ${layer})
    endif()
  endforeach()
  set_target_properties(${target} PROPERTIES GODWIT_PRECOMPILED ${highest})
  target_precompile_headers(${target} REUSE_FROM godwit_pch_${highest})
endfunction()
