#include "patroni/startup_message.h"

namespace godwit::patroni {
namespace {

constexpr std::uint32_t kCancel = 80'877'102;
constexpr std::uint32_t kTls = 80'877'103;
constexpr std::uint32_t kGssapi = 80'877'104;
constexpr std::uint32_t kOldestProtocol = 3U << 16U;
constexpr std::uint32_t kNewestProtocol = 4U << 16U;

std::uint32_t number_at(std::string_view bytes, std::size_t at) {
  std::uint32_t number = 0;
  for (const char byte : bytes.substr(at, 4)) {
    number = number << 8U | static_cast<unsigned char>(byte);
  }
  return number;
}

}  // namespace

StartupKind startup_kind_of(std::string_view head) {
  if (head.size() < kStartupHeaderSize) return StartupKind::unknown;
  const std::uint32_t size = number_at(head, 0);
  const std::uint32_t code = number_at(head, 4);
  if (size < kStartupHeaderSize || size > kMaxStartupSize) return StartupKind::unknown;
  if (code == kCancel) return StartupKind::cancel;
  if (code == kTls || code == kGssapi) return StartupKind::encryption;
  if (code >= kOldestProtocol && code < kNewestProtocol) return StartupKind::start;
  return StartupKind::unknown;
}

std::size_t startup_size(std::string_view head) {
  return startup_kind_of(head) == StartupKind::unknown ? head.size() : number_at(head, 0);
}

std::string error_response(std::string_view state, std::string_view message,
                           std::string_view hint) {
  std::string fields;
  const auto add = [&fields](char field, std::string_view value) {
    if (value.empty()) return;
    fields.append(1, field).append(value).append(1, '\0');
  };
  add('S', "FATAL");
  add('V', "FATAL");
  add('C', state);
  add('M', message);
  add('H', hint);
  fields += '\0';
  const std::size_t size = fields.size() + 4;
  std::string response = "E";
  for (const unsigned shift : {24U, 16U, 8U, 0U}) {
    response += static_cast<char>(size >> shift & 0xFFU);
  }
  return response + fields;
}

}  // namespace godwit::patroni
