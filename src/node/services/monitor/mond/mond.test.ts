import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'node:test';
import { waitFor } from '../../../../drivers/testing/wait-for.ts';
import { createTestEnv } from '../../../../runtime/testing/env.ts';
import { guestCounters, hostCounters } from '../testing/counters.ts';
import { drbdReport } from './drbd-report.ts';
import { instanceReport } from './instance-report.ts';
import { LoadWindow } from './load-window.ts';
import type { Collector } from './report.ts';
import { answerMond } from './routes.ts';
import { startMondServer } from './server.ts';

const collectors: readonly Collector[] = [
  { name: 'cpu-avg-load', category: null, kind: 0, data: async () => 1 },
  { name: 'drbd', category: 'storage', kind: 1, data: async () => 2 },
];
const answer = (url: string) => answerMond(url, collectors, () => 1_800_000_000.123_456);

test('the URLs and the form of a report are Ganeti’s', async () => {
  const head = '{"timestamp":1800000000123456000,"name"';
  const load = `${head}:"cpu-avg-load","version":"B","format_version":1,"category":null,"kind":0,"data":1}`;
  const drbd = `${head}:"drbd","version":"B","format_version":1,"category":"storage","kind":1,"data":2}`;
  for (const [url, status, body] of [
    ['/', 200, '[1]'],
    ['/1/', 200, 'null'],
    ['/1/list/collectors', 200, '[["cpu-avg-load","default",0],["drbd","storage",1]]'],
    ['/1/report/default/cpu-avg-load?verbose=1', 200, load],
    ['/1/report/all', 200, `[${load},${drbd}]`],
    ['/1/report/default/drbd', 404, 'Unable to produce a report for the requested resource'],
    ['/2', 404, 'Resource not found'],
  ] as const)
    assert.deepEqual(await answer(url), { status, body }, url);
});

test('a port that is taken is one warning, and is used once it is free', async (t) => {
  const env = createTestEnv();
  const other = createServer().listen(0, '127.0.0.1');
  t.after(() => void other.close());
  await once(other, 'listening');
  const { port } = other.address() as AddressInfo;
  t.after(startMondServer(env, { host: '127.0.0.1', port }, answer));
  const retries = () => waitFor('the next attempt to be planned', 10_000, async () => env.timers === 1);
  await retries();
  await env.advance(60_000);
  await retries();
  assert.match(env.complaints.join('\n'), /^cannot start the monitoring agent .*EADDRINUSE.*$/);
  await once(other.close(), 'close');
  await env.advance(60_000);
  assert.equal(await (await fetch(`http://127.0.0.1:${port}/`)).text(), '[1]');
});

test('the load is the mean of the last ten minutes, sampled no more often than the interval', () => {
  const window = new LoadWindow();
  const add = (at_s: number, busy_s: number, run = 1) => {
    const guests = new Map([['u1', { ...guestCounters({ cpu_s: busy_s * 2, run }), hypervisor: 'kvm' }]]);
    window.add({ at_ms: at_s * 1000, host: hostCounters({ busy_s: [busy_s] }), guests }, 60_000);
  };
  add(0, 0);
  add(10, 10);
  assert.deepEqual([window.cpus(), window.guest('u1')], [null, null]);
  add(100, 100);
  add(700, 400);
  assert.deepEqual([window.cpus(), window.guest('u1')], [[0.5], 1]);
  add(800, 500, 2);
  assert.equal(window.guest('u1'), null);
});

test('the DRBD report has each device, and the worst status', () => {
  const text = `version: 8.4.11 (api:1/proto:86-101)
srcversion: 059B1B470318F053F5077D5 
 3: cs:StandAlone ro:Secondary/Unknown ds:Consistent/DUnknown   r-----
    ns:0 nr:0 dw:0 dr:0 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:4

10: cs:SyncTarget ro:Secondary/Primary ds:Inconsistent/UpToDate C r-----
    ns:0 nr:1924 dw:1924 dr:0 al:0 bm:0 lo:1 pe:35 ua:0 ap:0 ep:1 wo:f oos:14464
\t[=======>............] sync'ed: 40.0% (14464/16384)K
\tfinish: 0:00:07 speed: 1,920 (1,920) want: 61,440 K/sec
11: cs:Unconfigured
`;
  const { status, versionInfo, deviceInfos } = JSON.parse(
    JSON.stringify(drbdReport(text, (minor) => (minor === 10 ? 'web1' : null))),
  );
  assert.deepEqual(status, { code: 4, message: '3: the device is disconnected (StandAlone)' });
  assert.deepEqual(versionInfo, {
    version: '8.4.11',
    api: '1',
    proto: '86-101',
    srcversion: '059B1B470318F053F5077D5',
  });
  assert.partialDeepStrictEqual(deviceInfos[0], { localState: 'Consistent', instance: null });
  assert.partialDeepStrictEqual(deviceInfos[1], {
    minor: 10,
    remoteRole: 'Primary',
    replicationProtocol: 'C',
    ioFlags: 'r-----',
    instance: 'web1',
    perfIndicators: { networkReceive: 1924, pending: 35, writeOrder: 'f', outOfSync: 14_464 },
    syncStatus: {
      percentage: 40,
      progress: '14464/16384',
      timeToFinish: '00:00:07',
      speed: 1920,
      want: 61_440,
    },
  });
  assert.deepEqual(deviceInfos[2], { minor: 11, connectionState: 'Unconfigured' });
});

test('an instance is good if it is in the state that it should be in', () => {
  for (const [admin_state, state, code] of [
    ['up', 'running', 0],
    ['down', 'shutdown', 0],
    ['up', 'shutdown', 4],
    ['up', 'paused', 4],
    ['down', 'running', 4],
    ['up', 'unknown', 2],
    ['offline', 'shutdown', 2],
  ] as const) {
    const instance = { name: 'web1', uuid: 'u1', mtime: 1, admin_state };
    assert.partialDeepStrictEqual(instanceReport([{ instance, state, usage: null }]), { status: { code } });
  }
});
