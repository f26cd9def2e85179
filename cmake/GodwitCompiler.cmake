# Selects and checks the C++ compiler. docs/decisions/0030-clang.md gives the reasons.

# Uses clang++-19 unless CXX, CMAKE_CXX_COMPILER or a toolchain file names a compiler.
# Call this before project().
function(godwit_select_compiler)
  if(CMAKE_CXX_COMPILER OR CMAKE_TOOLCHAIN_FILE OR DEFINED ENV{CXX})
    return()
  endif()
  find_program(clang NAMES clang++-19 clang++ NO_CACHE)
  if(clang)
    set(CMAKE_CXX_COMPILER ${clang} CACHE FILEPATH "C++ compiler")
  endif()
endfunction()

# Stops with an explanation unless the compiler is Clang 19 or later.
function(godwit_check_compiler)
  set(found "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}")
  set(remedy "Install clang-19 (scripts/setup does), unset CXX, and delete ${CMAKE_BINARY_DIR}.")
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
    message(FATAL_ERROR
      "GCC ${CMAKE_CXX_COMPILER_VERSION} cannot build godwit: it miscompiles coroutines. For "
      "example, it destroys temporaries in a co_await expression twice. ${remedy}")
  elseif(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR CMAKE_CXX_COMPILER_VERSION VERSION_LESS 19)
    message(FATAL_ERROR "godwit needs Clang 19 or later, but the compiler is ${found}. ${remedy}")
  endif()
endfunction()
