# frozen_string_literal: true

# Sidekiq: jobs that are added at one node and worked on by a process that speaks to another.
require 'io/wait'
require_relative '../programs/setup'
require_relative 'worker'

WAIT_SECONDS = 40

def start_worker(port)
  words = ['sidekiq', '-r', File.join(__dir__, 'worker.rb'), '-c', '4']
  spawn({ 'REDIS_URL' => "redis://127.0.0.1:#{port}" }, *words, out: File::NULL)
end

def stop(workers)
  workers.each { |pid| Process.kill('TERM', pid) }
  workers.each { |pid| Process.wait(pid) }
end

def connect(port)
  Sidekiq.configure_client { |config| config.redis = { url: "redis://127.0.0.1:#{port}" } }
  Sidekiq.redis { |redis| redis.del('{failover}tries', '{failover}results') }
end

def result_of(id)
  deadline = seconds + WAIT_SECONDS
  loop do
    result = Sidekiq.redis { |redis| redis.hget('{failover}results', id) }
    return result.to_i if result
    raise "job #{id} has no result" if seconds > deadline

    sleep(0.01)
  end
end

basic = lambda do |ports|
  connect(ports.first)
  worker = start_worker(ports.last)
  begin
    20.times { |id| Double.perform_async(id, id) }
    same(Array.new(20) { |id| result_of(id) }, Array.new(20) { |id| id * 2 })
    Double.perform_in(0.5, 'later', 4)
    Double.perform_async('again', 5, true)
    same([result_of('later'), result_of('again')], [8, 10])
  ensure
    stop([worker])
  end
  "jobs, retries, delays over #{ports.size} nodes"
end

failover = lambda do |ports|
  connect(ports.first)
  workers = ports.map { |port| start_worker(port) }
  begin
    through_leader_death do |cycle|
      Double.perform_async(cycle, cycle)
      same(result_of(cycle), cycle * 2)
    end
  ensure
    stop(workers)
  end
end

run(basic: basic, failover: failover)
