# `cmake --install` and the Debian package (cpack -G DEB).
include(GNUInstallDirs)
if(GODWIT_CONDA)
  # A portable release bundles its shared libraries (scripts/release).
  set_target_properties(godwit PROPERTIES INSTALL_RPATH "$ORIGIN/../lib/godwit")
  install(TARGETS godwit RUNTIME_DEPENDENCY_SET needed RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
  install(RUNTIME_DEPENDENCY_SET needed DIRECTORIES ${GODWIT_CONDA}/shared/lib
          PRE_EXCLUDE_REGEXES "^(libc|libm|libdl|libpthread|librt|libresolv|ld-linux.*)[.]so"
          LIBRARY DESTINATION lib/godwit)
else()
  install(TARGETS godwit RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
endif()
# `cmake --install` also installs the library, so building the program must build the library too.
# The library consists of objects that the program needs anyway.
add_dependencies(godwit godwit_archive godwit_postgres_archive)
# The program generates its own manual pages and shell completions.
set(GENERATED ${CMAKE_BINARY_DIR}/generated)
add_custom_command(TARGET godwit POST_BUILD
  COMMAND godwit reference man --into ${GENERATED}/man
  COMMAND godwit completions bash > ${GENERATED}/godwit
  COMMAND godwit completions zsh > ${GENERATED}/_godwit
  COMMAND godwit completions fish > ${GENERATED}/godwit.fish)
install(DIRECTORY ${GENERATED}/man/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${GENERATED}/godwit DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES ${GENERATED}/_godwit DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions)
install(FILES ${GENERATED}/godwit.fish
        DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
# The systemd unit contains the binary's path, which is known only at install time.
install(CODE "
  set(CMAKE_INSTALL_FULL_BINDIR \"\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_BINDIR}\")
  configure_file(${CMAKE_SOURCE_DIR}/packaging/godwit.service.in ${GENERATED}/godwit.service @ONLY)")
install(FILES ${GENERATED}/godwit.service DESTINATION lib/systemd/system)
install(FILES ${CMAKE_SOURCE_DIR}/packaging/sysusers.conf DESTINATION lib/sysusers.d RENAME godwit.conf)
install(FILES ${CMAKE_SOURCE_DIR}/packaging/godwit.toml DESTINATION ${CMAKE_INSTALL_DOCDIR}/examples)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/packaging/prometheus ${CMAKE_SOURCE_DIR}/packaging/grafana
        DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES ${CMAKE_SOURCE_DIR}/LICENSE ${CMAKE_SOURCE_DIR}/README.md
        DESTINATION ${CMAKE_INSTALL_DOCDIR})
# Install the runbook and the pages that it links to, for operators without network access.
install(DIRECTORY ${CMAKE_SOURCE_DIR}/docs DESTINATION ${CMAKE_INSTALL_DOCDIR} FILES_MATCHING PATTERN "*.md"
        PATTERN decisions EXCLUDE PATTERN internals EXCLUDE PATTERN images EXCLUDE)

set(CPACK_GENERATOR DEB)
# The Debian package contains only the program. `cmake --install` also installs the library.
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
