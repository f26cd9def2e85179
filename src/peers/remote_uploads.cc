#include "peers/remote_uploads.h"

#include <fmt/format.h>

#include <utility>

#include "peers/wire.h"

namespace godwit::peers {
namespace {

class RemoteUploads final : public Multipart {
 public:
  RemoteUploads(const http::RpcClient& client, std::string store)
      : client_(client), store_(std::move(store)) {}

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override {
    return send<UploadId>(context, "create", pack(UploadCall{store_, {key}, options.metadata}));
  }
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override {
    const UploadCall call{.store = store_, .upload = upload, .part = position.number};
    return send<PartInfo>(context, "put_part", pack(call), part);
  }
  Task<std::vector<PartInfo>> parts(const Context& context, const UploadId& upload) override {
    return send<std::vector<PartInfo>>(context, "parts", pack(UploadCall{store_, upload}));
  }
  Task<void> abort(const Context& context, const UploadId& upload) override {
    return send<void>(context, "abort", pack(UploadCall{store_, upload}));
  }
  Task<std::vector<UploadId>> list(const Context& context, const std::string& prefix) override {
    return send<std::vector<UploadId>>(context, "list", pack(UploadCall{store_, {prefix}}));
  }

  Task<PartInfo> copy_part(const Context& /*context*/, const UploadId& /*upload*/,
                           PartPosition /*position*/, const CopySource& /*source*/) override {
    co_return fail(Code::unsupported, "parts cannot be copied through another node");
  }
  Task<PutResult> complete(const Context& /*context*/, const UploadId& /*upload*/,
                           std::span<const PartInfo> /*parts*/,
                           const PutOptions& /*options*/) override {
    co_return fail(Code::unsupported, "an upload must be completed through a write to the group");
  }

 private:
  template <class T>
  Task<T> send(const Context& context, std::string name, std::string arguments, Upload part = {}) {
    const std::string call = "uploads/" + name;
    ViewBody empty({});
    Body& body = part.body == nullptr ? empty : *part.body;
    GODWIT_CO_TRY(const std::string response,
                  co_await client_.send(context, call, arguments, body, part.size));
    co_return decode<T>(response);
  }

  const http::RpcClient& client_;
  std::string store_;
};

}  // namespace

std::unique_ptr<Multipart> make_remote_uploads(const http::RpcClient& client, std::string store) {
  return std::make_unique<RemoteUploads>(client, std::move(store));
}

Task<std::string> serve_upload_call(const Context& context, group::GroupInterface& group,
                                    std::string name, std::string arguments, Upload part) {
  GODWIT_CO_TRY(const UploadCall call, decode<UploadCall>(arguments));
  GODWIT_CO_TRY(const group::UploadStore store, co_await group.uploads(context, call.store));
  Multipart& uploads = *store.multipart;
  if (name == "create") {
    const PutOptions options{.metadata = call.metadata, .s3_etag = true};
    co_return packed(co_await uploads.create(context, call.upload.key, options));
  }
  if (name == "put_part") {
    const PartPosition position{call.part, PartPosition::kAnyOffset};
    co_return packed(co_await uploads.put_part(context, call.upload, position, part));
  }
  if (name == "parts") co_return packed(co_await uploads.parts(context, call.upload));
  if (name == "abort") co_return packed(co_await uploads.abort(context, call.upload));
  if (name == "list") co_return packed(co_await uploads.list(context, call.upload.key));
  co_return fail(Code::unsupported, fmt::format("unknown peer call 'uploads/{}'", name));
}

}  // namespace godwit::peers
