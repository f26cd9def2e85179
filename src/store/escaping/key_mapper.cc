#include "store/escaping/key_mapper.h"

#include "store/escaping/escaped_name.h"
#include "store/objects.h"

namespace godwit::escaping {

KeyFit KeyMapper::fit(std::string_view key) const {
  const KeyFit fit = rule_(key);
  return fit == KeyFit::always || !check_key(key) ? KeyFit::always : fit;
}

Task<std::string> KeyMapper::name_of(const Context& context, const std::string& key) {
  const KeyFit fits = fit(key);
  if (fits == KeyFit::always) co_return key;
  if (fits == KeyFit::never) co_return escaped_name(key);
  if (fits == KeyFit::if_present) {
    Result<std::string> first = co_await first_name(context, key);
    if (!first) co_return fail(std::move(first).error().with(Outcome::not_applied));
    co_return *first == key ? key : escaped_name(key);
  }
  GODWIT_CO_TRY(const OddPaths paths, co_await detect(context));
  const bool keeps_name =
      fits == KeyFit::if_verbatim ? paths == OddPaths::kept : paths != OddPaths::normalized;
  if (!keeps_name) co_return escaped_name(key);
  if (paths != OddPaths::rejected || !key.ends_with('/') || !tests_.has_lock) co_return key;
  if (!has_lock_) {
    GODWIT_CO_TRY(has_lock_, co_await tests_.has_lock(context));
  }
  co_return *has_lock_ ? escaped_name(key) : key;
}

Task<bool> KeyMapper::is_folder_escaped(const Context& context, const std::string& prefix) {
  const std::string folder = prefix.substr(0, prefix.rfind('/') + 1);
  if (folder.empty()) co_return false;
  if (fit(folder) == KeyFit::if_present) co_return true;
  const std::vector<std::string> samples = {folder + "a", folder};
  for (const std::string& key : samples) {
    GODWIT_CO_TRY(const std::string name, co_await name_of(context, key));
    if (name == key && check_key(key)) co_return false;
  }
  co_return true;
}

Task<bool> KeyMapper::has_unsafe_names(const Context& context, const std::string& prefix) {
  const std::string folder = prefix.substr(0, prefix.rfind('/') + 1);
  if (folder.empty() || fit(folder) != KeyFit::if_present) co_return false;
  GODWIT_CO_TRY(const std::string first, co_await first_name(context, prefix));
  co_return !first.empty();
}

Task<std::string> KeyMapper::first_name(const Context& context, const std::string& prefix) {
  GODWIT_CO_TRY(const OddPaths paths, co_await detect(context));
  if (paths != OddPaths::kept || !tests_.first_name) co_return std::string();
  co_return co_await tests_.first_name(context, prefix);
}

/// Requests the group's marker with a doubled slash. A service that treats keys as paths rejects
/// the request or finds the marker. The test writes nothing, so it also works on a full store.
Task<KeyMapper::OddPaths> KeyMapper::detect(const Context& context) {
  if (odd_paths_) co_return *odd_paths_;
  const std::string marker_key = ".godwit/group";
  const std::string alias_key = ".godwit//group";
  // This request proves that the service does not reject all requests.
  GODWIT_CO_TRY(const auto marker, co_await head_if_exists(context, backend_, marker_key));
  const auto alias = co_await head_if_exists(context, backend_, alias_key);
  if (!alias && alias.error().code() != Code::invalid_argument) {
    co_return std::unexpected(alias.error());
  }
  if (!alias) {
    odd_paths_ = OddPaths::rejected;
  } else if (alias->has_value()) {
    odd_paths_ = OddPaths::normalized;
  } else if (marker) {
    odd_paths_ = OddPaths::kept;
  }
  co_return odd_paths_.value_or(OddPaths::kept);
}

}  // namespace godwit::escaping
