# An external project that uses only the installed godwit. ../../test_packaging.py builds it.
cmake_minimum_required(VERSION 4.4)
project(outside LANGUAGES CXX)
find_package(godwit 0.1 REQUIRED)
add_executable(outside ${EXAMPLE})
target_link_libraries(outside PRIVATE godwit::godwit)
