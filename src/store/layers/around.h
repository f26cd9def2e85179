#pragma once

#include <cstddef>
#include <string_view>

#include "store/layers/forwarding.h"

namespace godwit {

/// The operations of the `Store` and `Multipart` interfaces.
enum class Operation : std::uint8_t {
  head,
  get,
  put,
  copy,
  remove,
  list,
  flush,
  create_upload,
  put_part,
  copy_part,
  list_parts,
  complete_upload,
  abort_upload,
  list_uploads,
};
inline constexpr std::size_t kOperations = 14;
/// Returns the name used in metrics and `--json`, for example "put_part".
[[nodiscard]] std::string_view to_string(Operation operation);

/// Describes a store operation to the hooks of a wrapper (see `Around`).
struct StoreCall {
  Operation operation{};
  std::string_view key = {};  ///< the first key for a remove; empty for listings
  Bytes sent = 0;             ///< size of the request body
};

/// Base class for store wrappers that run hooks around every operation and every listing page.
class Around : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;

  Task<ObjectInfo> head(const Context& context, const std::string& key) override;
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override;
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override;
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override;
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override;
  std::unique_ptr<Listing> list(const ListOptions& options) override;
  Task<void> flush(const Context& context) override;

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override;
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override;
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override;
  Task<std::vector<PartInfo>> parts(const Context& context, const UploadId& upload) override;
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override;
  Task<void> abort(const Context& context, const UploadId& upload) override;
  Task<std::vector<UploadId>> list(const Context& context, const std::string& prefix) override;

 protected:
  /// Runs before each call and returns the call's context. May delay or reject the call.
  [[nodiscard]] virtual Task<Context> before(const Context& context, StoreCall call);
  /// The result of a call. A get counts as finished when its body starts.
  struct Ended {
    const Error* error = nullptr;  ///< null on success
    Duration elapsed{};
    MonoTime sent{};  ///< when `before` let the call proceed
  };
  virtual void after(const Context& context, const StoreCall& call, const Ended& ended);

 private:
  class PageByPage;
  template <class T, class F>
  Task<T> around(const Context& context, StoreCall call, F run);
};

}  // namespace godwit
