#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "http/transport.h"
#include "store/spec.h"
#include "store/store.h"
#include "support/sim/chaos.h"

namespace godwit::conformance {

/// The stores that the conformance suite runs on.
enum class Kind {
  memory,
  layers,  ///< a memory store with injected faults, behind the retry and other wrappers
  file,
  escaping_file,  ///< a directory store that holds every key, as in a group
  rocksdb,
  rocksdb_sim,    ///< the RocksDB store on the simulated database engine
  coded_memory,   ///< a memory store that compresses even small objects with zstd
  coded_file,     ///< a directory store that compresses with gzip
  sealed_file,    ///< a directory store that compresses with zstd and encrypts
  sealed_layers,  ///< an encrypted memory store with injected faults and retries
  s3_a,  ///< the services whose endpoints are in GODWIT_TEST_S3_A and _B (tests/support/rgw.sh)
  s3_b,
  s3_signed,  ///< s3_a with payload=signed, which sends bodies in individually signed chunks
  postgres,   ///< the server at GODWIT_TEST_POSTGRES (tests/integration/test_servers.py)
  azure,      ///< Azurite at GODWIT_TEST_AZURE, holding every key as in a group
  /// The bucket "conformance" at GODWIT_TEST_ENDPOINT (tests/vendor_conformance.py).
  service
};

[[nodiscard]] std::string to_string(Kind kind);
/// Returns true if the store's keys are file names.
[[nodiscard]] bool is_on_files(Kind kind);
/// Returns true if the store compresses or encrypts.
[[nodiscard]] bool is_coded(Kind kind);
/// Returns the stores that need no server and that satisfy `applies`.
[[nodiscard]] std::vector<Kind> local_kinds(const std::function<bool(Kind)>& applies);
/// Returns the faults injected into the store Kind::layers. A failed call never takes effect, so
/// the store must still pass every conformance test.
[[nodiscard]] const Faults& transient_faults();

/// An empty store and its location.
struct Opened {
  /// Owns the simulated backend, if the store has one.
  std::shared_ptr<void> ground;
  std::unique_ptr<Store> store;
  std::string directory;  ///< for stores on disk; the caller removes the directory
  std::size_t longest_key = 1024;
};

/// Creates a directory or bucket if needed, and opens the store at a unique location.
[[nodiscard]] Task<Opened> open_store(Context context, http::Transport& transport, Kind kind);

}  // namespace godwit::conformance
