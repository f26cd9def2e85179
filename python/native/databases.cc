#include "databases.h"

#include <pybind11/stl.h>

#include <memory>
#include <optional>
#include <utility>

#include "convert.h"
#include "godwit/database.h"

// A crdt::Value crosses the boundary as JSON text.
template <>
struct pybind11::detail::type_caster<godwit::crdt::Value> {
  PYBIND11_TYPE_CASTER(godwit::crdt::Value, const_name("str"));

  bool load(handle source, bool /*convert*/) {
    value = godwit::python::value_of(godwit::crdt::Value::from_json(source.cast<std::string>()));
    return true;
  }
  static handle cast(const godwit::crdt::Value& source, return_value_policy, handle) {
    return str(source.json()).release();
  }
};

namespace godwit::python {
namespace {

class NativeMultiMaster {
 public:
  NativeMultiMaster(ReplicatedStore& store, CallRunner run)
      : run_(std::move(run)), db_(call([&] { return MultiMasterDB::attach(store); })) {}

  py::dict write(const std::string& key, const py::bytes& body, const UserMetadata& metadata,
                 const std::string& node, std::optional<double> time) {
    NodeWriteOptions options{.metadata = {.user = metadata}, .node = node};
    if (time) options.time = to_wall_time(*time);
    const std::string_view value(body);
    return to_dict(call([&] { return db_->write(key, value, options); }));
  }
  py::dict remove(const std::string& key, const std::string& node) {
    return to_dict(call([&] { return db_->remove(key, node); }));
  }
  void merge(const std::string& key, const std::string& state, const std::string& node) {
    call([&] { return db_->merge_json(key, state, node); });
  }
  void restore(const std::string& id, const std::string& key, const std::string& node) {
    call([&] { return db_->restore({.id = id, .key = key, .store = node}); });
  }
  py::object read(const std::string& key) {
    const std::optional<Object> found = call([&] { return db_->read(key); });
    if (!found) return py::none();
    return py::make_tuple(py::bytes(found->body), to_dict(found->head.info));
  }
  std::vector<std::string> keys(const std::string& prefix) {
    return call([&] { return db_->keys(prefix); });
  }

 private:
  template <class F>
  std::invoke_result_t<F>::value_type call(F work) {
    std::invoke_result_t<F> result;
    run_([&] { result = work(); });
    return value_of(std::move(result));
  }

  CallRunner run_;
  std::unique_ptr<MultiMasterDB> db_;
};

/// Adapts a method that returns a Result, so that an error raises an exception.
template <class T, class... Args>
auto raising(Result<void> (T::*method)(Args...)) {
  return [method](T& state, Args... args) { value_of((state.*method)(args...)); };
}

template <crdt::State T>
py::class_<T> bind_state(py::module_& module, const char* name) {
  return py::class_<T>(module, name)
      .def(py::init([](const std::string& json) { return value_of(T::from_json(json)); }))
      .def("merge", &T::merge)
      .def("to_json", &T::to_json)
      .def("value", &T::value);
}

}  // namespace

void bind_databases(py::module_& module) {
  py::class_<NativeMultiMaster>(module, "MultiMasterDB")
      .def("write", &NativeMultiMaster::write)
      .def("remove", &NativeMultiMaster::remove)
      .def("merge", &NativeMultiMaster::merge)
      .def("restore", &NativeMultiMaster::restore)
      .def("read", &NativeMultiMaster::read)
      .def("keys", &NativeMultiMaster::keys);

  bind_state<crdt::GCounter>(module, "GCounter")
      .def("increment", raising(&crdt::GCounter::increment))
      .def("counts", &crdt::GCounter::counts);
  bind_state<crdt::PNCounter>(module, "PNCounter")
      .def("increment", raising(&crdt::PNCounter::increment))
      .def("decrement", raising(&crdt::PNCounter::decrement));
  bind_state<crdt::Max>(module, "Max").def("set", raising(&crdt::Max::set));
  bind_state<crdt::Min>(module, "Min").def("set", raising(&crdt::Min::set));
  bind_state<crdt::GSet>(module, "GSet")
      .def("add", raising(&crdt::GSet::add))
      .def("contains", &crdt::GSet::contains);
  bind_state<crdt::ORSet>(module, "ORSet")
      .def("add", raising(&crdt::ORSet::add))
      .def("remove", &crdt::ORSet::remove)
      .def("contains", &crdt::ORSet::contains);
  bind_state<crdt::LWWRegister>(module, "LWWRegister")
      .def("set", [](crdt::LWWRegister& state, const crdt::Value& value, const std::string& node_id,
                     std::optional<double> time) {
        value_of(state.set(value, node_id, time.transform(to_wall_time)));
      });
  bind_state<crdt::MVRegister>(module, "MVRegister").def("set", raising(&crdt::MVRegister::set));
}

py::object attach_multi_master(ReplicatedStore& store, CallRunner run) {
  return py::cast(std::make_unique<NativeMultiMaster>(store, std::move(run)));
}

}  // namespace godwit::python
