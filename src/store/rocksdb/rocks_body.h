#pragma once

#include <memory>

#include "store/rocksdb/calls.h"

namespace godwit::rocks {

/// An object opened for reading. Pins the body, even if the object is replaced.
struct Reading {
  Header header;
  std::shared_ptr<void> pin;
  std::string small = {};  ///< the prefetched content of a small body
};

/// Opens an object for reading. Blocks. Errors: not_found.
[[nodiscard]] Result<Reading> begin_reading(const std::shared_ptr<Tables>& tables,
                                            const std::string& key);

/// Returns a body that streams `range`, holding one chunk in memory.
[[nodiscard]] std::unique_ptr<Body> make_body(const Calls& calls, Reading reading, ByteRange range,
                                              Where place);

}  // namespace godwit::rocks
