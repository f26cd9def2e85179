#include "node/stores/vault.h"

#include "replica/format/marker.h"
#include "store/objects.h"
#include "transfer/verify.h"

namespace godwit::node {
namespace {

/// The key of an object that holds the vault's URL while a copy is incomplete.
const std::string kRestoringKey = ".godwit/restoring";

/// Keeps the error of the first object that was not copied.
struct FirstCopyError final : transfer::Observer {
  void on_start(const transfer::Progress&) override {}
  void on_event(const transfer::Event& event) override {
    const bool is_final = event.error != nullptr && event.kind != transfer::EventKind::retried;
    if (is_final && result) result = std::unexpected(*event.error);
  }
  Result<void> result;
};

Task<std::string> read_small_object(const Context& context, Store& store, const std::string& key) {
  const GetOptions whole;
  GODWIT_CO_TRY(const GetResult got, co_await store.get(context, key, whole));
  co_return co_await read_all(*got.body, replica::kMaxMarkerSize);
}

/// Checks that `store` is empty, or holds an incomplete copy of the vault at `url`.
Task<void> check_new_store(const Context& context, Store& store, const std::string& url) {
  const Result<std::string> begun = co_await read_small_object(context, store, kRestoringKey);
  if (begun == url) co_return Result<void>();
  for (const std::string_view prefix : {std::string_view(), kOwnKeys}) {
    const auto listing = store.list({.prefix = std::string(prefix), .page_size = 1});
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) continue;
    co_return fail(
        Error(Code::precondition_failed, store.identity().url + " is not empty")
            .with_hint("restore into new stores: an attacker may have written this one"));
  }
  co_return Result<void>();
}

Task<void> copy_selected(const Context& context, Store& vault, Store& target,
                         const transfer::RepairOptions& options) {
  FirstCopyError observer;
  GODWIT_CO_TRY(const transfer::RepairSummary summary,
                co_await transfer::repair(context, vault, target, options, observer));
  if (summary.found.listing_error) co_return std::unexpected(*summary.found.listing_error);
  if (summary.found.interrupted) co_return std::unexpected(*summary.found.interrupted);
  co_return observer.result;
}

}  // namespace

Task<void> copy_vault(const Context& context, Store& vault,
                      std::span<std::unique_ptr<Store>> new_stores) {
  const std::string& url = vault.identity().url;
  for (const auto& store : new_stores) {
    GODWIT_CO_CHECK(co_await check_new_store(context, *store, url));
  }
  Store& target = *new_stores.front();
  MemoryBody note(url);
  const PutOptions plain;
  GODWIT_CO_CHECK(co_await target.put(context, kRestoringKey, {&note, url.size()}, plain));

  GODWIT_CO_TRY(const auto marker, transfer::Glob::parse("/" + replica::kMarkerKey));
  transfer::RepairOptions options;
  GODWIT_CO_CHECK(co_await copy_selected(context, vault, target, options));
  options.verify.prefix = kOwnKeys;
  options.verify.filter.rules = {{transfer::FilterAction::exclude, marker}};
  GODWIT_CO_CHECK(co_await copy_selected(context, vault, target, options));
  options.verify.prefix = replica::kMarkerKey;
  options.verify.filter.rules.clear();
  GODWIT_CO_CHECK(co_await copy_selected(context, vault, target, options));
  co_return co_await remove_one(context, target, kRestoringKey);
}

}  // namespace godwit::node
