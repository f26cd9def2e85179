#include <algorithm>
#include <array>

#include "base/text.h"
#include "http/transport.h"

namespace godwit::http {
namespace {

constexpr std::size_t kUsualFields = 12;

constexpr auto kIsOfName = [] {
  std::array<bool, 256> is_of_name{};
  for (unsigned char c = '!'; c <= '~'; ++c) is_of_name[c] = true;
  for (const char c : "\"(),/:;<=>?@[\\]{}") is_of_name[static_cast<unsigned char>(c)] = false;
  return is_of_name;
}();

}  // namespace

bool is_field_name(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](unsigned char c) { return kIsOfName[c]; });
}

bool is_field_value(std::string_view value) {
  return std::ranges::all_of(value,
                             [](unsigned char c) { return c >= ' ' ? c != 0x7f : c == '\t'; });
}

std::optional<std::string_view> Headers::find(std::string_view name) const {
  for (const Field& field : fields_) {
    if (field.first == name || equals_ignoring_case(field.first, name)) return field.second;
  }
  return std::nullopt;
}

void Headers::set(std::string_view name, std::string value) {
  remove(name);
  add(name, std::move(value));
}

void Headers::add(std::string_view name, std::string value) {
  if (fields_.empty()) fields_.reserve(kUsualFields);
  fields_.emplace_back(name, std::move(value));
}

void Headers::remove(std::string_view name) {
  std::erase_if(fields_,
                [name](const Field& field) { return equals_ignoring_case(field.first, name); });
}

}  // namespace godwit::http
