#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "store/layers/forwarding.h"

namespace godwit::test {

/// A store whose ETags ("tokens") depend on the disk, as those of files do. A move to another disk
/// changes every ETag and nothing else.
class MovedStore final : public ForwardingStore, public MountPoint {
 public:
  /// `disk` is the disk number, and must outlive the store.
  MovedStore(std::unique_ptr<Store> inner, const std::uint64_t& disk)
      : ForwardingStore(std::move(inner)), disk_(disk), can_(this->inner().capabilities()) {
    can_.etag_is_md5 = can_.put_returns_md5 = can_.server_side_copy = can_.multipart = false;
  }

  [[nodiscard]] const Capabilities& capabilities() const override { return can_; }
  [[nodiscard]] Multipart* multipart() override { return nullptr; }
  [[nodiscard]] MountPoint* mount_point() override { return this; }
  Task<std::string> name(const Context& /*context*/) override { co_return prefix(); }
  void bind(std::string /*name*/) override {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_TRY(ObjectInfo info, co_await inner().head(context, key));
    info.etag = to_token(info.etag);
    co_return info;
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    const GetOptions as_inside{.range = options.range, .if_match = to_etag(options.if_match)};
    GODWIT_CO_TRY(GetResult got, co_await inner().get(context, key, as_inside));
    got.info.etag = to_token(got.info.etag);
    co_return got;
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    PutOptions as_inside = options;
    as_inside.etag = to_etag(options.etag);
    GODWIT_CO_TRY(PutResult put, co_await inner().put(context, key, upload, as_inside));
    put.etag = to_token(put.etag);
    co_return put;
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    const RemoveOptions as_inside{.if_match = to_etag(options.if_match)};
    co_return co_await inner().remove(context, keys, as_inside);
  }
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<Rows>(*this, inner().list(options));
  }

  /// Returns an ETag of this store without the prefix that identifies the disk.
  [[nodiscard]] static std::string content_of(const std::string& token) {
    return token.substr(token.find('/') + 1);
  }

 private:
  class Rows final : public Listing {
   public:
    Rows(const MovedStore& store, std::unique_ptr<Listing> inner)
        : store_(store), inner_(std::move(inner)) {}
    Task<std::vector<ListEntry>> next(const Context& context) override {
      GODWIT_CO_TRY(std::vector<ListEntry> page, co_await inner_->next(context));
      for (ListEntry& each : page) each.etag = store_.to_token(each.etag);
      co_return page;
    }

   private:
    const MovedStore& store_;
    std::unique_ptr<Listing> inner_;
  };

  [[nodiscard]] std::string prefix() const { return "disk" + std::to_string(disk_) + "/"; }
  [[nodiscard]] std::string to_token(const std::string& etag) const { return prefix() + etag; }
  /// Converts this store's ETag to the inner store's. An ETag from another disk matches nothing.
  [[nodiscard]] std::string to_etag(const std::string& token) const {
    if (token.empty()) return token;
    return token.starts_with(prefix()) ? content_of(token) : "of another disk";
  }

  const std::uint64_t& disk_;
  Capabilities can_;
};

}  // namespace godwit::test
