#include "cli/common/printer.h"

#include <fmt/format.h>

namespace godwit::cli {

ServiceJson json_of_error(const Error& error) {
  return {{"code", to_string(error.code())},     {"outcome", to_string(error.outcome())},
          {"store", error.where().store},        {"operation", error.where().operation},
          {"message", error.message()},          {"hint", error.hint()},
          {"reason", to_string(error.reason())}, {"retry", error.retry() == Retry::later}};
}

void Printer::line(const std::string& text) {
  before_line();
  out_ << text << '\n';
}

void Printer::print_error_line(const std::string& text) {
  before_line();
  err_ << text << '\n' << std::flush;
}

void Printer::error(const Error& error) {
  if (format_ == Format::json) {
    ServiceJson json = {{"event", "error"}, {"key", error.where().key}};
    json["error"] = json_of_error(error);
    if (!failed_request_id.empty()) json["request_id"] = failed_request_id;
    line(dump(json));
  }
  const std::string request =
      failed_request_id.empty() ? "" : fmt::format(" [request {}]", failed_request_id);
  print_error_line(fmt::format("{}: {}{}", program_.name, error.to_string(), request));
}

}  // namespace godwit::cli
