/**
 * Node loads this into each agent of the lab, of any release. It writes to `probe.jsonl` in the agent's log directory when
 * the event loop was blocked, and how much was left of each lease when its renewal reached the keeper.
 */
const { appendFileSync } = require('node:fs');
const { Socket } = require('node:net');
const { uptime } = require('node:os');
const { join } = require('node:path');
const { isMainThread } = require('node:worker_threads');

const tick_ms = 10;
const least_block_ms = 20;

function watchEventLoop(note) {
  const cpuMs = () => {
    const { user, system } = process.threadCpuUsage();
    return (user + system) / 1000;
  };
  let last = { wall_ms: performance.now(), cpu_ms: cpuMs() };
  setInterval(() => {
    const now = { wall_ms: performance.now(), cpu_ms: cpuMs() };
    const blocked_ms = now.wall_ms - last.wall_ms - tick_ms;
    if (blocked_ms >= least_block_ms) note({ blocked_ms, cpu_ms: now.cpu_ms - last.cpu_ms });
    last = now;
  }, tick_ms).unref();
}

function watchLeases(note) {
  const { write } = Socket.prototype;
  let deadline_ms = 0;
  Socket.prototype.write = function (data, ...rest) {
    if (typeof data === 'string' && data.startsWith('{"type":"lease"')) {
      const renewed_ms = JSON.parse(data).deadline_ms;
      if (deadline_ms > 0 && renewed_ms > deadline_ms) note({ lease_left_ms: deadline_ms - uptime() * 1000 });
      deadline_ms = renewed_ms;
    }
    return write.call(this, data, ...rest);
  };
}

if (isMainThread && process.argv[1]?.endsWith('/agent.mjs')) {
  const file = join(process.argv[process.argv.indexOf('--log') + 1], 'probe.jsonl');
  const note = (facts) => appendFileSync(file, `${JSON.stringify({ at_ms: Date.now(), ...facts })}\n`);
  watchEventLoop(note);
  watchLeases(note);
}
