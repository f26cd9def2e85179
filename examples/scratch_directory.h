#pragma once

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <expected>
#include <filesystem>
#include <string>
#include <system_error>

#include "godwit/error.h"

/// Runs `example` with the path of a new directory under $TMPDIR, and deletes only that directory
/// afterwards. Returns the exit code of `example`, or prints its exception and returns 1.
inline int run_in_scratch_directory(int (*example)(const std::string& directory)) {
  std::error_code error;
  std::string directory = std::filesystem::temp_directory_path(error) / "godwit-example-XXXXXX";
  if (!error && ::mkdtemp(directory.data()) == nullptr) error = {errno, std::generic_category()};
  if (error) {
    std::fprintf(stderr, "cannot create a temporary directory: %s\n", error.message().c_str());
    return 1;
  }
  int code = 1;
  try {
    code = example(directory);
  } catch (const std::bad_expected_access<godwit::Error>& failure) {  // thrown by `.value()`
    std::fprintf(stderr, "%s\n", failure.error().to_string().c_str());
  } catch (const std::exception& failure) {
    std::fprintf(stderr, "%s\n", failure.what());
  }
  std::filesystem::remove_all(directory, error);
  if (error)
    std::fprintf(stderr, "cannot delete %s: %s\n", directory.c_str(), error.message().c_str());
  return code;
}
