#include "replica/log/old_format.h"

#include <fmt/core.h>

#include <array>
#include <nlohmann/json.hpp>

#include "replica/log/log_objects.h"
#include "store/errors.h"
#include "store/objects.h"
#include "transfer/attributes.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

/// The folders of the old format that an adoption would lose, with descriptions.
constexpr std::array<std::pair<const char*, const char*>, 4> kProtectedFolders{
    {{".godwit/versions/", "older versions"},
     {".godwit/system/versioning/", "versioning or object lock"},
     {".godwit/system/locks/", "locked objects"},
     {".godwit/system/data-keys/", "encrypted objects"}}};

std::unexpected<Error> refusal(const Store& store, std::string_view feature) {
  return fail(
      Error(Code::unsupported, fmt::format("{} has the format of an earlier release, with {}",
                                           store.identity().url, feature))
          .with_hint("serve the store with that release, and copy its objects to a new group"));
}

/// An object with a customer's key leaves no record, so only the metadata shows the encryption.
Task<void> check_not_encrypted(const Context& context, Store& store) {
  constexpr std::size_t kConcurrentHeads = 16;
  ListOptions range;
  range.unreadable = [](const std::string&, std::string_view) {
  };  // The adoption reports such names.
  for (const auto listing = store.list(range);;) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return Result<void>();
    const auto check = [&](std::size_t i) -> Task<void> {
      if (page[i].key.starts_with(kOwnKeys)) co_return Result<void>();
      const auto object = co_await head_if_exists(context, store, page[i].key);
      if (!object && object.error().code() == Code::permission_denied) co_return Result<void>();
      GODWIT_CO_CHECK(object);
      if (*object && (*object)->metadata.user.contains(transfer::kEnvelopeMetadata))
        co_return refusal(store, "encrypted objects");
      co_return Result<void>();
    };
    GODWIT_CO_CHECK(co_await for_each_index(context.world(), page.size(), kConcurrentHeads, check));
  }
}

}  // namespace

Task<void> check_old_store(const Context& context, Store& store,
                           const replica::MarkerNames& wanted) {
  LogObjects objects(store, Fencing::claims);
  GODWIT_CO_TRY(const auto text,
                co_await objects.read(context, replica::kMarkerKey, replica::kMaxMarkerSize));
  GODWIT_CO_TRY(const replica::MarkerNames names, replica::parse_marker_names(store, text));
  if (nlohmann::json::parse(text, nullptr, false).contains("log")) {
    co_return fail(Error(Code::unsupported, "a later release of godwit has written the store")
                       .at(location_of(store, "get", replica::kMarkerKey)));
  }
  GODWIT_CO_CHECK(replica::check_marker_names(store, names, wanted));
  for (const auto& [folder, feature] : kProtectedFolders) {
    const auto listing = store.list({.prefix = folder, .page_size = 1});
    GODWIT_CO_TRY(const std::vector<ListEntry> first, co_await listing->next(context));
    if (!first.empty()) co_return refusal(store, feature);
  }
  co_return co_await check_not_encrypted(context, store);
}

void erase_own_metadata(Metadata& metadata) {
  for (const char* const name : {kBodyMetadata, kAttributesMetadata, "godwit-write",
                                 "godwit-version", "godwit-label", "godwit-parts"})
    metadata.user.erase(name);
}

}  // namespace godwit::log
