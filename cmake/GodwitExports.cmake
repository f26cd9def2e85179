# godwit_export_public_names(TARGET)
# Makes the shared library TARGET export only the types and functions that include/godwit declares.
# An application can then use its own versions of Asio and of the other libraries inside godwit.
# A version script needs no compiler flag, so the library and the programs share their objects.
function(godwit_export_public_names target)
  file(GLOB headers CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/include/godwit/*.h)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${headers})
  set(patterns)
  foreach(header IN LISTS headers)
    file(READ ${header} text)
    # Only the declarations at namespace scope begin in the first column.
    string(REPLACE "[[nodiscard]] " "" text "${text}")
    # A nested namespace is exported as a whole.
    string(REPLACE "\nnamespace godwit::" "\nclass " text "${text}")
    string(REGEX MATCHALL "\n(class|struct) [A-Za-z0-9]+ |\n[A-Za-z][^\n(=;/]* [a-z0-9_]+[(]"
           declarations "${text}")
    foreach(declaration IN LISTS declarations)
      string(REGEX REPLACE ".* ([A-Za-z0-9_]+)[ (]$" "\\1" name "${declaration}")
      string(LENGTH ${name} length)
      # The mangled names of functions, of const methods, and of vtables and type information.
      foreach(kind N NK T?N)
        list(APPEND patterns _Z${kind}6godwit${length}${name}*)
      endforeach()
    endforeach()
  endforeach()
  list(REMOVE_DUPLICATES patterns)
  list(JOIN patterns ";\n" patterns)
  set(script ${CMAKE_BINARY_DIR}/generated/${target}.map)
  file(CONFIGURE OUTPUT ${script} CONTENT "{\nglobal:\n${patterns};\nlocal:\n*;\n};\n")
  target_link_options(${target} PRIVATE LINKER:--version-script=${script})
  set_property(TARGET ${target} APPEND PROPERTY LINK_DEPENDS ${script})
endfunction()
