#!/usr/bin/env bats
# Client libraries for Ruby, and the cache stores of Rails.
# bats file_tags=extended

setup() { load ../system/helper; load clients; }
teardown() { stop_all; }

ruby_script()
{
    command -v ruby >/dev/null || skip "ruby is missing: install ruby"
    serve
    passes ruby "$HERE/ruby/$1" "${@:2}"
}

@test "redis-rb" {
    ruby_script redis.rb
}

@test "Dalli" {
    ruby_script dalli.rb
}

@test "Rails' redis_cache_store" {
    ruby_script rails_cache.rb redis
}

@test "Rails with Corral's adapter" {
    ruby_script rails_cache.rb adapter
}

@test "Rails' mem_cache_store" {
    ruby_script rails_cache.rb memcached
}
