# Hardening, as in the OpenSSF Compiler Options Hardening Guide for C and C++.
add_compile_options(-fstack-protector-strong)
add_compile_definitions(_GLIBCXX_ASSERTIONS)
add_link_options(LINKER:-z,relro LINKER:-z,now)
# glibc can fortify only optimised code, and its checked functions would bypass the sanitizers.
if((CMAKE_CXX_FLAGS MATCHES "-O[1-3s]" OR CMAKE_BUILD_TYPE MATCHES "Rel") AND NOT GODWIT_SANITIZE)
  add_compile_options(-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")  # the target's processor, also in a cross build
    add_compile_options(-fcf-protection)
  endif()
endif()
