# frozen_string_literal: true

# redis-rb: commands, pipelines, transactions, scripts.
require 'io/wait'
require 'redis'
require_relative '../programs/setup'

def open_client(port)
  Redis.new(host: '127.0.0.1', port: port, timeout: 30)
end

basic = lambda do |ports|
  first = open_client(ports.first)
  last = open_client(ports.last)
  first.flushall
  same(first.set('k', 'v'), 'OK')
  same(last.get('k'), 'v')
  same(first.set('lock', 'me', nx: true, px: 30_000), true)
  same(last.set('lock', 'you', nx: true, px: 30_000), false)
  same(last.pipelined { |pipe| 3.times { pipe.incr('n') } }, [1, 2, 3])
  same(first.multi { |block| [block.incr('n'), block.mapped_hmset('h', 'f' => '1')] }, [4, 'OK'])
  same(last.hgetall('h'), 'f' => '1')
  same(first.eval("return redis.call('incrby', KEYS[1], ARGV[1])", keys: ['n'], argv: [6]), 10)
  conflict = last.watch('n') do
    first.incr('n')
    last.multi { |block| block.set('n', 0) }
  end
  same(conflict, nil)
  first.rpush('l', %w[a b])
  same(last.blpop('l', timeout: 1), %w[l a])
  same(last.scan_each(match: '?').to_a.sort, %w[h k l n])
  "commands, pipelines, transactions, scripts over #{ports.size} nodes"
end

failover = lambda do |ports|
  clients = ports.map { |port| open_client(port) }
  clients.first.del('failover')
  through_leader_death { |cycle| same(clients[cycle % clients.size].incr('failover'), cycle) }
end

run(basic: basic, failover: failover)
