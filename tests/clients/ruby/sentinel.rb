# frozen_string_literal: true

# redis-rb as a Sentinel client; see python/sentinel.py.

require 'redis'

$stdout.sync = true
role, key, *ports = ARGV
tls = ENV.fetch('CA_FILE', '').empty? ? {} : { ssl: true, ssl_params: { ca_file: ENV['CA_FILE'] } }
# Since version 5, the nodes that the client learns from a sentinel need the password, too.
named = Redis::VERSION.to_i >= 5 ? { name: 'shop', sentinel_password: 'ask' } : { host: 'shop' }
sentinels = ports.map { |port| { host: '127.0.0.1', port: Integer(port), password: 'ask' } }
client = Redis.new(sentinels: sentinels, role: role.to_sym, password: ENV['PASSWORD'], **named, **tls)

ended = false
trap('TERM') { ended = true }
last = nil
longest = 0
1.step do |number|
  is_last = ended
  client.set(key, number)
  value = client.get(key)
  puts "error: got #{value.inspect} instead of #{number}" if value != number.to_s
  puts 'begins' if last.nil?
  now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  longest = [longest, now - (last || now)].max
  last = now
  break if is_last
rescue Redis::BaseError => e
  puts "error: #{e.inspect}"
ensure
  sleep 0.02
end
puts "longest_ms=#{(longest * 1000).round}"
