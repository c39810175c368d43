-- Takes one token from each bucket in KEYS, or from none. ARGV holds two numbers for each:
-- tokens per second, and the capacity. Returns 0, or the number of the first empty bucket.
--
-- A bucket is the text "TOKENS MICROSECONDS". A missing one is full, so each expires when it
-- has filled up.
local time = redis.call('TIME')
local now = time[1] * 1e6 + time[2]
local tokens = {}
for i, key in ipairs(KEYS) do
  local rate, capacity = tonumber(ARGV[2 * i - 1]), tonumber(ARGV[2 * i])
  local left, at = string.match(redis.call('GET', key) or '', '^(%S+) (%d+)$')
  tokens[i] = capacity
  if tonumber(left) then
    tokens[i] = math.min(capacity, left + math.max(0, now - at) * rate / 1e6)
  end
  if tokens[i] < 1 then
    return i
  end
end
for i, key in ipairs(KEYS) do
  local rate, capacity = tonumber(ARGV[2 * i - 1]), tonumber(ARGV[2 * i])
  local left = tokens[i] - 1
  local milliseconds = math.min(math.ceil((capacity - left) / rate * 1e3) + 1, 1e12)
  redis.call('SET', key, string.format('%.17g %.0f', left, now), 'PX', string.format('%.0f', milliseconds))
end
return 0
