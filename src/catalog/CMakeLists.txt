godwit_add_library(catalog
  SOURCES catalog.cc key_kind.cc migrations.cc rows.cc rules.cc tables.cc
  DEPS base world kv clock
  TESTS catalog_test.cc migrations_test.cc rules_test.cc tables_test.cc)
