# Rails writes many values with MSET, and deletes a pattern with SCAN and DEL.
require 'active_support'
require 'active_support/cache'

def check(actual, expected)
  raise "#{actual.inspect} is not #{expected.inspect}" unless actual == expected
end

# By default the cache hides errors, and gives up on a reply after one second.
cache = ActiveSupport::Cache.lookup_store(
  :redis_cache_store,
  url: ARGV[0], namespace: 'rails', error_handler: ->(exception:, **) { raise exception },
  **%i[connect_timeout read_timeout write_timeout].to_h { |name| [name, 600] }
)
kept = {}
$stdout.sync = true

$stdin.each_line do |line|
  n = line.to_i
  views = (1..20).to_h { |at| ["view/#{at}", "#{n} #{at}"] }
  cache.write_multi(views)
  check(cache.read_multi(*views.keys), views)
  cache.delete_matched('view/*')
  check(cache.read_multi(*views.keys), {})
  kept["kept/#{n}"] = n
  check(cache.fetch_multi(*kept.keys) { n }, kept)
  check(cache.increment('count'), n)
  puts n
end
