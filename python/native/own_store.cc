#include "own_store.h"

#include <pybind11/stl.h>

#include <optional>
#include <utility>

#include "convert.h"

namespace godwit::python {
namespace {

class OwnStore final : public ItemStore {
 public:
  explicit OwnStore(py::object store)
      : store_(std::move(store)), url_(py::str(store_.attr("url")).cast<std::string>()) {}
  OwnStore(OwnStore&&) = delete;
  ~OwnStore() override {
    quietly([this] {
      const py::gil_scoped_acquire gil;
      store_ = py::object();
    });
  }

  std::string url() const override { return url_; }

  Result<void> put(const std::string& id, const std::string& body) override {
    return ask<void>([&] { store_.attr("put")(id, py::bytes(body)); });
  }
  Result<std::optional<std::string>> get(const std::string& id) override {
    using Body = std::optional<std::string>;
    return ask<Body>([&]() -> Body {
      const py::object body = store_.attr("get")(id);
      if (body.is_none()) return std::nullopt;
      if (PyBytes_Check(body.ptr()) == 0) throw py::type_error("get() did not return bytes");
      return body.cast<std::string>();
    });
  }
  Result<void> remove(const std::string& id) override {
    return ask<void>([&] { store_.attr("remove")(id); });
  }
  Result<std::vector<std::string>> ids(const std::string& /*prefix*/) override {
    using Ids = std::vector<std::string>;
    return ask<Ids>([&] { return py::list(store_.attr("keys")()).cast<Ids>(); });
  }

 private:
  /// Runs `work` with the GIL held, and converts a Python exception to an Error.
  template <class T, class F>
  static Result<T> ask(F work) {
    const py::gil_scoped_acquire gil;
    try {
      if constexpr (std::is_void_v<T>) {
        work();
        return {};
      } else {
        return work();
      }
    } catch (const py::error_already_set& thrown) {
      return std::unexpected(error_of(thrown));
    } catch (const std::exception& thrown) {
      return std::unexpected(Error(Code::unavailable, thrown.what()));
    }
  }

  py::object store_;
  std::string url_;
};

}  // namespace

std::shared_ptr<ItemStore> make_own_store(const pybind11::object& store) {
  return std::make_shared<OwnStore>(store);
}

}  // namespace godwit::python
