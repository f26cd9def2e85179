# The layers of godwit-pg, including the client library for PostgreSQL clusters.
add_subdirectory(src/postgres)
target_include_directories(godwit_postgres PUBLIC include src)
add_subdirectory(src/patroni)
add_subdirectory(src/pg_config)
add_subdirectory(src/pg_daemon)
add_subdirectory(src/pg_cli)
