#pragma once

#include <array>
#include <atomic>
#include <deque>
#include <filesystem>
#include <list>
#include <mutex>
#include <nlohmann/json.hpp>
#include <ranges>
#include <set>
#include <sstream>
#include <unordered_map>
#include <variant>

#include "base.h"
#include "base/text.h"
#include "world/body.h"
#include "world/context.h"
#include "world/signal.h"
#include "world/window.h"
#include "world/world.h"

// These functions are never called. They instantiate the templates that most units use.
namespace godwit::precompiled {

template <class T>
Task<T> use_task(Task<T> task) {
  Result<T> result = co_await std::move(task);
  GODWIT_CO_CHECK(std::move(result));
  if constexpr (!std::is_void_v<T>) {
    if (result.has_value()) co_return *std::move(result);
  }
  co_return result;
}

template <class... T>
void use_tasks() {
  (std::ignore = ... = use_task<T>({}));
}

template <class T>
void use_value(T& value) {
  T copy = value;
  value = copy;
  value = T(std::move(copy));
  std::optional<T> maybe = value;
  maybe = std::move(value);
  std::vector<T> list{*maybe};
  list.reserve(list.size());
  list.push_back(list.front());
  list.push_back(std::move(list.back()));
  for (const T& each : std::vector<T>(list)) maybe = each;
  list = std::vector<T>();
}

template <class... T>
void use_values(T... values) {
  (use_value(values), ...);
}

template <class Json>
void use_json(std::string text) {
  Json json = Json::parse(std::as_const(text), nullptr, false);
  json = Json::parse(std::string_view(text), nullptr, false);
  json = {{"a", text}, {text, 1}, true, 1.0, std::uint64_t{1}, std::int64_t{1}, nullptr};
  json[text] = json["a"] == json.at("a") ? Json::object() : Json::array();
  json.push_back(std::vector<std::string>());
  json.update(json);
  json.erase(text);
  for (const auto& item : json.items()) text = item.key();
  for (const auto& item : std::as_const(json).items()) text = item.key();
  for (const Json& each : std::as_const(json)) {
    if (each.contains(text) && each.find(text) != each.end()) text = each[text].dump();
    json = {each.template get<std::string>(), each.template get<std::uint64_t>(),
            each.template get<std::int64_t>(), each.template get<double>(),
            each.template get<bool>()};
  }
}

inline void use_world(std::string text, std::map<std::string, std::string> map) {
  use_tasks<void, bool, int, std::size_t, std::string, std::optional<std::string>,
            std::vector<std::string>, std::vector<Result<void>>>();
  use_values(text, std::string_view(), std::size_t{}, char{}, std::pair(text, text), map);
  use_json<nlohmann::json>(text);
  use_json<nlohmann::ordered_json>(text);
  map[text] = fmt::format("{}{}{}{}{}{}", text, std::string_view(), "", 1, text.size(), 1.0);
  map.erase(map.find(text));
  map.erase(text);
  std::set<std::string> set{text};
  if (!set.contains(text)) set.insert(text);
  set.erase(text);
}

}  // namespace godwit::precompiled
