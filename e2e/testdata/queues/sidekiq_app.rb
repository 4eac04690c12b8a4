# A producer or a worker of Sidekiq: sidekiq_app.rb produce|work ADDRESS
ENV['REDIS_URL'] ||= "redis://#{ARGV[1]}"
exec('sidekiq', '--require', File.expand_path(__FILE__), '--concurrency', '2') if $PROGRAM_NAME == __FILE__ && ARGV[0] == 'work'

require 'sidekiq'
$stdout.sync = true
Sidekiq.logger.level = Logger::WARN

class Report
  include Sidekiq::Worker

  def perform(job) = $stdout.write("\ndone #{job}\n")
end

unless Sidekiq.server?
  acknowledged = 0
  (0..).each do |number|
    Report.perform_async("job-#{number}")
    puts "acknowledged job-#{number}"
    break if (acknowledged += 1) == 1000

    sleep 0.005
  rescue Redis::BaseError
    sleep 0.1
  end
end
