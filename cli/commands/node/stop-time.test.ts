import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { rowsHandler, runCli, startFakeAgent } from '../../testing/fake-agent.ts';
import { unit_timeout_s } from './stop-time.ts';

const agent = await startFakeAgent();
after(() => agent.close());
agent.handle('status', () => ({ name: 'n1' }));
const drop_in = join(agent.dir, 'system/skeind.service.d/zz-stop-time.conf');
let during_stop = '';
agent.handle('host.prepare-shutdown', () => {
  during_stop = existsSync(drop_in) ? readFileSync(drop_in, 'utf8') : '';
  return { job: null };
});

const notified = join(agent.dir, 'notified');
writeFileSync(join(agent.dir, 'systemd-notify'), `#!/bin/sh\necho "$@" >${notified}\n`, { mode: 0o755 });
const in_unit = { NOTIFY_SOCKET: join(agent.dir, 'notify'), PATH: agent.dir };

/**
 * Runs `node go-down`. Returns the time limit that the agent receives, the notification that systemd
 * receives, and whether the command printed a warning.
 */
async function goDown(minutes: number | null, env: Record<string, string>): Promise<readonly unknown[]> {
  writeFileSync(notified, '');
  agent.handle('query', (request) => {
    if (minutes === null) throw new Error('no answer');
    return rowsHandler({ cluster: [{ ha: { host_shutdown_ms: minutes * 60_000 } }] })(request);
  });
  const { status, err } = await runCli(agent.socket, ['node', 'go-down'], { env });
  assert.equal(status, 0, err);
  return [
    agent.requests.at(-1)?.params['time_limit'],
    readFileSync(notified, 'utf8').trim(),
    /WARNING/.test(err),
  ];
}

test('the systemd unit has the stop timeout that go-down assumes, and lets go-down extend it', () => {
  const unit = readFileSync(new URL('../../../scripts/skeind.service', import.meta.url), 'utf8');
  assert.match(unit, new RegExp(`^TimeoutStopSec=${unit_timeout_s / 60}min$`, 'm'));
  assert.match(unit, /^NotifyAccess=exec$/m);
});

test('a longer limit makes systemd wait for the moves and the shutdowns', async () => {
  assert.deepEqual(await goDown(15, in_unit), [900, 'EXTEND_TIMEOUT_USEC=1200000000', false]);
});

test('the moves end early enough for the time that systemd gives', async () => {
  assert.deepEqual(await goDown(60, in_unit), [1320, 'EXTEND_TIMEOUT_USEC=1620000000', true]);
  assert.deepEqual(await goDown(15, { ...in_unit, PATH: join(agent.dir, 'none') }), [300, '', true]);
});

test('nothing changes with the default limit, with an unknown one, or outside of the unit', async () => {
  assert.deepEqual(await goDown(5, in_unit), [undefined, '', false]);
  assert.deepEqual(await goDown(null, in_unit), [undefined, '', false]);
  assert.deepEqual(await goDown(60, { PATH: agent.dir }), [undefined, '', false]);
});

test('the unit itself has the longer timeout during the stop, in case systemd is reloaded', async () => {
  await goDown(15, in_unit);
  assert.match(during_stop, /^TimeoutStopSec=1200s$/m);
  assert.ok(!existsSync(drop_in));
});

test('the agent is told whether go-down runs as the stop command of the service', async () => {
  for (const env of [{}, { SERVICE_RESULT: 'success' }]) {
    await goDown(5, env as Record<string, string>);
    assert.equal(agent.requests.at(-1)?.params['is_service_stopping'], 'SERVICE_RESULT' in env);
  }
});
