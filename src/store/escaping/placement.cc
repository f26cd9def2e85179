#include "store/escaping/placement.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "store/escaping/escaped_name.h"
#include "store/objects.h"
#include "world/for_each.h"

namespace godwit::escaping {
namespace {

constexpr std::size_t kMaxConcurrentHeads = 8;
/// SeaweedFS removes one level of folders in up to three minutes.
constexpr Duration kFolderRemovalTime = std::chrono::hours(1);
constexpr std::size_t kMaxEmptiedFolders = 100'000;

/// Returns "a" and "a/b" for "a/b/c".
std::vector<std::string> parents_of(const std::string& key) {
  std::vector<std::string> parents;
  for (std::size_t slash = key.find('/'); slash != key.npos; slash = key.find('/', slash + 1))
    parents.push_back(key.substr(0, slash));
  return parents;
}

Task<void> write_test_object(const Context& context, Store& store, const std::string& key) {
  MemoryBody body("x");
  const Upload upload{&body, 1};
  const PutOptions plain;
  GODWIT_CO_CHECK(co_await store.put(context, key, upload, plain));
  co_return Result<void>();
}

}  // namespace

void EmptiedFolders::add(const std::string& folder, MonoTime now) {
  if (now >= since_ + kFolderRemovalTime || recent_.size() == kMaxEmptiedFolders) {
    older_ = std::exchange(recent_, {});
    since_ = now;
  }
  recent_.insert(std::hash<std::string>()(folder));
}

bool EmptiedFolders::contains(const std::string& folder, MonoTime now) const {
  const std::size_t hash = std::hash<std::string>()(folder);
  return now < since_ + 2 * kFolderRemovalTime && (recent_.contains(hash) || older_.contains(hash));
}

bool Placement::has_two_names(std::string_view key) const {
  const bool is_limited =
      key.size() > limits_.safe_length || (paths_collide() && !key.ends_with('/'));
  return is_limited && !is_escaped_name(key) && check_key(key);
}

Task<std::string> Placement::find(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(std::string name, co_await mapper_.name_of(context, key));
  if (name != key || !has_two_names(key)) co_return name;
  GODWIT_CO_TRY(const bool has_own_name, co_await is_taken(context, key));
  co_return has_own_name ? key : escaped_name(key);
}

Task<Placement::Place> Placement::place(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(std::string name, co_await mapper_.name_of(context, key));
  if (name != key || !has_two_names(key)) co_return Place{std::move(name)};

  // Claim the name before looking: a colliding write then sees either the claim or the object.
  bool is_blocked = paths_collide() && collides_with_claim(key);
  const auto release = [this, claim = claims_.insert(key)](void*) { claims_.erase(claim); };
  Place own{key, std::shared_ptr<void>(nullptr, release)};

  std::vector<std::string> names;
  if (paths_collide()) {
    names = parents_of(key);
    names.push_back(key + '/');
    std::erase_if(names, [this](const std::string& each) {
      return !check_key(each) || mapper_.fit(each) == KeyFit::never;
    });
  }
  names.push_back(escaped_name(key));
  names.push_back(key);
  bool has_own_name = false;
  const auto look = [&](std::size_t i) -> Task<void> {
    GODWIT_CO_TRY(const bool exists, co_await is_taken(context, names[i]));
    (names[i] == key ? has_own_name : is_blocked) |= exists;
    co_return Result<void>();
  };
  auto looked = co_await for_each_index(context.world(), names.size(), kMaxConcurrentHeads, look);
  if (!looked) co_return fail(std::move(looked).error().with(Outcome::not_applied));
  if (has_own_name) co_return own;
  is_blocked |= emptied_.contains(key, context.world().mono_now());

  if (!is_blocked && key.size() > limits_.safe_length) {
    Result<bool> accepts = co_await accepts_long_names(context);
    if (!accepts) co_return fail(std::move(accepts).error().with(Outcome::not_applied));
    is_blocked = !*accepts;
  }
  if (is_blocked) co_return Place{escaped_name(key)};
  co_return own;
}

void Placement::will_remove(const Context& context, const std::string& name) {
  if (!paths_collide()) return;
  for (const std::string& folder : parents_of(name))
    emptied_.add(folder, context.world().mono_now());
}

bool Placement::collides_with_claim(const std::string& key) const {
  const std::string folder = key + '/';
  const auto child = claims_.lower_bound(folder);
  const auto is_claimed = [this](const std::string& parent) { return claims_.contains(parent); };
  return (child != claims_.end() && child->starts_with(folder)) ||
         std::ranges::any_of(parents_of(key), is_claimed);
}

Task<bool> Placement::is_taken(const Context& context, const std::string& name) {
  const auto object = co_await head_if_exists(context, backend_, name);
  if (object) co_return object->has_value();
  // An object that is damaged, or that has a customer's encryption key, still has its name.
  const Error& error = object.error();
  const bool is_unreadable =
      error.code() == Code::corrupted || error.code() == Code::invalid_argument;
  if (is_unreadable && error.retry() == Retry::never) co_return true;
  co_return std::unexpected(error);
}

/// Garage refuses a long name with the same 503 as in an outage, so a short name is the control. A
/// wrong "no" only escapes some keys needlessly.
Task<bool> Placement::accepts_long_names(const Context& context) {
  if (accepts_long_names_) co_return *accepts_long_names_;
  const std::string short_key = new_probe_key(context.world());
  std::string long_key = short_key + "-long";
  while (long_key.size() <= limits_.safe_length) long_key += '/' + std::string(50, 'x');
  const bool accepts = (co_await write_test_object(context, backend_, long_key)).has_value();
  if (!accepts) GODWIT_CO_CHECK(co_await write_test_object(context, backend_, short_key));
  accepts_long_names_ = accepts;
  GODWIT_CO_CHECK(co_await remove_one(context, backend_, accepts ? long_key : short_key));
  co_return accepts;
}

}  // namespace godwit::escaping
