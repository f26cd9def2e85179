#include "single_store.h"

#include <pybind11/stl.h>

#include <memory>

#include "calls.h"
#include "files.h"
#include "godwit/store.h"

namespace godwit::python {
namespace {

class NativeStore {
 public:
  NativeStore(const std::string& url, const StoreSecrets& secrets)
      : store_(value_of(ObjectStore::open(url, secrets))) {}
  NativeStore(NativeStore&&) = delete;
  ~NativeStore() {
    quietly([this] { close(); });
  }

  std::string url() { return store()->url(); }
  void put(const std::string& key, const py::bytes& body, const UserMetadata& metadata,
           const std::optional<std::string>& expected) {
    const std::string_view bytes(body);
    const auto store = this->store();
    without_gil([&] { return store->put(key, bytes, {.user = metadata}, expected); });
  }
  void put_from(const std::string& key, const py::object& read, const UserMetadata& metadata) {
    const auto store = this->store();
    const ObjectStore::Source source = source_of(read);
    without_gil([&] { return store->put(key, source, {.user = metadata}); });
  }
  py::tuple get(const std::string& key, const Span& span) {
    const auto store = this->store();
    StoredObject object = without_gil([&] { return store->get(key, range_of(span)); });
    return py::make_tuple(to_bytes(std::move(object.body)), to_dict(object.info));
  }
  py::dict head(const std::string& key) {
    const auto store = this->store();
    return to_dict(without_gil([&] { return store->head(key); }));
  }
  void upload(const std::string& path, const std::string& key, const UserMetadata& metadata,
              const py::object& progress) {
    const auto store = this->store();
    ProgressReporter reporter(progress);
    Bytes moved = 0;
    const auto tell = [&](Bytes bytes) { reporter.note(moved = bytes); };
    without_gil([&] { return store->upload(path, key, {.user = metadata}, tell); });
    reporter.end(moved);
  }
  void download(const std::string& key, const std::string& path, const py::object& progress) {
    const auto store = this->store();
    ProgressReporter reporter(progress);
    Bytes moved = 0;
    const auto tell = [&](Bytes bytes) { reporter.note(moved = bytes); };
    without_gil([&] { return store->download(key, path, tell); });
    reporter.end(moved);
  }
  void remove(const std::string& key) {
    const auto store = this->store();
    without_gil([&] { return store->remove(key); });
  }
  py::list list(const std::string& prefix, const std::string& start_after, std::size_t most) {
    const auto store = this->store();
    py::list entries;
    for (const ListEntry& entry :
         without_gil([&] { return store->list(prefix, start_after, most); })) {
      entries.append(to_dict(entry));
    }
    return entries;
  }
  void close() {
    std::shared_ptr<ObjectStore> closed = std::exchange(store_, nullptr);
    if (!process_.is_here()) {  // forked child: the threads are gone, so leak the store
      (void)new std::shared_ptr<ObjectStore>(std::move(closed));
    }
    if (!closed || InFlightCall::refused()) return;  // This thread might not get the GIL back.
    const InFlightCall call;
    const py::gil_scoped_release released;
    closed.reset();
  }

 private:
  /// Returns a reference that keeps the store alive during a call, even if the store is closed.
  std::shared_ptr<ObjectStore> store() {
    process_.check();
    if (!store_) raise(Error(Code::precondition_failed, "the store is closed"));
    return store_;
  }

  OneProcess process_;
  std::shared_ptr<ObjectStore> store_;
};

}  // namespace

void bind_single_store(py::module_& module) {
  using namespace py::literals;  // NOLINT(google-build-using-namespace): "name"_a
  const UserMetadata none;
  py::class_<NativeStore>(module, "Store")
      .def(py::init<const std::string&, const StoreSecrets&>(), "url"_a, "secrets"_a = none)
      .def_property_readonly("url", &NativeStore::url)
      .def("put", &NativeStore::put, "key"_a, "body"_a, "metadata"_a = none, py::kw_only(),
           "expected"_a = py::none())
      .def("put_from", &NativeStore::put_from, "key"_a, "read"_a, "metadata"_a)
      .def("get", &NativeStore::get, "key"_a, py::kw_only(), "span"_a = py::none())
      .def("head", &NativeStore::head, "key"_a)
      .def("upload", &NativeStore::upload, "path"_a, "key"_a, "metadata"_a = none,
           "progress"_a = py::none())
      .def("download", &NativeStore::download, "key"_a, "path"_a, "progress"_a = py::none())
      .def("remove", &NativeStore::remove, "key"_a)
      .def("list", &NativeStore::list, "prefix"_a = "", "start_after"_a = "", "most"_a = 1000)
      .def("close", &NativeStore::close);
}

}  // namespace godwit::python
