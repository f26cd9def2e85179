# The toolchain of scripts/release: conda-forge's GCC, glibc and libraries. Libraries
# that exist only in shared form are installed next to the program (cmake/GodwitPackage.cmake).
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES GODWIT_CONDA)
cmake_host_system_information(RESULT conda_machine QUERY OS_PLATFORM)
set(conda_target ${conda_machine}-conda-linux-gnu)
set(CMAKE_SYSROOT ${GODWIT_CONDA}/toolchain/${conda_target}/sysroot)
set(CMAKE_CXX_COMPILER ${GODWIT_CONDA}/toolchain/bin/${conda_target}-g++)
list(APPEND CMAKE_PREFIX_PATH ${GODWIT_CONDA}/static ${GODWIT_CONDA}/static/pybind11
     ${GODWIT_CONDA}/shared)
set(CMAKE_FIND_USE_CMAKE_SYSTEM_PATH OFF)
# The bundled libraries load the shared C++ library, so the programs use that library too. A static
# copy would replace some of its symbols, which crashes at startup. A Python module hides its copy.
set(bundled ${GODWIT_CONDA}/shared/lib)
set(CMAKE_EXE_LINKER_FLAGS_INIT
    "-nostdlib++ -static-libgcc ${bundled}/libstdc++.so.6 ${bundled}/libgcc_s.so.1 -Wl,-rpath-link,${bundled}")
# libgodwit.so shares the C++ library with its application, because exceptions pass between them.
set(CMAKE_SHARED_LINKER_FLAGS_INIT ${CMAKE_EXE_LINKER_FLAGS_INIT})
set(CMAKE_MODULE_LINKER_FLAGS_INIT
    "-static-libstdc++ -static-libgcc -Wl,-rpath-link,${bundled} -s")
# Dependencies of the static libraries.
set(CMAKE_CXX_STANDARD_LIBRARIES_INIT
    "-L${GODWIT_CONDA}/static/lib -lsnappy -llz4 -lbz2 -lzstd -lz -lpthread -ldl")
