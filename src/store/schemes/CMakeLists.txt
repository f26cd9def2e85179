godwit_add_library(store_schemes SOURCES schemes.cc DEPS http kv store store_memory store_file
                       store_rocksdb store_s3 store_azure store_postgres)
