#pragma once

#include <string>
#include <vector>

#include "store/store.h"

namespace godwit::s3 {

/// One line of `godwit doctor STORE`.
struct Finding {
  std::string name;         ///< a stable identifier, such as "conditions"
  std::string found;        ///< never contains a secret
  std::string action = {};  ///< what godwit does about it; empty if nothing is needed
  bool is_problem = false;  ///< godwit cannot make up for it
};

/// Tests any kind of store with a few small objects below `.godwit/`, and deletes them. For an S3
/// bucket, also reports the dialect and the bucket's settings. Skips the tests that write if the
/// credentials are read-only. Errors: any error of a listing.
[[nodiscard]] Task<std::vector<Finding>> probe_store(const Context& context, Store& store);

}  // namespace godwit::s3
