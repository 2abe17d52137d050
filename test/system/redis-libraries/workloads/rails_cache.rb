# Many values in one call, and a large overwrite.
require 'active_support'
require 'active_support/cache'
require 'active_support/cache/redis_cache_store'

def check(what)
  raise "failed: #{what}" unless yield
end

# By default the cache hides errors, and gives up on a reply after one second.
cache = ActiveSupport::Cache::RedisCacheStore.new(
  url: ARGV[0], connect_timeout: 600, read_timeout: 600, write_timeout: 600,
  error_handler: ->(exception:, **) { raise exception }
)

# Random bytes, which the cache cannot compress.
random = Random.new(1)
values = (1..2000).to_h { |n| ["view/#{n}", random.bytes(1024)] }
cache.write_multi(values)
check('write_multi') { cache.read_multi(*values.keys) == values }

page = random.bytes(2_000_000)
cache.write('page', 'old')
cache.write('page', page)
check('a large overwrite') { cache.read('page') == page }

cache.delete_matched('view/*')
check('delete_matched') { cache.read_multi(*values.keys).empty? && cache.exist?('page') }
