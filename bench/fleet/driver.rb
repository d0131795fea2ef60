# frozen_string_literal: true

# driver.rb SHAPE PORT... - serves the requests of real.py with Rails' RedisCacheStore, with a store for each port.
# Each request runs in its own thread.

require 'json'
begin
  require 'active_support'
  require 'active_support/cache'
  require 'connection_pool'
  require 'redis'
rescue LoadError => e
  abort "#{e.message}: install ruby-redis, ruby-activesupport and ruby-connection-pool"
end

POOL_SIZE = ARGV.shift == 'rails-pool' ? 8 : 1000 # a pool opens only the connections that it needs
OUTPUT = Mutex.new
QUERIES = {}

def connect(port)
  pool = ActiveSupport.version >= Gem::Version.new('7.1') ? { pool: { size: POOL_SIZE } } : { pool_size: POOL_SIZE }
  # By default, Rails hides errors, so a failed delete would look acknowledged.
  ActiveSupport::Cache.lookup_store(:redis_cache_store, url: "redis://127.0.0.1:#{port}", **pool,
                                                        error_handler: ->(exception:, **) { raise exception })
end

def reply(message)
  OUTPUT.synchronize { $stdout.write("#{JSON.generate(message)}\r\n") }
end

def query(id)
  answer = QUERIES[id] = Queue.new
  reply(id: id, load: true)
  answer.pop
end

def serve(cache, message)
  id, key, ttl = message.values_at('id', 'key', 'ttl')
  value = case message['op']
          when 'get' then cache.read(key)
          when 'put' then cache.write(key, message['value'], expires_in: ttl)
          when 'delete' then cache.delete(key)
          when 'fetch' then cache.fetch(key, expires_in: ttl) { query(id) }
          end
  reply(id: id, value: value)
rescue StandardError => e
  reply(id: id, error: e.message)
end

$stdout.sync = true
caches = ARGV.map { |port| connect(port) }
$stdin.each_line do |line|
  message = JSON.parse(line)
  if message['op'] == 'loaded'
    QUERIES.delete(message['id']) << message['value']
  else
    Thread.new { serve(caches[message['process']], message) }
  end
end
