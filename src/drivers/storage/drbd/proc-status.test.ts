import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseStatus } from './proc-status.ts';

/** The contents of /proc/drbd, recorded on Linux 6.1. */
const recorded = `version: 8.4.11 (api:1/proto:86-101)
srcversion: 059B1B470318F053F5077D5 

 1: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----
    ns:0 nr:0 dw:0 dr:0 al:8 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:0
 2: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s-----
    ns:0 nr:0 dw:0 dr:0 al:8 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:0
 3: cs:StandAlone ro:Secondary/Unknown ds:Consistent/DUnknown   r-----
    ns:0 nr:0 dw:0 dr:0 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:4

10: cs:SyncTarget ro:Secondary/Secondary ds:Inconsistent/UpToDate C r-----
    ns:0 nr:1924 dw:1924 dr:0 al:0 bm:0 lo:1 pe:35 ua:0 ap:0 ep:1 wo:f oos:14464
\t[=======>............] sync'ed: 40.0% (14464/16384)K
\tfinish: 0:00:07 speed: 1,920 (1,920) want: 61,440 K/sec
11: cs:Unconfigured
`;

test('each minor has its own status', () => {
  const rows = [1, 2, 3, 10, 11].map((minor) => Object.values(parseStatus(recorded, minor)!));
  assert.deepEqual(rows, [
    ['primary', 'up-to-date', 'connected', 'secondary', 'up-to-date', false, 0],
    ['primary', 'up-to-date', 'connecting', null, null, true, 0],
    ['secondary', 'consistent', 'standalone', null, null, false, 4096],
    ['secondary', 'inconsistent', 'sync-target', 'secondary', 'up-to-date', false, 14464 * 1024],
    ['secondary', 'detached', 'standalone', null, null, false, 0],
  ]);
});

test('a minor that is not listed is down', () => {
  assert.equal(parseStatus(recorded, 0), null);
  assert.equal(parseStatus('', 1), null);
});

test('an unknown state is an error', () => {
  assert.throws(() => parseStatus(recorded.replace('ds:UpToDate', 'ds:Other'), 1), /cannot understand/);
});
