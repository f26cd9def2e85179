#include "transfer/excuse.h"

namespace godwit::transfer {

asio::awaitable<std::string> skip_reason(const Context& context, Store& source,
                                         const std::string& key, const Error& error) {
  if (error.code() == Code::not_found) {
    const Result<ObjectInfo> there = co_await source.head(context, key);
    const bool has_gone = !there && there.error().code() == Code::not_found;
    if (has_gone) co_return "the source was deleted during the run";
  }
  if (error.code() == Code::unsupported) {
    const GetOptions all;
    const Result<GetResult> got = co_await source.get(context, key, all);
    const bool refuses = !got && got.error().code() == Code::unsupported;
    if (refuses) co_return "left out: " + got.error().message() + ", " + got.error().hint();
  }
  co_return "";
}

}  // namespace godwit::transfer
