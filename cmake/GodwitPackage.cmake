# `cmake --install` and the Debian package (cpack -G DEB).
include(GNUInstallDirs)
# scripts/demo builds only godwit, so each part of godwit-pg is OPTIONAL.
set(programs godwit godwit-pg)
if(GODWIT_CONDA)
  # A portable release bundles its shared libraries (scripts/release).
  set_target_properties(${programs} PROPERTIES INSTALL_RPATH "$ORIGIN/../lib/godwit")
  install(TARGETS ${programs} RUNTIME_DEPENDENCY_SET needed RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
  install(RUNTIME_DEPENDENCY_SET needed DIRECTORIES ${GODWIT_CONDA}/shared/lib
          PRE_EXCLUDE_REGEXES "^(libc|libm|libdl|libpthread|librt|libresolv|ld-linux.*)[.]so"
          LIBRARY DESTINATION lib/godwit)
else()
  install(TARGETS ${programs} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} OPTIONAL)
  # Debian's C++ runtime is older than the compiler's, so the programs bring their own.
  foreach(library libstdc++.so.6 libgcc_s.so.1)
    execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${library}
      OUTPUT_VARIABLE path OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
    file(REAL_PATH ${path} path)
    if(NOT path MATCHES "^(/usr)?/lib")
      install(FILES ${path} DESTINATION lib/godwit RENAME ${library})
      set_target_properties(${programs} PROPERTIES INSTALL_RPATH "$ORIGIN/../lib/godwit")
    endif()
  endforeach()
endif()
# `cmake --install` also installs the libraries, so building a program must build its library too.
if(NOT GODWIT_SANITIZE)  # Nobody installs those builds, and their libraries are very large.
  add_dependencies(godwit godwit_shared godwit_archive)
endif()
add_dependencies(godwit-pg godwit_postgres_archive)
set(GENERATED ${CMAKE_BINARY_DIR}/generated)
install(DIRECTORY ${GENERATED}/man/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)

# Installs the manual pages and shell completions that `program` generates, and its systemd unit
# from the folder `packaging`.
function(godwit_install_support program packaging)
  add_custom_command(TARGET ${program} POST_BUILD
    COMMAND ${program} reference man --into ${GENERATED}/man
    COMMAND ${program} --completions bash > ${GENERATED}/${program}
    COMMAND ${program} --completions zsh > ${GENERATED}/_${program}
    COMMAND ${program} --completions fish > ${GENERATED}/${program}.fish)
  install(FILES ${GENERATED}/${program} DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions OPTIONAL)
  install(FILES ${GENERATED}/_${program} DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions OPTIONAL)
  install(FILES ${GENERATED}/${program}.fish
          DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d OPTIONAL)
  # The systemd unit contains the binary's path, which is known only at install time.
  install(CODE "
    set(CMAKE_INSTALL_FULL_BINDIR \"\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_BINDIR}\")
    if(EXISTS \"$<TARGET_FILE:${program}>\")
      configure_file(${packaging}/${program}.service.in ${GENERATED}/${program}.service @ONLY)
    endif()")
  install(FILES ${GENERATED}/${program}.service DESTINATION lib/systemd/system OPTIONAL)
  install(FILES ${packaging}/${program}.toml DESTINATION ${CMAKE_INSTALL_DOCDIR}/examples)
  install(DIRECTORY ${packaging}/prometheus DESTINATION ${CMAKE_INSTALL_DOCDIR})
endfunction()
godwit_install_support(godwit ${CMAKE_SOURCE_DIR}/packaging)
godwit_install_support(godwit-pg ${CMAKE_SOURCE_DIR}/pg/packaging)
install(FILES ${CMAKE_SOURCE_DIR}/packaging/sysusers.conf DESTINATION lib/sysusers.d RENAME godwit.conf)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/packaging/grafana DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES ${CMAKE_SOURCE_DIR}/LICENSE ${CMAKE_SOURCE_DIR}/README.md
        DESTINATION ${CMAKE_INSTALL_DOCDIR})
# Install the runbook and the pages that it links to, for operators without network access.
install(DIRECTORY ${CMAKE_SOURCE_DIR}/docs DESTINATION ${CMAKE_INSTALL_DOCDIR} FILES_MATCHING PATTERN "*.md" PATTERN "*.svg"
        PATTERN decisions EXCLUDE)
# The guides to the libraries quote these programs.
install(DIRECTORY ${CMAKE_SOURCE_DIR}/examples DESTINATION ${CMAKE_INSTALL_DOCDIR}
        FILES_MATCHING PATTERN "*.cc" PATTERN "*.h" PATTERN "*.py" PATTERN "*.md")
install(DIRECTORY ${CMAKE_SOURCE_DIR}/pg/docs DESTINATION ${CMAKE_INSTALL_DOCDIR}/pg FILES_MATCHING PATTERN "*.md")
install(FILES ${CMAKE_SOURCE_DIR}/pg/README.md DESTINATION ${CMAKE_INSTALL_DOCDIR}/pg)

set(CPACK_GENERATOR DEB)
# The Debian package contains only the programs. `cmake --install` also installs the library.
set(CPACK_INSTALL_CMAKE_PROJECTS "${CMAKE_BINARY_DIR};${PROJECT_NAME};Unspecified;/")
set(CPACK_PACKAGE_NAME godwit)
set(CPACK_PACKAGE_VENDOR "The godwit authors")
set(CPACK_PACKAGE_CONTACT "The godwit authors")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "${PROJECT_DESCRIPTION}")
set(CPACK_PACKAGE_VERSION "${PROJECT_VERSION}")
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${CMAKE_SOURCE_DIR}/packaging/postinst)
include(CPack)
