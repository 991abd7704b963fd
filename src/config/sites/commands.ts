/** The commands on sites and replicated instances. */

import type { Obstacle } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { mergeUnique } from '../store/merge-unique.ts';
import { comparison_commands, forgetComparisons } from './apply-comparison.ts';
import { point_commands } from './apply-points.ts';
import { role_commands } from './apply-roles.ts';
import { site_commands } from './apply-site.ts';
import { transfer_commands } from './apply-transfer.ts';
import { isRemoved, withoutLife } from './life.ts';
import { removal_commands } from './removals.ts';

export const commands = mergeUnique([
  site_commands,
  role_commands,
  removal_commands,
  transfer_commands,
  point_commands,
  comparison_commands,
]);

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  for (const { name, pools = {} } of level < 6 ? draft.values('sites') : [])
    if (Object.keys(pools).length > 0)
      yield [16, `mappings of storage pools; remove those of site ${name} first`];
  for (const { role, absent, epoch, peer } of level < 5 ? draft.values('site_replicas') : [])
    if (role === 'primary' && peer && (absent ? peer.epoch < epoch : isRemoved(peer)))
      yield [16, 'a promotion or a restore that the other site does not know of; wait until it answers'];
}

function forgetRemovals(draft: Draft): void {
  for (const { keep_removed_s, ...site } of [...draft.values('sites')])
    if (keep_removed_s !== undefined) draft.put('sites', site.name, site);
  for (const replica of [...draft.values('site_replicas')]) {
    const { life, identity, absent, before_restores, removed_s, peer, ...rest } = replica;
    if (life || identity || absent || before_restores || removed_s || peer?.life)
      draft.put('site_replicas', rest.instance, { ...rest, peer: peer && withoutLife(peer) });
  }
}

function forgetDoubts(draft: Draft): void {
  for (const replica of [...draft.values('site_replicas')]) {
    const points = replica.points.map(({ doubt: _unknown, ...point }) => point);
    if (replica.points.some(({ doubt }) => doubt))
      draft.put('site_replicas', replica.instance, { ...replica, points });
  }
}

export function forgetAbove(draft: Draft, level: number): void {
  if (level < 7) forgetDoubts(draft);
  for (const { pools, ...site } of [...draft.values('sites')])
    if (level < 6 && pools) draft.put('sites', site.name, site);
  if (level < 5) forgetRemovals(draft);
  if (level < 5) forgetComparisons(draft);
  for (const { announced, ...site } of [...draft.values('sites')])
    if (level < 5 && announced) draft.put('sites', site.name, site);
}
