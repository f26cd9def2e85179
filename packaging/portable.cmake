# For scripts/release: conda-forge's compiler and libraries. They are linked in, but for the C library and those
# that exist shared only: these lie beside the program (cmake/GodwitPackage.cmake).
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES GODWIT_CONDA)
file(GLOB CMAKE_CXX_COMPILER ${GODWIT_CONDA}/compiler/bin/*-linux-gnu-g++)
list(APPEND CMAKE_PREFIX_PATH ${GODWIT_CONDA}/static ${GODWIT_CONDA}/static/pybind11
     ${GODWIT_CONDA}/shared)
set(CMAKE_FIND_USE_CMAKE_SYSTEM_PATH OFF)
set(CMAKE_EXE_LINKER_FLAGS_INIT "-static-libstdc++ -static-libgcc -Wl,-rpath-link,${GODWIT_CONDA}/shared/lib")
set(CMAKE_MODULE_LINKER_FLAGS_INIT "${CMAKE_EXE_LINKER_FLAGS_INIT} -s")
# What static libraries need in their turn.
set(CMAKE_CXX_STANDARD_LIBRARIES_INIT
    "-L${GODWIT_CONDA}/static/lib -lsnappy -llz4 -lbz2 -lzstd -lz -lpthread -ldl")
