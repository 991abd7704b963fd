import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCli } from '../../testing/fake-agent.ts';
import { parametersOf } from './parameter-options.ts';

test('options are read by the type of their parameter', () => {
  const options = { maxRunningJobs: '7', userShutdown: 'yes', admission: 'refuse', masterIp: '192.0.2.1' };
  assert.deepEqual(parametersOf(options, 'modify'), {
    max_running_jobs: 7,
    enabled_user_shutdown: true,
    admission: 'refuse',
  });
  assert.deepEqual(parametersOf(options, 'init'), { master_ip: '192.0.2.1' });
  assert.throws(() => parametersOf({ candidatePoolSize: '0' }, 'modify'), /-C/);
});

test('--ha takes units for times, and only for times', () => {
  const ha = 'lease_ms=10s,renew_ms=0.2s,kill_ms=900ms,host_shutdown_ms=5m,margin_ms=3000,max_repairs=5m';
  assert.deepEqual(parametersOf({ ha }, 'modify').ha, {
    lease_ms: 10_000,
    renew_ms: 200,
    kill_ms: 900,
    host_shutdown_ms: 300_000,
    margin_ms: 3_000,
    max_repairs: '5m',
  });
});

test('--ha profile sets the timing, and other values override it', () => {
  const timing = { renew_ms: 500, lease_ms: 5_000, guard_slack_ms: 500, kill_ms: 2_000, margin_ms: 500 };
  assert.deepEqual(parametersOf({ ha: 'lease_ms=5s,profile=fast' }, 'init').ha, timing);
  assert.throws(() => parametersOf({ ha: 'profile=toString' }, 'modify'), /expected default or fast/);
});

test('list-parameters needs no agent, and fits 80 columns', async () => {
  const list = (...argv: string[]) => runCli(null, ['cluster', 'list-parameters', ...argv]);
  const { out, status } = await list();
  assert.equal(status, 0);
  assert.match(out, /\n {2}max_running_jobs \(default: 20\)\n {4}Maximum number of running jobs/);
  assert.match(out, /\n {2}lease_ms \(default: 10s\)\n/);
  for (const line of out.split('\n')) assert.ok(line.length <= 80, line);
  assert.doesNotMatch((await list('--ha')).out, /max_running_jobs/);
  const { ha, ...rest } = JSON.parse((await list('--ha', '--json')).out);
  assert.deepEqual([ha[1].name, ha[1].default, ha[1].unit, rest], ['lease_ms', 10_000, 'ms', {}]);
});
