# frozen_string_literal: true

# Rails' cache, kept by Corral: tags, and whole groups of keys that are deleted at once.
#
#   Rails.cache.write("shoes/1", html, tags: %w[shoes sale])    # also: fetch("shoes/1", tags: ...) { ... }
#   Rails.cache.delete_tags("shoes")      # all entries with this tag
#   Rails.cache.delete_matched("shoes/*") # all keys that begin like this
#   Rails.cache.clear                     # all keys of the namespace
#
# Each of the last three is one short command for any number of keys. On a redis server, this class does what
# RedisCacheStore does, and tags raise an error.

require "active_support"
require "active_support/cache"
require "active_support/cache/redis_cache_store"
require "active_support/core_ext/object/blank"

module Corral
  class CacheStore < ActiveSupport::Cache::RedisCacheStore
    # Stands in for the connection during one write of RedisCacheStore, and adds the tags to its SET. If they came in a
    # second command, somebody could drop them in between. Rails still does all the rest, such as handling errors.
    class TaggedWrite
      # The block sends a command, and appends the tags.
      def initialize(&sender)
        @sender = sender
      end

      def with
        yield self
      end

      # Rails calls this if it uses the gem redis.
      def set(key, value, px: nil, nx: nil)
        reply = call("SET", key, value, *(["PX", px] if px), *("NX" if nx))
        nx ? reply == "OK" : reply
      end

      # Rails calls these two if it uses the gem redis-client.
      def node_for(_key)
        self
      end

      def call(*command)
        @sender.call(command)
      end
    end

    module Groups
      def redis
        Thread.current[:corral_tagged_write] || super
      end

      # Raises an error if the node is down, as delete_matched does.
      def delete_tags(*names)
        names = names.flatten
        instrument :delete_tags, names do
          local_cache&.clear
          names.empty? || send_command("INVALIDATE", "TAG", *tag_names(names)) == "OK"
        end
      end

      def delete_matched(matcher, options = nil)
        return super unless matcher.is_a?(String) && matcher.match?(/\A[^*?\[\\]*\*\z/) && corral?

        instrument :delete_matched, namespace_key(matcher, options) do
          local_cache&.clear
          prefix = namespace_key(matcher.delete_suffix("*"), options)
          prefix.empty? ? send_command("FLUSHDB") : send_command("INVALIDATE", "PREFIX", prefix)
        end
      end

      private
        def write_entry(key, entry, tags: nil, **options)
          return super(key, entry, **options) if tags.blank?

          begin
            Thread.current[:corral_tagged_write] = TaggedWrite.new do |command|
              Thread.current[:corral_tagged_write] = nil
              send_command(*command, "TAGS", *tag_names(Array(tags)))
            end
            super(key, entry, **options)
          ensure
            Thread.current[:corral_tagged_write] = nil
          end
        end

        def write_multi_entries(entries, **options)
          return super if options[:tags].blank?

          entries.map { |key, entry| write_entry(key, entry, **options) }.all?
        end

        def tag_names(names)
          raise NotImplementedError, "tags need a connection to one address of Corral" unless corral?

          names.map { |name| namespace_key("tag:#{name}", options) }
        end

        def send_command(*command)
          with_connection { |c| c.call(*command) }
        end

        # Since Rails 7.1, the store may put a pool of its own around that of the application.
        def with_connection(&block)
          return yield(redis) unless redis.respond_to?(:with)

          redis.with { |connection| pool?(connection) ? connection.with(&block) : yield(connection) }
        end

        def pool?(connection)
          defined?(::ConnectionPool) && [::ConnectionPool, ::ConnectionPool::Wrapper].any? { |kind| kind === connection }
        end

        def corral?
          if @corral.nil?
            info = with_connection { |c| c.call("INFO", "server") if one_server?(c) }
            @corral = info.is_a?(String) && info.include?("server_name:corral")
          end
          @corral
        end

        # False for rings, clusters and wrappers that rename keys.
        def one_server?(connection)
          connection.class.ancestors.map(&:name).then do |names|
            (names.include?("Redis") || names.include?("RedisClient")) && !names.include?("Redis::Cluster")
          end
        end
    end

    include Groups

    # If Rails uses redis-client and gets the option `redis:`, it returns a store of another class.
    def self.new(*, **)
      store = super
      store.is_a?(Groups) ? store : store.extend(Groups)
    end
  end
end

# Rails derives this name from :corral_cache_store.
class ActiveSupport::Cache::CorralCacheStore < Corral::CacheStore
end
