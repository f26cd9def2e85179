#pragma once

#include <memory>
#include <string>

#include "http/calls.h"
#include "peers/wire.h"
#include "replica/copy/recent_bodies.h"
#include "store/store.h"

namespace godwit::peers {

/// A read-only Store for the objects of a replica on another node.
class RemoteStore : public Store {
 public:
  /// See Peer::view_for.
  [[nodiscard]] virtual std::unique_ptr<Store> view_for(catalog::Dot write) const = 0;
};

/// Returns the store of the replica that `client` calls. Gets and heads fail fast
/// while `is_unresponsive` is true, because a copy holds its key's lock through all retries.
[[nodiscard]] std::unique_ptr<RemoteStore> make_remote_store(const http::RpcClient& client,
                                                             const bool& is_unresponsive);

/// Serves the call `gets`: reads the small objects that `arguments` names, concurrently.
/// Errors: corrupted or invalid_argument for a malformed request.
[[nodiscard]] Task<std::vector<SmallObject>> read_small_objects(const Context& context,
                                                                const replica::RecentBodies& bodies,
                                                                const std::string& arguments);

/// Returns the serialized object attributes in `response`, or an empty string if there are none.
[[nodiscard]] std::string object_head(const http::Response& response);
/// Responds to a get with the body of `object`, and with `head` in kInfoHeader. `part` is the
/// requested range. Errors: those of the body and of the connection.
[[nodiscard]] Task<void> send_object(http::Exchange& exchange, const std::string& head,
                                     GetResult& object, const GetOptions& part);

}  // namespace godwit::peers
