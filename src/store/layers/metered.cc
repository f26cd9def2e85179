#include "store/layers/metered.h"

#include <utility>

#include "store/layers/forwarding.h"
#include "store/traffic.h"

namespace godwit {
namespace {

/// Reports to a call how the store reads its body.
class MeteredSource final : public Body {
 public:
  MeteredSource(Body* source, MeteredCall& call) : source_(source), call_(call) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    call_.await_source();
    Result<std::size_t> count = co_await source_->read(into);
    call_.resume(count.value_or(0));
    co_return count;
  }
  Result<void> rewind() override { return source_->rewind(); }

 private:
  Body* source_;
  MeteredCall& call_;
};

Bytes copied_size(const CopySource& source) {
  return source.range ? source.range->size : source.size_hint;
}

class MeteredStore final : public ForwardingStore {
 public:
  MeteredStore(std::unique_ptr<Store> inner, ProgressMeter& meter)
      : ForwardingStore(std::move(inner)), meter_(meter) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    return watch(key, inner().head(context, key));
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    return watch(key, inner().get(context, key, options));
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    const auto send = [this, &key, &options](const Context& metered, Upload data) {
      return inner().put(metered, key, data, options);
    };
    if (is_health_check_key(key)) return send(context, upload);
    return watch_upload<PutResult>(context, upload, send);
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    const auto call =
        std::make_shared<MeteredCall>(meter_, MeteredCall::Load{.copied = copied_size(source)});
    const Context metered = context.with_metered_call(call);
    Result<PutResult> copied = co_await inner().copy(metered, key, source, options);
    if (copied || copied.error().code() == Code::not_found) call->succeed();
    co_return copied;
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    const std::string_view first = keys.empty() ? std::string_view() : keys.front();
    return watch(first, inner().remove(context, keys, options));
  }

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override {
    return watch(key, ForwardingStore::create(context, key, options));
  }
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override {
    const auto send = [this, &upload, position](const Context& metered, Upload data) {
      return ForwardingStore::put_part(metered, upload, position, data);
    };
    return watch_upload<PartInfo>(context, part, send);
  }
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    return watch(upload.key, ForwardingStore::copy_part(context, upload, position, source),
                 copied_size(source));
  }
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    Bytes size = 0;
    for (const PartInfo& part : parts) size += part.size;
    return watch(upload.key, ForwardingStore::complete(context, upload, parts, options), size);
  }

 private:
  /// Runs a call without a body, for which the store may have to copy `copied` bytes.
  template <class T>
  Task<T> watch(std::string_view key, Task<T> task, Bytes copied = 0) {
    if (is_health_check_key(key)) co_return co_await std::move(task);
    MeteredCall call(meter_, {.copied = copied});
    Result<T> result = co_await std::move(task);
    if (result || result.error().code() == Code::not_found) call.succeed();
    co_return result;
  }

  template <class T, class Send>
  Task<T> watch_upload(const Context& context, Upload upload, Send send) {
    const auto call = std::make_shared<MeteredCall>(meter_, MeteredCall::Load{.sent = upload.size});
    const Context metered = context.with_metered_call(call);
    MeteredSource source(upload.body, *call);
    if (upload.body != nullptr) upload.body = &source;
    Result<T> result = co_await send(metered, upload);
    if (result) call->succeed();
    co_return result;
  }

  ProgressMeter& meter_;
};

}  // namespace

std::unique_ptr<Store> with_meter(std::unique_ptr<Store> inner, ProgressMeter& meter) {
  return std::make_unique<MeteredStore>(std::move(inner), meter);
}

}  // namespace godwit
