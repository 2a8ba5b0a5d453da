#!/usr/bin/env ruby
# See README.md in this folder.

require "json"
require "securerandom"

$stdout.sync = true
requests = Queue.new
lock = Mutex.new
count = 0

def reply(request, fields)
  body = { type: "#{request["body"]["type"]}_ok", in_reply_to: request["body"]["msg_id"], **fields }
  $stdout.write(JSON.generate({ src: request["dest"], dest: request["src"], body: body }) + "\n")
end

3.times do |worker|
  Thread.new do
    loop do
      request = requests.pop
      sleep(rand * 0.02)
      number = lock.synchronize { count += 1 }
      parts = [request["dest"], number, worker, Time.now.to_f, SecureRandom.hex(4)]
      reply(request, { id: parts.join("-") })
    end
  end
end

Thread.new do
  loop do
    warn "tick #{count} #{Process.clock_gettime(Process::CLOCK_MONOTONIC)}"
    sleep(rand * 0.2)
  end
end

$stdin.each_line do |line|
  request = JSON.parse(line)
  if request["body"]["type"] == "init"
    reply(request, {})
  else
    requests << request
  end
end
