# frozen_string_literal: true

# The job that the Sidekiq process of main.rb works on.
require 'sidekiq'

class Double
  include Sidekiq::Worker
  sidekiq_options retry: 1
  sidekiq_retry_in { 0 }

  def perform(id, value, has_to_fail = false)
    tries = Sidekiq.redis { |redis| redis.hincrby('{failover}tries', id, 1) }
    raise 'planned' if has_to_fail && tries == 1

    Sidekiq.redis { |redis| redis.hset('{failover}results', id, value * 2) }
  end
end
