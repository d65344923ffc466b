# frozen_string_literal: true

# What setup.mjs is for programs in JavaScript: the talk with the runner, which kills a leader while the program works.
require 'json'

CYCLES_BEFORE = 15
CYCLES_AFTER = 15
AFTER_SECONDS = 4

def say(line)
  $stdout.puts(JSON.generate(line))
  $stdout.flush
end

def same(found, expected)
  raise "#{found.inspect} instead of #{expected.inspect}" unless found == expected
end

def seconds
  Process.clock_gettime(Process::CLOCK_MONOTONIC)
end

# Runs the function of the mode with the ports, and ends the process with the result.
def run(modes)
  summary = modes.fetch(ARGV[0].to_sym).call(ARGV[1].split(',').map(&:to_i))
  say(event: 'done', summary: summary)
  exit(0)
rescue StandardError => e
  say(event: 'failed', error: e.full_message(highlight: false))
  exit(1)
end

# Calls the block again and again, before, while and after the leader dies.
def through_leader_death
  before = after = 0
  slowest = 0.0
  killed_at = nil
  while killed_at.nil? || after < CYCLES_AFTER || seconds - killed_at < AFTER_SECONDS
    killed_at = seconds if killed_at.nil? && $stdin.wait_readable(0)
    start = seconds
    yield before + after + 1
    slowest = [slowest, seconds - start].max
    if killed_at
      after += 1
    else
      before += 1
      say(event: 'ready') if before == CYCLES_BEFORE
    end
    sleep(0.005)
  end
  "#{before} cycles before and #{after} after the kill, slowest #{(slowest * 1000).round} ms"
end
