# The jobs of bench/jobs/run for Sidekiq. As a program, this file is the producer.
require 'sidekiq'

JOBS = ENV.fetch('JOBS').to_i
PRODUCERS = 4

$stdout.sync = true
Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::FATAL
options = { url: "redis://127.0.0.1:#{ENV.fetch('REDIS_PORT')}/0" }
Sidekiq.configure_client { |config| config.redis = options }
Sidekiq.configure_server { |config| config.redis = options }

class Count
  include Sidekiq::Worker
  LOCK = Mutex.new

  def perform
    LOCK.synchronize { puts 'done' if ((Count.done += 1) % JOBS).zero? }
  end

  class << self
    attr_accessor :done
  end
  self.done = 0
end

if $PROGRAM_NAME == __FILE__
  $stdin.each_line do
    Array.new(PRODUCERS) { Thread.new { (JOBS / PRODUCERS).times { Count.perform_async } } }.each(&:join)
  end
end
