#include "store/driver.h"

namespace godwit {

Task<PartInfo> put_copied_part(const Context& context, Multipart& target, const UploadId& upload,
                               PartPosition position, const CopySource& source) {
  const GetOptions options{.range = source.range, .if_match = source.if_match};
  GODWIT_CO_TRY(GetResult got, co_await source.store->get(context, source.key, options));
  GODWIT_CO_TRY(const ByteRange range, resolve_range(options, got.info.size));
  const Upload part{got.body.get(), range.size};
  co_return co_await target.put_part(context, upload, position, part);
}

}  // namespace godwit
