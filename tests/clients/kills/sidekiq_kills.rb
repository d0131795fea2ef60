# The jobs of kills.py for Sidekiq. As a program, this file is the producer.
require 'sidekiq'

$stdout.sync = true
Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::FATAL
options = { url: "redis://127.0.0.1:#{ENV['REDIS_PORT']}/0", reconnect_attempts: 100, reconnect_delay: 0.02,
            reconnect_delay_max: 0.05 }
Sidekiq.configure_client { |config| config.redis = options }
Sidekiq.configure_server { |config| config.redis = options }

class Note
  include Sidekiq::Worker

  def perform(queue, number)
    $stdout.write("done #{queue} #{number}\n")
  end
end

if $PROGRAM_NAME == __FILE__
  1.step do |number|
    queue = (number % 4).zero? ? 'later' : 'now'
    sleep(rand * 2 / ENV['RATE'].to_f)
    Note.set(queue: queue).perform_async(queue, number)
    $stdout.write("added #{queue} #{number}\n")
  rescue Redis::BaseError
    next
  end
end
