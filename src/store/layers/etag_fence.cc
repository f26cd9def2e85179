#include "store/layers/etag_fence.h"

#include <utility>

#include "store/errors.h"
#include "store/layers/forwarding.h"
#include "store/objects.h"
#include "store/shard.h"

namespace godwit {
namespace {

/// Returns false for internal objects, and for folders, which have no content to lose.
bool needs_fence(std::string_view key) { return internal_name(key).empty() && !key.ends_with('/'); }

/// Hides a failed condition from a caller that has not set that condition.
template <class T>
Result<T> as_unconditional(Result<T> result) {
  if (result || !is_unmet_condition(result.error())) return result;
  return fail(Error(Code::unavailable, "another process has changed the object during the write")
                  .with(result.error().outcome()));
}

class EtagFence final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    // MinIO locks a key while it receives a conditional put, so a slow client would block readers.
    const bool is_streamed = upload.size > 64 * kKiB && !upload.body->rewind();
    if (is_streamed) return inner().put(context, key, upload, options);
    return write(context, key, options, [&, upload](const PutOptions& fenced) {
      return inner().put(context, key, upload, fenced);
    });
  }
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    return write(context, upload.key, options, [&, parts](const PutOptions& fenced) {
      return inner().multipart()->complete(context, upload, parts, fenced);
    });
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    if (!capabilities().remove_if_match || !options.if_match.empty() || keys.size() != 1 ||
        !needs_fence(keys.front())) {
      co_return co_await inner().remove(context, keys, options);
    }
    GODWIT_CO_TRY(const auto etag, co_await etag_of(context, keys.front()));
    if (!etag) co_return std::vector<Result<void>>(1);
    const RemoveOptions fenced{.if_match = *etag};
    GODWIT_CO_TRY(auto results, as_unconditional(co_await inner().remove(context, keys, fenced)));
    results.front() = as_unconditional(std::move(results.front()));
    co_return results;
  }

 private:
  using Send = std::function<Task<PutResult>(const PutOptions&)>;

  Task<PutResult> write(const Context& context, const std::string& key, PutOptions options,
                        Send send) {
    if (options.condition != Condition::none || !capabilities().put_if_match || !needs_fence(key))
      co_return co_await send(options);
    GODWIT_CO_TRY(const auto etag, co_await etag_of(context, key));
    options.condition = etag ? Condition::matches : Condition::absent;
    options.etag = etag.value_or("");
    co_return as_unconditional(co_await send(options));
  }

  Task<std::optional<std::string>> etag_of(const Context& context, const std::string& key) {
    auto found = co_await head_if_exists(context, inner(), key);
    if (!found) co_return fail(std::move(found).error().with(Outcome::not_applied));
    co_return found->transform([](const ObjectInfo& info) { return info.etag; });
  }
};

}  // namespace

std::unique_ptr<Store> with_etag_fence(std::unique_ptr<Store> store) {
  return std::make_unique<EtagFence>(std::move(store));
}

}  // namespace godwit
