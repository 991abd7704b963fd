import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StateView } from '../../../../../config/api.ts';
import { newReplica, type SiteReplica } from '../../../../../config/sites/replica.ts';
import type { SiteSurvey } from '../../../../local/sites/status/status-types.ts';
import { factsOf, now_s } from '../../testing/facts.ts';
import { entry } from './sites.ts';

const point = (age_s: number) => ({ id: 'p', time: now_s - age_s, size_bytes: 1, keep: 1, keep_until: 0 });
const primary: SiteReplica = {
  ...newReplica({ instance: 'u', site: 'dr', folder: 'web', role: 'primary', epoch: 1 }),
  schedule: { every_s: 300, keep: 3 },
  sent: point(900),
};

const cases: readonly (readonly [string, string, Partial<SiteReplica>, Partial<SiteSurvey>?])[] = [
  ['a current replica', '', {}],
  ['an old replica', 'replication-overdue', { sent: point(901) }],
  ['an old standby', 'replication-overdue', { role: 'standby', points: [point(901)] }],
  ['an instance that is no longer replicated', '', { sent: point(901), schedule: null, error: 'old' }],
  ['a first transfer', 'replication-pending', { sent: null }],
  [
    'an error of the receiver',
    'replication-failed',
    { peer: { ...primary, role: 'standby', error: 'full' } },
  ],
  ['two primaries', 'site-conflict', { peer: primary }],
  ['a promotion that the other site has not seen', '', { epoch: 2, peer: primary }],
  ['diverged disks', 'site-diverged', { role: 'diverged' }],
  [
    'a failed rehearsal',
    'rehearsal-failed',
    { role: 'standby', rehearsal: { time: 1, point: 'p', error: 'no' } },
  ],
  [
    'a standby that does not fit',
    'site-no-room',
    { role: 'standby' },
    { obstacles: new Map([['u', 'full']]) },
  ],
  ['a broken link', 'site-unreachable', {}, { link_error: 'no answer' }],
];

for (const [what, expected, changes, survey] of cases)
  test(`${what} is reported as ${expected || 'no problem'}`, () => {
    const list = (table: string) => [table === 'sites' ? { name: 'dr' } : { ...primary, ...changes }];
    const state = { list, get: () => undefined, find: () => [] } as unknown as StateView;
    const sites = new Map([['dr', { link_error: null, there: [], obstacles: null, ...survey }]]);
    assert.equal(
      entry
        .find(factsOf({ facts: { state, sites } }))
        .map(({ kind }) => kind)
        .join(),
      expected,
    );
  });
