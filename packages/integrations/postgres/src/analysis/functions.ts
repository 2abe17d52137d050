// What we know of PostgreSQL's own functions, beyond what its catalog says.
import { words } from './syntax.js';

/**
 * These are declared stable rather than immutable, but read no table and no clock. They depend
 * only on settings that all connections share, such as the time zone. Knex calls `version` before
 * its first query, and that changes only with a restart, which invalidates all results.
 */
export const repeatableFunctions: ReadonlySet<string> = words(`
  array_to_json array_to_string concat concat_ws convert_from convert_to date date_add date_part
  date_subtract date_trunc extract format generate_series json_agg json_agg_strict json_build_array
  json_build_object json_object_agg jsonb_agg jsonb_agg_strict jsonb_build_array jsonb_build_object
  jsonb_object_agg length make_timestamptz overlaps phraseto_tsquery plainto_tsquery quote_literal
  quote_nullable row_to_json timezone to_char to_date to_json to_jsonb to_number to_timestamp
  to_tsquery to_tsvector ts_headline unaccent version websearch_to_tsquery`);

/** Common functions that write nothing. A query that calls any other counts as a write. */
export const readOnlyFunctions: ReadonlySet<string> = new Set([
  ...repeatableFunctions,
  ...words(`
    abs age any_value array_agg array_append array_cat array_length array_position array_remove
    avg bool_and bool_or btrim cardinality ceil ceiling char_length clock_timestamp cos count
    current_database current_schema current_setting date_bin daterange decode dense_rank encode
    every exp first_value floor gen_random_uuid initcap json_array_elements
    json_array_elements_text json_array_length json_each json_extract_path json_extract_path_text
    json_strip_nulls json_to_recordset jsonb_array_elements jsonb_array_elements_text
    jsonb_array_length jsonb_each jsonb_each_text jsonb_extract_path jsonb_extract_path_text
    jsonb_object_keys jsonb_path_exists jsonb_path_query jsonb_set jsonb_strip_nulls
    jsonb_to_recordset jsonb_typeof lag last_value lead left like_escape ln lower lpad ltrim
    make_date make_interval max md5 min mod now ntile octet_length percentile_cont
    percentile_disc position power random rank regexp_match regexp_replace replace right round
    row_number rpad rtrim setweight similar_to_escape similarity sin split_part sqrt st_asgeojson
    st_distance st_dwithin st_makepoint st_setsrid starts_with stddev string_agg string_to_array
    strpos substr substring sum trunc ts_rank ts_rank_cd tsrange tstzrange unnest upper
    word_similarity`),
]);

/** These return a date or a time whatever their arguments are. */
export const temporalFunctions: ReadonlySet<string> = words(`
  date date_add date_bin date_subtract date_trunc make_date make_timestamp make_timestamptz
  timezone to_date to_timestamp`);
