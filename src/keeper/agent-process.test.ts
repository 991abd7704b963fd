/** Tests the keeper's supervision of the agent, with a real child process and a fake clock. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { max_delay_ms } from '../runtime/restart-policy.ts';
import { AgentProcess, agent_start_timeout_ms } from './agent-process.ts';
import { agent_timeout_ms } from './fence-action.ts';
import { runQueueWaitMs } from './proc-stat.ts';
import { most_excused_ms } from './processor-wait.ts';
import { until } from './testing/keeper-harness.ts';

function setUp(script: string) {
  const clock = { now_ms: 1000, waited_ms: 0 };
  const seen = { lines: [] as unknown[], gone: 0, logs: [] as string[], before: 0 };
  const agent = new AgentProcess({
    argv: [process.execPath, '-e', script],
    env: process.env,
    now_ms: () => clock.now_ms,
    guests: () => 'none',
    patienceMs: () => agent_timeout_ms,
    waitedMs: () => clock.waited_ms,
    beforeInput: () => {
      seen.before += 1;
    },
    onLine: (line) => seen.lines.push(line),
    onGone: () => {
      seen.gone += 1;
    },
    log: (message) => seen.logs.push(message),
  });
  agent.start();
  return { agent, clock, seen };
}

const greet = `const s = new (require('node:net').Socket)({ fd: Number(process.env.SKEIN_KEEPER_FD) }); s.write('{"type":"hello"}\\n');`;

test('an agent without heartbeats is restarted, unless the keeper itself was paused', async () => {
  const { agent, clock, seen } = setUp(`${greet} s.on('data', () => {});`);
  try {
    assert.equal(agent.hungAtMs(), 1000 + agent_start_timeout_ms);
    await until('hello', () => seen.lines.length === 1);
    agent.noteLease();
    assert.ok(seen.before >= 1, 'asked before the line was read');
    clock.now_ms += agent_timeout_ms + 1;
    agent.restartTimeout();
    agent.check();
    assert.equal(seen.gone, 0);
    clock.now_ms += agent_timeout_ms;
    agent.check();
    assert.equal(seen.gone, 1);
    await until('the next one greets', () => seen.lines.length === 2);
    assert.ok(seen.logs.includes('agent sent no heartbeat; killing it'));
  } finally {
    await agent.stop(2000);
  }
});

test('an agent that has greeted the keeper but has no lease yet gets the whole time for its start', async () => {
  const { agent, clock, seen } = setUp(`${greet} s.on('data', () => {});`);
  try {
    await until('hello', () => seen.lines.length === 1);
    clock.now_ms += agent_start_timeout_ms - 1;
    agent.check();
    assert.equal(seen.gone, 0);
    clock.now_ms += 1;
    agent.check();
    assert.equal(seen.gone, 1);
  } finally {
    await agent.stop(2000);
  }
});

test('a reload starts an agent at once, also during the delay after a fatal failure', async () => {
  const { agent, seen } = setUp('process.exit(70)');
  try {
    await until('its exit', () => seen.logs.includes('agent ended'));
    const timeout_ms = max_delay_ms / 2;
    agent.renew();
    await until('the exit of the next one', () => seen.gone === 2, timeout_ms);
  } finally {
    await agent.stop(2000);
  }
});

for (const [name, waited_ms, excused_ms] of [
  ['time that the agent waits for a processor does not count towards its timeout', 7_000, 7_000],
  ['an agent that never gets a processor is replaced in the end', 10 * most_excused_ms, most_excused_ms],
] as const)
  test(name, async () => {
    const { agent, clock, seen } = setUp(`${greet} s.on('data', () => {});`);
    try {
      // Time that the agent spent waiting for a CPU before its last message does not extend its timeout.
      clock.waited_ms = 5_000;
      await until('hello', () => seen.lines.length === 1);
      agent.noteLease();
      clock.waited_ms += waited_ms;
      clock.now_ms += agent_timeout_ms + excused_ms - 1;
      agent.check();
      assert.equal(seen.gone, 0);
      clock.now_ms += 1;
      agent.check();
      assert.equal(seen.gone, 1);
    } finally {
      await agent.stop(2000);
    }
  });

test('the kernel tells how long a process has waited for a processor', async () => {
  const cpu = /^Cpus_allowed_list:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))![1]!;
  const loops = [0, 1].map(() => spawn('taskset', ['-c', cpu, 'sh', '-c', 'while :; do :; done']));
  try {
    await until('one loop to wait for the other', () => runQueueWaitMs(loops[0]!.pid!) > 100);
  } finally {
    for (const loop of loops) loop.kill('SIGKILL');
  }
});

test('the agent is restarted if it closes its pipe or sends invalid JSON', async () => {
  for (const act of ['s.end();', `s.write('no json\\n');`]) {
    const { agent, seen } = setUp(`${greet} ${act} setInterval(() => {}, 1000);`);
    try {
      await until('ended and started again', () => seen.gone >= 2);
    } finally {
      await agent.stop(2000);
    }
  }
});

test('a program that does not exist is tried again with a back-off, not at once', async () => {
  const seen: string[] = [];
  const agent = new AgentProcess({
    argv: ['/no/such/agent'],
    env: process.env,
    now_ms: () => 0,
    guests: () => 'none',
    patienceMs: () => agent_timeout_ms,
    beforeInput: () => undefined,
    onLine: () => undefined,
    onGone: () => undefined,
    log: (message, fields) => void seen.push(`${message} ${fields?.restart_in_ms ?? ''}`),
  });
  agent.start();
  await until('two tries', () => seen.includes('agent ended 200'));
  await agent.stop(1000);
  assert.ok(seen.includes('agent ended 100'));
});

test('repeated exits of the agent on a full disk are logged once, and a different exit again', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-agent-'));
  const starts = join(dir, 'starts');
  writeFileSync(starts, '');
  const script = `const fs = require('node:fs'); fs.appendFileSync(${JSON.stringify(starts)}, '.');
    process.exit(fs.statSync(${JSON.stringify(starts)}).size <= 3 ? 71 : 3);`;
  const seen: string[] = [];
  const agent = new AgentProcess({
    argv: [process.execPath, '-e', script],
    env: process.env,
    now_ms: () => 0,
    most_restart_delay_ms: 20,
    guests: () => 'none',
    patienceMs: () => agent_timeout_ms,
    beforeInput: () => undefined,
    onLine: () => undefined,
    onGone: () => undefined,
    log: (message, fields) => void seen.push(`${message} ${fields?.code ?? ''}`),
  });
  agent.start();
  try {
    await until('an end for another reason', () => seen.includes('agent ended 3'));
    const first = seen.slice(0, seen.indexOf('agent ended 3') + 1);
    assert.equal(first.length, 3, first.join('; '));
    assert.equal(first[0], 'agent ended 71');
    assert.match(first[1] ?? '', /disk .* is full/);
  } finally {
    await agent.stop(1000);
    rmSync(dir, { recursive: true });
  }
});
