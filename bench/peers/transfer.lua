-- For wrk: one transfer a request, each under a key of its own.
local count = 0
local event = '{"domain":"inventory","event":{"transfer":{"source":"item:1:%d","destination":"item:1:%d","quantity":1}}}'

function request()
  count = count + 1
  local headers = { ["Content-Type"] = "application/json", ["Idempotency-Key"] = "transfer-" .. count }
  return wrk.format("POST", nil, headers, event:format(count * 7919 % 10000, (count * 7919 + 1) % 10000))
end

function done(summary, latency)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write + errors.status + errors.timeout
  print(summary.requests * 1e6 / summary.duration, latency:percentile(50) / 1000, latency:percentile(99) / 1000, failed)
end
