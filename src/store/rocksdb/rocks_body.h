#pragma once

#include <memory>

#include "store/rocksdb/table_access.h"

namespace godwit::rocks {

/// An object opened for reading. Keeps the data from being freed, even if the object is replaced.
struct OpenObject {
  Header header;
  std::shared_ptr<void> pin;  ///< its deleter unpins the body
  std::string small = {};     ///< the prefetched content of a small body
};

/// Opens an object for reading. Blocks. Errors: not_found.
[[nodiscard]] Result<OpenObject> open_object(const std::shared_ptr<Tables>& tables,
                                             const std::string& key);

/// Returns a body that streams `range`, holding one chunk in memory.
[[nodiscard]] std::unique_ptr<Body> make_body(const TableAccess& access, OpenObject object,
                                              ByteRange range, Where where);

}  // namespace godwit::rocks
