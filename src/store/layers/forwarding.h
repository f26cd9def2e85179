#pragma once

#include <memory>

#include "store/store.h"

namespace godwit {

/// Forwards every call to an owned inner store. Subclasses override the calls that they change.
class ForwardingStore : public Store, public Multipart {
 public:
  explicit ForwardingStore(std::unique_ptr<Store> inner) : inner_(std::move(inner)) {}

  [[nodiscard]] const StoreIdentity& identity() const override { return inner_->identity(); }
  [[nodiscard]] const Capabilities& capabilities() const override { return inner_->capabilities(); }
  [[nodiscard]] Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    return inner_->head(context, key);
  }
  [[nodiscard]] Task<GetResult> get(const Context& context, const std::string& key,
                                    const GetOptions& options) override {
    return inner_->get(context, key, options);
  }
  [[nodiscard]] Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                                    const PutOptions& options) override {
    return inner_->put(context, key, upload, options);
  }
  [[nodiscard]] Task<PutResult> copy(const Context& context, const std::string& key,
                                     const CopySource& source, const PutOptions& options) override {
    return inner_->copy(context, key, source, options);
  }
  [[nodiscard]] Task<std::vector<Result<void>>> remove(const Context& context,
                                                       std::span<const std::string> keys,
                                                       const RemoveOptions& options) override {
    return inner_->remove(context, keys, options);
  }
  using Store::remove;
  [[nodiscard]] std::unique_ptr<Listing> list(const ListOptions& options) override {
    return inner_->list(options);
  }
  [[nodiscard]] Multipart* multipart() override {
    return inner_->multipart() == nullptr ? nullptr : this;
  }
  [[nodiscard]] MountPoint* mount_point() override { return inner_->mount_point(); }
  [[nodiscard]] Task<void> flush(const Context& context) override { return inner_->flush(context); }
  [[nodiscard]] Task<void> collect_garbage(const Context& context) override {
    return inner_->collect_garbage(context);
  }
  [[nodiscard]] Task<void> close() override { return inner_->close(); }
  [[nodiscard]] Store& driver() override { return inner_->driver(); }

  [[nodiscard]] Task<UploadId> create(const Context& context, const std::string& key,
                                      const PutOptions& options) override {
    return inner_->multipart()->create(context, key, options);
  }
  [[nodiscard]] Task<PartInfo> put_part(const Context& context, const UploadId& upload,
                                        PartPosition position, Upload part) override {
    return inner_->multipart()->put_part(context, upload, position, part);
  }
  [[nodiscard]] Task<PartInfo> copy_part(const Context& context, const UploadId& upload,
                                         PartPosition position, const CopySource& source) override {
    return inner_->multipart()->copy_part(context, upload, position, source);
  }
  [[nodiscard]] Task<std::vector<PartInfo>> parts(const Context& context,
                                                  const UploadId& upload) override {
    return inner_->multipart()->parts(context, upload);
  }
  [[nodiscard]] Task<PutResult> complete(const Context& context, const UploadId& upload,
                                         std::span<const PartInfo> parts,
                                         const PutOptions& options) override {
    return inner_->multipart()->complete(context, upload, parts, options);
  }
  [[nodiscard]] Task<void> abort(const Context& context, const UploadId& upload) override {
    return inner_->multipart()->abort(context, upload);
  }
  [[nodiscard]] Task<std::vector<UploadId>> list(const Context& context,
                                                 const std::string& prefix) override {
    return inner_->multipart()->list(context, prefix);
  }

 protected:
  [[nodiscard]] Store& inner() { return *inner_; }

 private:
  std::unique_ptr<Store> inner_;
};

}  // namespace godwit
