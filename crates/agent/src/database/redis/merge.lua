-- Decides and applies a batch of diverged writes, as `Step::decide` does for the SDK. `merge.rs`
-- builds ARGV, and defines `check`. Redis has no rollback, so all checks come before the first write.
--
-- A verdict is a letter: m (merged), s (superseded), d (discarded), or h (held) with its reason.
-- luacheck: read globals ARGV redis check

local ARGV, call, try, tonumber = ARGV, redis.call, redis.pcall, tonumber
local is_dry_run, ledger, ledger_id = ARGV[1] == 'dry', ARGV[2], ARGV[3]
local selected

local function select_db(db)
  if db ~= selected then
    call('SELECT', db)
    selected = db
  end
end

local function parse_edit(at)
  local last = at + 7 + ARGV[at + 7]
  local name, key = ARGV[at + 8], ARGV[at + 9]
  local edit = {
    action = ARGV[at], db = ARGV[at + 1], operand = tonumber(ARGV[at + 2]), min = tonumber(ARGV[at + 3]),
    max = tonumber(ARGV[at + 4]), assumed = tonumber(ARGV[at + 5]), key = key, first = at + 8, last = last,
    id = ARGV[at + 1] .. ' ' .. key, expires = ARGV[at + 6],
  }
  -- The prefix marks the rule `unchanged`, whose repeated commands set the time themselves.
  if edit.expires:sub(1, 1) == 'u' then
    edit.needs_unchanged, edit.ends_at, edit.expires = true, tonumber(edit.expires:sub(2)), ''
  end
  if name == 'HSET' or name == 'HINCRBY' then
    edit.field, edit.reader = ARGV[at + 10], 'HGET'
  elseif name == 'ZADD' or name == 'ZINCRBY' then
    edit.field, edit.reader = ARGV[last], 'ZSCORE'
    for n = at + 10, last - 2 do edit.only_rises = edit.only_rises or ARGV[n]:upper() == 'GT' end
  end
  return edit, last + 1
end

-- The stored number: nil if there is none, and NaN if the command could not use it.
local function read_number(edit)
  local text
  if edit.field then text = try(edit.reader, edit.key, edit.field) else text = try('GET', edit.key) end
  if not text then return nil end
  if type(text) ~= 'string' then return 0 / 0 end
  local needs_integer = edit.action == 'add' and edit.reader ~= 'ZSCORE'
  if needs_integer and text ~= '0' and not text:find('^-?[1-9]%d*$') then return 0 / 0 end
  return tonumber(text) or 0 / 0
end

local function is_precise(number)
  return number < 2 ^ 53 and number > -2 ^ 53
end

-- Whether a `SET` has `KEEPTTL`, the only option of one word that Redis replicates.
local function keeps_time(edit)
  return edit.last == edit.first + 3
end

local SETS_EXPIRY = { PEXPIREAT = true, PERSIST = true }

-- Sets the edit's `before` and `after`. Returns a reason if it cannot be applied.
local function propose(edit, numbers)
  if not pcall(select_db, edit.db) then return 'the primary lacks its database' end
  local is_known, is_allowed = pcall(redis.acl_check_cmd, unpack(ARGV, edit.first, edit.last))
  if is_known and is_allowed and ARGV[edit.first] == 'DEL' then
    is_known, is_allowed = pcall(redis.acl_check_cmd, 'UNLINK', edit.key)
  end
  if not (is_known and is_allowed) then return "the agent's user may not run its command" end
  if edit.action == 'union' and type(try('SCARD', edit.key)) ~= 'number' then return 'the key is not a set' end
  -- The former primary had renewed the key in time, so its data would be lost without a word.
  local is_written = edit.assumed or numbers['+' .. edit.id]
  if SETS_EXPIRY[ARGV[edit.first]] and not is_written and call('EXISTS', edit.key) == 0 then
    return 'the leader no longer has the key: it has expired there, or was deleted'
  end
  numbers['+' .. edit.id] = true
  -- Times are only extended, and the later write may be held: either choice could be wrong.
  local name = ARGV[edit.first]
  local removes_time = name == 'PERSIST' or name == 'SET' and edit.last == edit.first + 2
  if removes_time and edit.expires ~= '' and call('PTTL', edit.key) >= 0 then
    return 'it removes an expiry time, and the tail sets one again later'
  end
  if edit.action == 'extend' then edit.loses = call('PTTL', edit.key) == -1 end
  local after = edit.operand
  if not after then return nil end
  edit.cell = edit.field and #edit.field .. ':' .. edit.field .. edit.id or edit.id
  local before = numbers[edit.cell] or edit.assumed or read_number(edit)
  if before and edit.action == 'add' then
    after = before + after
  elseif before and edit.action == 'max' and before >= after then
    local sets_time = name == 'SET' and not keeps_time(edit)
    local leaders = sets_time and call('PEXPIRETIME', edit.key) or -1
    edit.renews = leaders >= 0 and leaders < (tonumber(edit.expires) or math.huge)
    edit.keeps_value, edit.is_outbid = true, before > after
    after, edit.loses = before, edit.is_outbid and not edit.renews
  elseif before and edit.only_rises then
    after = math.max(before, after)
  end
  if not (is_precise(before or 0) and is_precise(edit.operand) and is_precise(after)) then
    return 'the value is not a number below 2^53, or not an integer where the command needs one'
  end
  edit.before, edit.after, numbers[edit.cell] = before, after, after
end

local READS = ' EXISTS GET HEXISTS HGET HGETALL HLEN HMGET LINDEX LLEN LRANGE MGET PTTL SCARD SISMEMBER SMEMBERS '
  .. 'STRLEN TTL TYPE XLEN ZCARD ZCOUNT ZRANGE ZSCORE '

local function read_only(name, ...)
  if not READS:find(' ' .. name:upper() .. ' ', 1, true) then error('it may not call ' .. name, 0) end
  return call(name, ...)
end

-- Runs the service's own check. Returns a reason if that objects.
local function run_check(edits)
  local changes = {}
  for n, edit in ipairs(edits) do
    changes[n] = {
      db = tonumber(edit.db), key = edit.key, field = edit.field, before = edit.before, after = edit.after,
      command = { unpack(ARGV, edit.first, edit.last) },
    }
  end
  select_db(edits[1].db)
  -- Valkey's scripts know `redis` as `server` too.
  local has_run, result, why = pcall(check, changes, { call = read_only }, { call = read_only })
  selected = nil
  if not result and why then result = tostring(why) end
  if has_run and (result == nil or result == true) then return nil end
  local reason = type(result) == 'table' and result.err or result ~= '' and result or 'the check refuses it'
  -- The agent's decoder limits the asterisks in a reply.
  return ((has_run and '' or 'the check fails: ') .. tostring(reason):sub(1, 500):gsub('%*', '\1'))
end

local SCANS_LIST, SCANNED_MAX = { LREM = true, LINSERT = true }, 5000000

-- Such a write may be what made the former primary hang.
local function scans_too_much(edits)
  local items = 0
  for _, edit in ipairs(edits) do
    if SCANS_LIST[ARGV[edit.first]] then
      select_db(edit.db)
      items = items + (tonumber(try('LLEN', edit.key)) or 0)
    end
  end
  return items > SCANNED_MAX
end

-- A time in the past would delete the key amid its commands, and the next would create it anew.
local function expires_too_soon(edits)
  for _, edit in ipairs(edits) do
    if edit.ends_at then
      local now = call('TIME')
      if edit.ends_at <= (now[1] + 1) * 1000 + now[2] / 1000 then return 'its key has expired, or is about to' end
    end
  end
end

local function decide(edits, held)
  local numbers, loses, is_outbid, has_other_rule = {}, true, false, false
  for _, edit in ipairs(edits) do
    local reason = held[edit.id] or propose(edit, numbers)
    if reason then return 'h' .. reason end
    loses = loses and edit.loses
    is_outbid = is_outbid or edit.is_outbid
    has_other_rule = has_other_rule or edit.action ~= 'max' and edit.action ~= 'extend'
  end
  if loses then return 's' end
  if scans_too_much(edits) then return 'hit scans so many list items that the primary would stall' end
  if is_outbid and has_other_rule then
    return "hthe leader's value supersedes only a part of this transaction"
  end
  for _, edit in ipairs(edits) do
    local number = edit.cell and numbers[edit.cell]
    if number and edit.min and number < edit.min then
      return ('h%.16g would be below the minimum %.16g'):format(number, edit.min)
    elseif number and edit.max and number > edit.max then
      return ('h%.16g would be above the maximum %.16g'):format(number, edit.max)
    end
  end
  local reason = check and run_check(edits) or expires_too_soon(edits)
  return reason and 'h' .. reason or 'm'
end

-- `SET` would free a large collection while all clients wait.
local function unlink_collection(key)
  if type(try('STRLEN', key)) == 'number' then return end
  local at = call('PEXPIRETIME', key)
  call('UNLINK', key)
  call('SET', key, '')
  if at > 0 then call('PEXPIREAT', key, ('%d'):format(at)) end
end

local function apply(edit)
  select_db(edit.db)
  if edit.action == 'repeat' and ARGV[edit.first] == 'SET' then unlink_collection(edit.key) end
  if edit.action == 'extend' then return call('PEXPIREAT', edit.key, ARGV[edit.last], 'GT') end
  local expires = edit.expires ~= ''
  -- Skip the PERSIST: the tail's later expiry is applied with GT, which ignores a key without one.
  if expires and ARGV[edit.first] == 'PERSIST' then return nil end
  if edit.keeps_value then
    if not edit.renews then return nil end
    return expires and call('PEXPIREAT', edit.key, edit.expires, 'GT') or call('PERSIST', edit.key)
  end
  -- Only a key that has none of the leader's data gets a time. Others keep the later one.
  local gets_time = expires and call('EXISTS', edit.key) == 0
  if expires and not gets_time and ARGV[edit.first] == 'SET' then
    call('SET', edit.key, ARGV[edit.first + 2], 'KEEPTTL')
    return keeps_time(edit) or call('PEXPIREAT', edit.key, edit.expires, 'GT')
  end
  -- A large value is freed in the background.
  if ARGV[edit.first] == 'DEL' then return call('UNLINK', edit.key) end
  call(unpack(ARGV, edit.first, edit.last))
  if gets_time then call('PEXPIREAT', edit.key, edit.expires) end
end

-- The ledger comes first: a server that is full or fenced refuses only a script's first write.
local function commit(position, verdict, edits)
  select_db('0')
  call('HSET', ledger, position, verdict)
  for n, edit in ipairs(edits) do
    if not edit.loses and not pcall(apply, edit) then
      verdict = ('hRedis has refused change %d; those before it are applied'):format(n)
      select_db('0')
      call('HSET', ledger, position, verdict)
      break
    end
  end
  -- The next check may read a key that has expired. Its deletion must not count as this write's.
  if check then
    select_db('0')
    call('HSET', ledger, 'end', position)
  end
  return verdict
end

local function merge(at, edits, held)
  local position, verdict = ARGV[at], ARGV[at + 1]
  select_db('0')
  local known = call('HGET', ledger, position)
  if known and (known:sub(1, 1) ~= 'h' or verdict ~= 'd') then return known end
  -- The reason says which changes stay applied.
  if known and not is_dry_run then return commit(position, 'd' .. known:sub(2), edits) end
  if verdict == '' then verdict = decide(edits, held) end
  if #verdict > 1 or verdict == 'h' then return verdict end
  if not is_dry_run then return commit(position, verdict, edits) end
  for _, edit in ipairs(edits) do
    verdict = verdict .. (edit.after and ('%.17g '):format(edit.after) or ' ')
  end
  return verdict
end

-- A key can expire after `EXEC` has checked the watched keys. Reading it then deletes it.
local function has_just_expired(edit)
  if not pcall(select_db, edit.db) then return false end
  local keys = call('DBSIZE')
  return call('EXISTS', edit.key) == 0 and call('DBSIZE') < keys
end

-- Without its ledger, a merge that begins again would apply writes twice.
select_db('0')
if ledger_id ~= '' and call('HGET', ledger, '0.0') ~= ledger_id then
  return redis.error_reply('ERR the ledger is gone')
end

local writes, held, at = {}, {}, 4
while ARGV[at] do
  local edits, next_at = { at = at }, at + 3
  for n = 1, tonumber(ARGV[at + 2]) do
    edits[n], next_at = parse_edit(next_at)
    if edits[n].needs_unchanged and has_just_expired(edits[n]) then
      held[edits[n].id] = 'the key has changed since the fork'
    end
  end
  writes[#writes + 1], at = edits, next_at
end

local verdicts = {}
for n, edits in ipairs(writes) do
  verdicts[n] = merge(edits.at, edits, held)
  -- A write with edits was discarded by another node's copy of the tail.
  if verdicts[n]:find('^[dh]') then
    for _, edit in ipairs(edits) do held[edit.id] = 'an earlier write to its key is not merged' end
  end
end
return verdicts
