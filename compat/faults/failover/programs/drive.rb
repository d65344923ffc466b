# frozen_string_literal: true

# The workloads for configurations in Ruby. application.ts describes the lines that they print.
module Drive
  INTERVAL_MS = 200

  module_function

  def now_ms
    Process.clock_gettime(Process::CLOCK_REALTIME, :millisecond)
  end

  def say(line)
    $stdout.syswrite("#{line}\n")
  end

  # Yields the start time and the result of each call that succeeds.
  def repeat(operation)
    until File.exist?('finish')
      start_ms = now_ms
      begin
        result = operation.call(start_ms)
      rescue StandardError => e
        say("error #{now_ms} #{e.inspect}")
      else
        yield start_ms, result
      end
      sleep([0, start_ms + INTERVAL_MS - now_ms].max / 1000.0)
    end
  end

  def count(redis)
    last = 0
    repeat(->(_) { redis.incr(ENV.fetch('CASE')) }) do |start_ms, value|
      raise "an acknowledged write is lost: #{value} follows #{last}" unless value > last

      last = value
      say("counted #{value}")
      say("ok #{start_ms} #{now_ms}")
    end
  end

  def read(replica)
    repeat(->(_) { replica.get('greeting') }) do |start_ms, value|
      raise "#{value.inspect} instead of hello" unless value == 'hello'

      say("ok #{start_ms} #{now_ms}")
    end
  end

  def jobs
    repeat(->(id) { SendMail.perform_async(id) }) { |id, _| say("added #{id}") } unless Sidekiq.server?
  end
end

if defined?(Sidekiq)
  class SendMail
    include Sidekiq::Worker
    sidekiq_options queue: ENV.fetch('CASE')

    def perform(id)
      if File.exist?('hold')
        Drive.say('holding')
        sleep(0.02) while File.exist?('hold')
      end
      Drive.say("ok #{id} #{Drive.now_ms}")
    end
  end
end
