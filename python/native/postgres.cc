#include <pybind11/stl.h>

#include "convert.h"
#include "godwit/postgres.h"

// Python bindings for godwit.postgres. The interface is documented in python/godwit/_postgres.pyi.
namespace godwit::python {
namespace {

/// OIDs of the types that map directly to Python types. The Python package parses all other types.
enum Type : std::uint32_t {
  kBool = 16,
  kInt8 = 20,
  kInt2 = 21,
  kInt4 = 23,
  kOid = 26,
  kFloat4 = 700,
  kFloat8 = 701
};

py::object to_python(std::optional<std::string_view> text, std::uint32_t type) {
  if (!text) return py::none();
  switch (type) {
    case kBool: return py::bool_(*text == "t");
    case kInt2:
    case kInt4:
    case kInt8:
    case kOid:
      return py::reinterpret_steal<py::object>(
          PyLong_FromString(std::string(*text).c_str(), nullptr, 10));
    case kFloat4:
    case kFloat8: return py::float_(py::str(text->data(), text->size()));
    default: return py::str(text->data(), text->size());
  }
}

/// Returns (rows, columns as (name, type OID), number of affected rows).
py::tuple to_python(const postgres::Rows& rows) {
  py::list lines;
  py::list columns;
  std::vector<std::uint32_t> types;
  for (std::size_t c = 0; c < rows.columns(); ++c) {
    types.push_back(rows.column_type(c));
    columns.append(py::make_tuple(rows.column_name(c), types.back()));
  }
  for (std::size_t r = 0; r < rows.size(); ++r) {
    py::tuple line(types.size());
    for (std::size_t c = 0; c < types.size(); ++c) line[c] = to_python(rows.at(r, c), types[c]);
    lines.append(std::move(line));
  }
  return py::make_tuple(lines, columns, rows.affected());
}

/// Runs `call` with the GIL released and returns the result.
template <class F>
auto without_gil(F call) {
  const py::gil_scoped_release released;
  return call();
}

class NativeTransaction {
 public:
  explicit NativeTransaction(postgres::Transaction& transaction) : transaction_(&transaction) {}
  py::tuple run(const std::string& sql) {
    if (transaction_ == nullptr)
      raise(Error(Code::precondition_failed, "the transaction has ended"));
    return to_python(value_of(without_gil([&] { return transaction_->run(sql); })));
  }
  void end() { transaction_ = nullptr; }

 private:
  postgres::Transaction* transaction_;
};

class NativeCluster {
 public:
  NativeCluster(std::vector<std::string> servers, double max_lag, double timeout,
                std::size_t max_connections, double check_interval) {
    postgres::ClusterOptions options{.servers = std::move(servers),
                                     .max_lag = to_duration(max_lag),
                                     .timeout = to_duration(timeout),
                                     .check_interval = to_duration(check_interval),
                                     .max_connections = max_connections};
    cluster_ = value_of(without_gil([&] { return postgres::Cluster::open(options); }));
  }
  NativeCluster(NativeCluster&&) = delete;
  ~NativeCluster() {
    quietly([this] { without_gil([this] { cluster_.reset(); }); });
  }

  py::tuple write(const std::string& sql, double timeout) {
    const postgres::WriteOptions options{.timeout = to_duration(timeout)};
    auto written = value_of(without_gil([&] { return cluster_->write(sql, {}, options); }));
    return to_python(written.rows) + py::make_tuple(written.token.to_string());
  }

  py::tuple read(const std::string& sql, const std::string& token, std::optional<double> max_lag,
                 double timeout) {
    postgres::ReadOptions options{.timeout = to_duration(timeout)};
    if (!token.empty()) options.token = value_of(postgres::Token::parse(token));
    if (max_lag) options.max_lag = to_duration(*max_lag);
    return to_python(value_of(without_gil([&] { return cluster_->read(sql, {}, options); })));
  }

  /// Runs `work` in a transaction. An exception from `work` causes a rollback and is re-raised.
  std::string transaction(const py::function& work, double timeout) {
    std::exception_ptr thrown;
    const auto call = [&](postgres::Transaction& transaction) -> Result<void> {
      const py::gil_scoped_acquire gil;
      const auto own = std::make_shared<NativeTransaction>(transaction);
      try {
        work(own);
      } catch (...) {
        thrown = std::current_exception();
      }
      own->end();
      if (!thrown) return {};
      return std::unexpected(
          Error(Code::cancelled, "the transaction function raised an exception"));
    };
    const postgres::WriteOptions options{.timeout = to_duration(timeout)};
    auto token = without_gil([&] { return cluster_->transaction(call, options); });
    if (thrown) std::rethrow_exception(thrown);
    return value_of(std::move(token)).to_string();
  }

  std::string identifier() { return std::to_string(cluster_->identifier()); }
  std::string health() { return to_json(cluster_->health()); }
  std::optional<double> lag() {
    const std::optional<Duration> lag = cluster_->lag();
    if (!lag) return std::nullopt;
    return std::chrono::duration<double>(*lag).count();
  }
  bool is_synchronized(double max_lag) { return cluster_->is_synchronized(to_duration(max_lag)); }

 private:
  std::unique_ptr<postgres::Cluster> cluster_;
};

}  // namespace

PYBIND11_MODULE(_postgres, module) {
  using namespace py::literals;  // NOLINT(google-build-using-namespace): "name"_a
  py::class_<NativeTransaction, std::shared_ptr<NativeTransaction>>(module, "Transaction")
      .def("run", &NativeTransaction::run, "sql"_a);
  py::class_<NativeCluster>(module, "Cluster")
      .def(py::init<std::vector<std::string>, double, double, std::size_t, double>(), "servers"_a,
           "max_lag"_a, "timeout"_a, "max_connections"_a, "check_interval"_a)
      .def("write", &NativeCluster::write, "sql"_a, "timeout"_a = 0.0)
      .def("read", &NativeCluster::read, "sql"_a, "token"_a = "", "max_lag"_a = py::none(),
           "timeout"_a = 0.0)
      .def("transaction", &NativeCluster::transaction, "work"_a, "timeout"_a = 0.0)
      .def("identifier", &NativeCluster::identifier)
      .def("health", &NativeCluster::health, py::call_guard<py::gil_scoped_release>())
      .def("lag", &NativeCluster::lag, py::call_guard<py::gil_scoped_release>())
      .def("is_synchronized", &NativeCluster::is_synchronized, "max_lag"_a,
           py::call_guard<py::gil_scoped_release>());
}

}  // namespace godwit::python
