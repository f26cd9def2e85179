#include "daemon/resources/shared_port.h"

#include <algorithm>

#include "node/session.h"

namespace godwit::daemon {

Result<void> SharedPort::open(World& world, const std::vector<GroupConfig>& groups, LogSink& log) {
  const auto listens = [](const GroupConfig& group) { return !group.nodes.listen.empty(); };
  if (std::ranges::count_if(groups, listens) < 2) return {};
  GODWIT_TRY(auto options,
             peers::port_options_of(std::ranges::find_if(groups, listens)->nodes, log));
  GODWIT_TRY(server_,
             http::listen(world, std::move(options), std::bind_front(&SharedPort::serve, this)));
  for (const GroupConfig& group : groups)
    inlets_.try_emplace(group.name, world, server_->endpoint());
  return {};
}

http::ServerFactory SharedPort::factory_of(const std::string& group,
                                           http::ServerFactory otherwise) {
  return server_ ? inlets_.at(group).factory() : std::move(otherwise);
}

Result<void> SharedPort::renew(const NodeLink& link) {
  if (!server_ || link.certificate_file.empty()) return {};
  return server_->renew_certificate(
      {.certificate_file = link.certificate_file, .key_file = link.key_file});
}

asio::awaitable<void> SharedPort::close() {
  if (server_) co_await server_->stop(std::chrono::seconds(1));
}

asio::awaitable<void> SharedPort::serve(http::Exchange& exchange) {
  const std::string& target = exchange.head().target;
  const auto group = inlets_.find(target.substr(1, target.find('/', 1) - 1));
  if (group != inlets_.end()) std::ignore = co_await group->second.serve(exchange);
  if (!exchange.has_responded())
    co_await http::refuse_call(exchange, group == inlets_.end() ? 404 : 503);
}

}  // namespace godwit::daemon
