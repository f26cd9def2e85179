#include "gateway/calls/notifier.h"

#include <fmt/format.h>

#include <algorithm>

#include "http/client.h"
#include "http/webhook.h"
#include "objects/encryption.h"

namespace godwit::gateway {

void Notifier::start() {
  const Config& config = registry_.config();
  if (!transport_ && !config.webhooks.empty())
    transport_ = http::make_client(registry_.world(), {.idle_timeout = http::kWebhookIdleTimeout,
                                                       .tls = {.ca_file = config.ca_file}});
  for (const auto& [name, served] : registry_.groups()) {
    if (group::Outbox* const outbox = served.replicas->outbox())
      tasks_.spawn(outbox->run(served.context, std::bind_front(&Notifier::send, this, name)));
  }
}

asio::awaitable<void> Notifier::join() {
  co_await tasks_.join();
  // An error only concerns idle connections, which the process is about to drop.
  if (transport_) std::ignore = co_await transport_->close();
}

void Notifier::count(RequestMetrics& metrics) const {
  for (const auto& [name, webhook] : registry_.config().webhooks) metrics.events.try_emplace(name);
  for (const auto& [name, served] : registry_.groups()) {
    const group::Outbox* const outbox = served.replicas->outbox();
    if (outbox == nullptr) continue;
    for (const auto& [webhook, backlog] : outbox->backlogs()) {
      metrics.events[webhook].waiting += backlog.waiting;
      metrics.events[webhook].dropped += backlog.dropped;
    }
  }
}

Task<void> Notifier::send(const std::string& group_name, const Context& context,
                          const group::Notice& notice) {
  const Config& config = registry_.config();
  const auto webhook = config.webhooks.find(notice.destination);
  if (webhook == config.webhooks.end()) {
    GODWIT_CO_CHECK(co_await registry_.buckets().refresh());
    co_return check_unused(group_name, notice.destination);
  }
  group::Notice plain = notice;
  if (is_encrypted(plain.version)) {
    const Bucket keys{.context = context,
                      .data_keys = registry_.groups().at(group_name).data_keys.get()};
    GODWIT_CO_CHECK(co_await reveal(keys, plain.version));
  }
  GODWIT_CO_TRY(const std::string message, event_message(plain, config.region_of(group_name)));
  if (message.empty()) co_return Result<void>();
  GODWIT_CO_TRY(const http::Url url, http::parse_url(webhook->second.url));
  co_return co_await http::post_to_webhook(context, *transport_, url, webhook->second.token,
                                           message);
}

/// Allows discarding the events of a webhook that is not configured, once no rule names it either.
Result<void> Notifier::check_unused(const std::string& group_name,
                                    const std::string& webhook) const {
  for (const auto& [bucket, xml] :
       registry_.buckets().documents_in(group_name, kNotificationSetting)) {
    const Notifications parsed = Notifications::parse(xml, bucket).value_or(Notifications());
    if (std::ranges::count(parsed.rules, webhook, &NotificationRule::webhook) == 0) continue;
    return fail(Code::not_found, fmt::format("the bucket '{}' needs [s3.webhooks.{}] in the config",
                                             bucket, webhook));
  }
  return {};
}

EventOrigin event_origin_of(const Call& call) {
  EventOrigin origin{
      .principal = call.signer.id, .address = call.exchange.head().peer, .request_id = call.id};
  if (call.record.operation == "PostObject") origin.method = "Post";
  if (call.request.headers.find("x-amz-copy-source")) origin.method = "Copy";
  if (call.request.query.contains("uploadId")) origin.method = "CompleteMultipartUpload";
  return origin;
}

Reply put_notifications(const Call& call) {
  const std::string& name = call.request.bucket;
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  GODWIT_CO_TRY(const Document body, co_await read_document(call));
  GODWIT_CO_TRY(const Notifications wanted, Notifications::parse(body.text, name));
  for (const NotificationRule& rule : wanted.rules) {
    if (!bucket.has_primary)
      co_return refuse(kNotImplemented, "notifications need a group with a primary");
    if (call.config.webhooks.contains(rule.webhook)) continue;
    co_return refuse(kInvalidArgument,
                     fmt::format("the server's config has no [s3.webhooks.{}]", rule.webhook));
  }
  std::optional<std::string_view> document;
  if (!wanted.rules.empty()) document = body.text;
  GODWIT_CO_CHECK(co_await call.buckets.set(name, call.id, kNotificationSetting, document));
  co_return call.response();
}

Reply get_notifications(const Call& call) {
  S3Result<http::ServerResponse> reply = co_await serve_setting(call, kNotificationSetting);
  if (reply || reply.error().code != kNotificationSetting.missing) co_return reply;
  co_return call.xml_response(XmlWriter("NotificationConfiguration").finish());
}

}  // namespace godwit::gateway
