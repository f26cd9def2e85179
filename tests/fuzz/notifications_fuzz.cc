#include <cstdint>

#include "base/described.h"
#include "objects/notifications.h"
#include "support/must.h"

/// Parses the input as notification rules and as a stored subscription. Checks that accepted rules
/// can be stored, and yield a message for any key.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  using namespace godwit::objects;
  const std::string text(reinterpret_cast<const char*>(data), size);
  std::ignore = event_message({.subscription = text}, "region");
  const auto stored = normalize_notifications(text, "data");
  if (!stored) return 0;
  const Notifications parsed = Notifications::parse(*stored, "data").value();
  for (const NotificationRule& rule : parsed.rules) {
    group::Subscriptions all;
    must(unpack(parsed.subscriptions(rule.prefix + text + rule.suffix, {}), all));
    must(event_message({.subscription = all.at(rule.webhook)}, "region").has_value());
  }
  return 0;
}
