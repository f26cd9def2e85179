#pragma once

#include <array>
#include <string_view>

#include "support/strict_parts.h"

namespace godwit::test {

/// The rules of a profile in vendors.py that remain visible above the S3 driver. The driver hides
/// the others, such as missing tags and quoted ETags.
struct VendorProfile {
  std::string_view name;
  PartRules parts = {};
  bool has_conditions = true;
  std::size_t max_metadata = 2 * kKiB;
};

inline constexpr std::array kVendorProfiles{
    VendorProfile{.name = "aws"},
    VendorProfile{.name = "r2", .parts = {.needs_equal_parts = true}, .max_metadata = 8 * kKiB},
    VendorProfile{.name = "b2", .has_conditions = false},
    VendorProfile{.name = "gcs", .parts = {.refuses_copies = true}, .max_metadata = 8 * kKiB},
    VendorProfile{.name = "scaleway", .parts = {.max_number = 1000}},
    VendorProfile{.name = "seaweedfs", .parts = {.has_opaque_part_copies = true}}};

/// Applies a VendorProfile, which must outlive the store.
class VendorStore final : public ForwardingStore {
 public:
  VendorStore(std::unique_ptr<Store> inner, const VendorProfile& profile)
      : ForwardingStore(std::make_unique<StrictParts>(std::move(inner), profile.parts)),
        profile_(profile),
        can_(ForwardingStore::capabilities()) {
    if (!profile.has_conditions)
      can_.put_if_absent = can_.put_if_match = can_.remove_if_match = false;
  }

  const Capabilities& capabilities() const override { return can_; }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(check(key, options));
    co_return co_await inner().put(context, key, upload, options);
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(check(key, options));
    co_return co_await inner().copy(context, key, source, options);
  }
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    GODWIT_CO_CHECK(check(upload.key, options));
    co_return co_await inner().multipart()->complete(context, upload, parts, options);
  }

 private:
  [[nodiscard]] Result<void> check(const std::string& key, const PutOptions& options) const {
    std::size_t size = 0;
    for (const auto& [name, value] : options.metadata.user) size += name.size() + value.size();
    if (size <= profile_.max_metadata) return {};
    return fail(
        Error(Code::invalid_argument, "MetadataTooLarge").at(location_of(*this, "put", key)));
  }

  const VendorProfile& profile_;
  Capabilities can_;
};

}  // namespace godwit::test
