#pragma once

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <source_location>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>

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
  } catch (const std::exception& failure) {  // `.value()` throws a godwit::Exception
    std::fprintf(stderr, "%s\n", failure.what());
  }
  std::filesystem::remove_all(directory, error);
  if (error)
    std::fprintf(stderr, "cannot delete %s: %s\n", directory.c_str(), error.message().c_str());
  return code;
}

/// Throws unless `holds`. The examples also run as tests, so they check what they show.
inline void expect(bool holds, std::source_location where = std::source_location::current()) {
  if (!holds) throw std::runtime_error("unexpected result in line " + std::to_string(where.line()));
}

/// Waits for background replication: until `holds()` returns true, or for two minutes.
template <class Condition>
void wait_until(Condition holds, std::source_location where = std::source_location::current()) {
  for (int i = 0; i < 6000; ++i) {
    if (holds()) return;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  expect(false, where);
}
