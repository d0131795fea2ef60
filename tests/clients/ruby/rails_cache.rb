# frozen_string_literal: true

# The cache stores of ActiveSupport, which are behind Rails.cache.
#
#     rails_cache.rb redis|memcached|adapter

require_relative 'check'
needs('ruby-activesupport') do
  require 'active_support'
  require 'active_support/cache'
  require 'active_support/core_ext/numeric/time'
end

cache =
  if ARGV[0] != 'memcached'
    needs('ruby-redis') { require 'redis' }
    $LOAD_PATH << File.expand_path('../../../docs/adapters/rails', __dir__)
    fail_loudly = ->(method:, returning:, exception:) { raise exception }
    ActiveSupport::Cache.lookup_store(ARGV[0] == 'adapter' ? :corral_cache_store : :redis_cache_store,
                                      url: "redis://127.0.0.1:#{REDIS_PORT}/1", namespace: 'app', error_handler: fail_loudly,
                                      connect_timeout: 60, read_timeout: 60, write_timeout: 60)
  else
    needs('ruby-dalli') { require 'dalli' }
    Dalli.logger.level = Logger::ERROR
    ActiveSupport::Cache.lookup_store(:mem_cache_store, "127.0.0.1:#{MEMCACHE_PORT}", namespace: 'app', socket_timeout: 60)
  end

chapter 'one key' do
  same 'fetch', cache.fetch('one', expires_in: 100.seconds) { { 'a' => [1, nil] } }, { 'a' => [1, nil] }
  same 'fetch again', cache.fetch('one') { 'never made' }, { 'a' => [1, nil] }
  same 'read of a missing key', cache.read('nowhere'), nil
  same 'exist?', cache.exist?('one'), true
  same 'write unless there', cache.write('one', 1, unless_exist: true) ? true : false, false
  same 'a nil is kept', [cache.write('nil', nil) ? true : false, cache.exist?('nil')], [true, true]
  same 'delete', cache.delete('one') ? true : false, true
  same 'after it', cache.read('one'), nil
  cache.write('race', 'x', expires_in: 60, race_condition_ttl: 5)
  same 'race_condition_ttl', cache.fetch('race', race_condition_ttl: 5) { 'y' }, 'x'
end

chapter 'many keys' do
  cache.write_multi({ 'a' => 1, 'b' => 'zwei' }, expires_in: 100)
  same 'read_multi', cache.read_multi('a', 'nowhere', 'b'), { 'a' => 1, 'b' => 'zwei' }
  same 'fetch_multi', cache.fetch_multi('a', 'c') { |key| "#{key} made" }, { 'a' => 1, 'c' => 'c made' }
  cache.delete_multi(%w[a b])
  same 'delete_multi', cache.read_multi('a', 'b', 'c').keys, ['c']
end

chapter 'counters' do
  cache.write('n', 10, raw: true)
  same 'increment', cache.increment('n', 5), 15
  same 'decrement', cache.decrement('n', 3), 12
end

chapter 'any bytes' do
  cache.write('binary', BINARY)
  same 'binary value', cache.read('binary'), BINARY
  cache.write('large', LARGE, compress: false)
  same 'large value', cache.read('large'), LARGE
  cache.write(KEY, 'x')
  same 'non-ascii key', cache.read(KEY), 'x'
  cache.write('k' * 3000, 'x')
  same 'a long key, hashed by the store', cache.read('k' * 3000), 'x'
end

if ARGV[0] == 'adapter'
  chapter 'tags' do
    cache.write('p1', 1, tags: %w[a b], expires_in: 50)
    cache.fetch('p2', tags: 'b') { 2 }
    cache.write_multi({ 'p3' => 3 }, tags: 'a')
    same 'write unless there', cache.write('p1', 5, tags: 'b', unless_exist: true) ? true : false, false
    same 'tagged', cache.read_multi('p1', 'p2', 'p3'), { 'p1' => 1, 'p2' => 2, 'p3' => 3 }
    cache.delete_tags('a')
    same 'after delete_tags', cache.read_multi('p1', 'p2', 'p3'), { 'p2' => 2 }
  end

  chapter "the application's own connections" do
    needs('ruby-connection-pool') { require 'connection_pool' }
    connect = -> { Redis.new(url: "redis://127.0.0.1:#{REDIS_PORT}/2", timeout: 60) }
    { pool: ConnectionPool.new { connect.call }, wrapper: ConnectionPool::Wrapper.new { connect.call },
      connection: connect.call, block: connect }.each do |kind, redis|
      options = kind == :pool ? { pool: false } : {} # Rails 7.1 and 7.2 cannot read from a pool inside their own
      own = ActiveSupport::Cache::CorralCacheStore.new(redis: redis, **options)
      own.write('page', 'old', tags: 'shoes')
      same "written with a #{kind}", own.read('page'), 'old'
      own.delete_tags(%w[shoes hats])
      same "dropped with a #{kind}", own.read('page'), nil
    end
  end

  chapter 'the local cache of a request' do
    cache.with_local_cache do
      cache.fetch('local', tags: 'c') { 'old' }
      cache.delete_tags('c')
      same 'after delete_tags', cache.read('local'), nil
    end
  end

  chapter 'without a node' do
    failed = []
    away = ActiveSupport::Cache::CorralCacheStore.new(url: "redis://127.0.0.1:#{AWAY_PORT}",
                                                      error_handler: ->(method:, **) { failed << method })
    same 'fetch', away.fetch('page', tags: 'shoes') { 'made' }, 'made'
    same 'errors for the handler', failed, %i[read_entry write_entry]
    same 'write_multi', away.write_multi({ 'page' => 1 }, tags: 'shoes'), false
    raises('delete_tags', StandardError) { away.delete_tags('shoes') }
  end
end

chapter 'the end' do
  if ARGV[0] != 'memcached'
    cache.write('user:1', 1)
    cache.delete_matched('user:*')
    same 'delete_matched', cache.read('user:1'), nil
  else
    same 'stats', cache.stats.values.first['curr_items'].to_i.positive?, true
  end
  cache.clear
  same 'clear', cache.read('large'), nil
end
