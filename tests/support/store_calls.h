#pragma once

#include <string>

#include "store/store.h"

/// Store calls that take and return strings. The tasks own their arguments, except for the store.
namespace godwit::test {

inline Task<PutResult> put_object(Context context, Store& store, std::string key, std::string bytes,
                                  PutOptions options = {}) {
  ViewBody body(as_bytes(bytes));
  const Upload upload{&body, bytes.size()};
  co_return co_await store.put(context, key, upload, options);
}

inline Task<std::string> read_object(Context context, Store& store, std::string key,
                                     GetOptions options = {}) {
  GODWIT_CO_TRY(GetResult got, co_await store.get(context, key, options));
  co_return co_await read_all(*got.body, kGiB);
}

inline Task<PartInfo> put_part(Context context, Store& store, UploadId upload,
                               PartPosition position, std::string bytes) {
  ViewBody body(as_bytes(bytes));
  const Upload part{&body, bytes.size()};
  co_return co_await store.multipart()->put_part(context, upload, position, part);
}

}  // namespace godwit::test
