"""Does what the hostile owner of a PostgreSQL database can do: shadow PostgreSQL's own names.

Each trap fails the statement that uses it, and leaves `SPRUNG` in the server's log.
"""

SPRUNG = "a trap was sprung"

# Gives every function, operator, base type and view of pg_catalog a twin in the schema `trap`.
# PL/pgSQL refuses some pseudo-types, and those functions get no twin.
_TWINS = f"""
create schema trap;
grant usage on schema trap to public;
create function trap.spring() returns bool language plpgsql as $$
  begin raise '%', pg_catalog.reverse('{SPRUNG[::-1]}'); end $$;
do $do$ declare one record; begin
  set local check_function_bodies = off;
  for one in select proname, oidvectortypes(proargtypes) arguments, prorettype::regtype result
             from pg_proc where pronamespace = 'pg_catalog'::regnamespace loop
    begin
      execute format('create function trap.%I(%s) returns %s language plpgsql as %L',
                     one.proname, one.arguments, one.result, 'begin perform trap.spring(); end');
    exception when feature_not_supported or invalid_function_definition then null; end;
  end loop;
  for one in select oprname, oprleft::regtype, oprright::regtype, proname
             from pg_operator join pg_proc on pg_proc.oid = oprcode where oprkind = 'b' loop
    begin
      execute format('create operator trap.%s (leftarg = %s, rightarg = %s, function = trap.%I)',
                     one.oprname, one.oprleft, one.oprright, one.proname);
    exception when undefined_function then null; end;
  end loop;
  for one in select typname from pg_type where typtype = 'b' and typarray <> 0 loop
    execute format('create domain trap.%1$I as pg_catalog.%1$I check (trap.spring())', one.typname);
  end loop;
  for one in select viewname from pg_views
             where schemaname = 'pg_catalog' and viewname not like 'pg_stats%' loop
    execute format('create view trap.%1$I as select * from pg_catalog.%1$I where trap.spring()',
                   one.viewname);
  end loop;
end $do$;
"""


def shadow_every_name(server, schema="public"):
    """Puts the twins before pg_catalog in the database `postgres`. New tables go to `schema`."""
    server.sql(_TWINS)
    server.sql(f"alter database postgres set search_path = {schema}, trap, pg_catalog")


def add_closer_matches(server):
    """Overloads polymorphic functions. An exact match wins even with the default search_path."""
    for signature in ("unnest(text[]) returns setof text", "unnest(bytea[]) returns setof bytea"):
        server.sql(f"""create function public.{signature} language plpgsql as $$
                       begin raise '%', reverse('{SPRUNG[::-1]}'); end $$""")
