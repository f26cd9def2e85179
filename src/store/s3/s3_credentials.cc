#include "store/s3/s3_credentials.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/s3/s3_profile.h"
#include "world/condition.h"
#include "world/disk.h"
#include "world/signal.h"

namespace godwit::s3 {
namespace {

using namespace std::chrono_literals;

constexpr Duration kRefreshBefore = 5min;
static_assert(kFileCredentialsLifetime == kRefreshBefore + 1min);
/// Minimum interval between credential refreshes caused by rejected requests. Without a limit, many
/// requests denied for other reasons would each trigger a refresh.
constexpr Duration kRenewPause = 1s;
/// Delay after a failed refresh, or after receiving (nearly) expired credentials. Keeps a skewed
/// clock from causing a fetch on every call.
constexpr Duration kRefreshPause = 30s;

}  // namespace

/// A credentials fetch shared by concurrent callers.
struct CredentialsProvider::Fetch {
  explicit Fetch(World& world) : owner(world.executor()) {}

  std::optional<Result<http::Credentials>> result;
  std::size_t waiting = 0;
  ConditionVariable changed;
  CancelSource stop;
  TaskGroup owner;
};

CredentialsProvider::CredentialsProvider(World& world, http::Transport& transport,
                                         const Config& config, const StoreSpec& spec)
    : world_(world),
      transport_(transport),
      signing_(config.signing),
      profile_(config.profile),
      profile_from_(config.profile_from),
      roles_(transport, config) {
  const OptionReader options(spec, option_table());
  const auto secret = [&options](const char* name) {
    const std::string* value = options.secret(name);
    return value == nullptr ? std::string() : *value;
  };
  given_ = {secret("access_key"), secret("secret_key"), secret("session_token")};
  files_ = {secret("access_key_file"), secret("secret_key_file"), secret("session_token_file")};
}

CredentialsProvider::~CredentialsProvider() { GODWIT_ASSERT(!fetch_); }

bool CredentialsProvider::valid() const { return current_ && world_.wall_now() < expires_; }

const http::Credentials* CredentialsProvider::ready() const {
  return valid() && world_.wall_now() < refresh_at_ ? &*current_ : nullptr;
}

asio::awaitable<bool> CredentialsProvider::renew(const Context& context,
                                                 const http::Credentials& refused) {
  if (current_ && *current_ != refused) co_return true;
  const MonoTime now = world_.mono_now();
  if (!fetch_ && now < renew_at_) co_return false;
  renew_at_ = now + kRenewPause;
  const Result<http::Credentials> found = co_await fetch_shared(context);
  co_return found && *found != refused;
}

Task<http::Credentials> CredentialsProvider::get(const Context& context) {
  if (const http::Credentials* keys = ready()) co_return *keys;
  co_return co_await fetch_shared(context);
}

Task<http::Credentials> CredentialsProvider::fetch_shared(const Context& context) {
  GODWIT_CO_CHECK(context.check());
  const bool first = !fetch_;
  if (first) fetch_ = std::make_shared<Fetch>(world_);
  const std::shared_ptr<Fetch> fetch = fetch_;
  ++fetch->waiting;
  if (first) {
    // Let other calls keep using the old credentials during the fetch, while those are valid.
    refresh_at_ = world_.wall_now() + kRefreshPause;
    fetch->owner.spawn(run(*fetch));
  }
  const auto has_result = [&fetch] { return fetch->result.has_value(); };
  const Result<void> waited = co_await fetch->changed.wait_until(context, has_result);
  if (--fetch->waiting == 0) co_await leave(*fetch);
  if (!waited) co_return fail(Error(waited.error()).with_context("waiting for credentials"));
  if (!*fetch->result && valid()) co_return *current_;
  co_return *fetch->result;
}

/// Cancels the shared credentials fetch and waits for its end. Called by the last waiting caller.
asio::awaitable<void> CredentialsProvider::leave(Fetch& fetch) {
  if (fetch_.get() == &fetch) fetch_ = nullptr;  // later callers must start a new fetch
  fetch.stop.cancel();
  co_await fetch.owner.join();
}

/// Runs the fetch. The waiters keep `fetch` alive, and the last waiter joins this task.
asio::awaitable<void> CredentialsProvider::run(Fetch& fetch) {
  const Context context = Context(world_).with_cancel(fetch.stop.token());
  Result<ExpiringCredentials> found = co_await find(context);
  if (fetch_.get() == &fetch) fetch_ = nullptr;
  if (found) {
    take(*found);
    fetch.result = std::move(found->keys);
  } else {
    fetch.result = fail(std::move(found).error());
  }
  fetch.changed.notify_all();
}

void CredentialsProvider::take(const ExpiringCredentials& found) {
  const WallTime soon = world_.wall_now() + kRefreshPause;
  current_ = found.keys;
  expires_ = std::max(found.expires, soon);
  refresh_at_ = expires_ == WallTime::max() ? expires_ : std::max(expires_ - kRefreshBefore, soon);
}

Task<ExpiringCredentials> CredentialsProvider::find(const Context& context) {
  if (signing_ == Signing::anonymous) co_return ExpiringCredentials{};
  if (!given_.anonymous()) {
    auto read = [this] { return from_spec(); };
    co_return co_await run_blocking(world_, std::move(read));
  }
  FoundCredentials fetched;
  // A profile in the URL is specific to this store, so it overrides the environment.
  if (profile_from_ != ProfileFrom::option) {
    GODWIT_CO_TRY(fetched, co_await roles_.from_environment(context));
    if (fetched) co_return *std::move(fetched);
  }
  GODWIT_CO_TRY(fetched, co_await roles_.from_profile(context));
  if (fetched) co_return *std::move(fetched);
  GODWIT_CO_TRY(fetched, co_await keys_of_container(context, transport_));
  if (fetched) co_return *std::move(fetched);
  GODWIT_CO_TRY(fetched, co_await keys_of_instance(context, transport_));
  if (fetched) co_return *std::move(fetched);
  co_return fail(
      Error(Code::permission_denied,
            fmt::format("no credentials were found for profile '{}'", profile_))
          .with_hint("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write "
                     "~/.aws/credentials, or set keys in godwit.toml; library users can pass "
                     "access_key and secret_key"));
}

/// Returns the credentials from the store's configuration, rereading any secrets given as files.
ExpiringCredentials CredentialsProvider::from_spec() const {
  const auto read = [this](const std::string& file, const std::string& given) {
    if (file.empty()) return given;
    const auto text = read_file_if_there(world_.disk(), file, kLargestFile);
    const std::string secret(text && *text ? trim(**text) : "");
    return secret.empty() ? given : secret;
  };
  if (files_ == http::Credentials()) return {given_};
  return {{read(files_.access_key, given_.access_key), read(files_.secret_key, given_.secret_key),
           read(files_.session_token, given_.session_token)},
          world_.wall_now() + kFileCredentialsLifetime};
}

}  // namespace godwit::s3
