# CTest runs the C++ tests that need no server. pytest runs everything else (README.md).
add_subdirectory(support)
add_subdirectory(integration)
add_subdirectory(model)
add_subdirectory(sim)
add_subdirectory(fuzz)
