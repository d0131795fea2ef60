# frozen_string_literal: true

# The driver of the Ruby libraries. tests/real_nodes/drivers.py explains what a driver does.

AVOID_S = 10 # how long a memcached client avoids a server that has failed

# Version 4.8 keeps its slot map after a timeout. So this tries once more with a new client, which begins with the next node.
class RenewedCluster
  def initialize(urls, timeout)
    @urls = urls
    @timeout = timeout
  end

  def get(key) = twice { |client| client.get(key) }
  def set(key, value) = twice { |client| client.set(key, value) }

  private

  def twice(attempts = 2, &block)
    block.call(@client ||= Redis.new(cluster: @urls, timeout: @timeout, reconnect_attempts: 0))
  rescue Redis::BaseError
    @client&.close
    @client = nil
    @urls.rotate!
    attempts > 1 ? twice(attempts - 1, &block) : raise
  end
end

def redis_rb(mode, addresses, timeout)
  require 'redis'
  urls = addresses.map { |address| "redis://#{address}" }
  case mode
  when 'cluster' then RenewedCluster.new(urls, timeout)
  when 'sentinel'
    sentinels = addresses.map { |address| address.split(':') }.map { |host, port| { host: host, port: Integer(port) } }
    Redis.new(url: 'redis://mymaster', sentinels: sentinels, timeout: timeout)
  else Redis.new(url: urls[0], timeout: timeout)
  end
end

def dalli(mode, addresses, timeout)
  require 'dalli'
  Dalli.logger.level = Logger::FATAL
  Dalli::Client.new(addresses, socket_timeout: timeout, socket_max_failures: 1, down_retry_delay: mode == 'list' ? AVOID_S : 0)
end

$stdout.sync = true
library, mode, timeout_ms, *addresses = ARGV
client = method(library == 'Dalli' ? :dalli : :redis_rb).call(mode, addresses, Integer(timeout_ms) / 1000.0)
$stdin.each_line do |line|
  verb, key, value = line.split
  if verb == 'set'
    puts client.set(key, value) ? 'stored' : 'error not stored'
  else
    value = client.get(key)
    puts value.nil? ? 'miss' : "hit #{value}"
  end
rescue StandardError => e
  puts "error #{e.class}: #{e.message.tr("\n", ' ')}"
end
