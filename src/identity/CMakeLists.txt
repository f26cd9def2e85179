find_path(CPP_JWT_INCLUDE jwt/algorithm.hpp)
if(NOT CPP_JWT_INCLUDE)
  message(FATAL_ERROR "godwit needs libcpp-jwt-dev: install it, or run scripts/setup --build")
endif()
godwit_add_library(identity
  SOURCES jwt.cc provider.cc provider_client.cc session.cc
  DEPS base world http objects
  LINK nlohmann_json::nlohmann_json)
target_include_directories(godwit_identity SYSTEM PRIVATE ${CPP_JWT_INCLUDE})
