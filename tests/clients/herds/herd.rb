# frozen_string_literal: true

# herd.rb - many threads of one Ruby program read the same missing key. How many query the database?
#
#     herd.rb CLIENT READERS ROUNDS QUERY-MS
#
# Prints the number of queries of each round. REDIS_PORT and MEMCACHE_PORT say where the node is.

CLIENT = ARGV[0]
READERS, ROUNDS, QUERY_MS = ARGV[1..].map { |word| Integer(word) }
LIFE_S = 60
REDIS = "redis://127.0.0.1:#{ENV.fetch('REDIS_PORT', nil)}"
MEMCACHED = "127.0.0.1:#{ENV.fetch('MEMCACHE_PORT', nil)}"

# What Rails.cache is; its `fetch` reads the key, runs the block after a miss, and stores the result.
def rails(store, *address, **options)
  require 'active_support'
  require 'active_support/cache'
  pool = if ActiveSupport.version >= Gem::Version.new('7.1')
           { pool: { size: READERS, timeout: 30 } }
         else
           { pool_size: READERS, pool_timeout: 30 }
         end
  cache = ActiveSupport::Cache.lookup_store(store, *address, **pool, **options)
  cache.read('any') # Rails makes the pool now. If many threads did this together, they could share a connection.
  ->(key, query) { cache.fetch(key, expires_in: LIFE_S) { query.call } }
end

def redis_rb
  require 'redis'
  require 'connection_pool'
  pool = ConnectionPool.new(size: READERS, timeout: 30) { Redis.new(url: REDIS) }
  lambda do |key, query|
    pool.with { |redis| redis.get(key) } || query.call.tap { |value| pool.with { |redis| redis.set(key, value, ex: LIFE_S) } }
  end
end

def one_round(cached, key)
  queries = Queue.new
  query = lambda do
    queries << key
    sleep QUERY_MS / 1000.0
    'value'
  end
  Array.new(READERS) { Thread.new { cached.call(key, query) } }.each(&:join)
  queries.size
end

begin
  cached = case CLIENT
           when 'redis-rb' then redis_rb
           when 'rails-redis' then rails(:redis_cache_store, url: REDIS)
           when 'rails-memcached' then rails(:mem_cache_store, MEMCACHED)
           end
rescue LoadError => e
  puts "#{e.message}: install ruby-redis, ruby-dalli, ruby-activesupport and ruby-connection-pool"
  exit 77
end
puts Array.new(ROUNDS) { |n| one_round(cached, "page#{Process.pid}:#{n}") }.join(' ')
