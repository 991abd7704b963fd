/**
 * Compares the replicas of an instance's mirrored disks byte by byte while its guest runs, and fails with the
 * ranges that differ. It repairs nothing, because a comparison cannot tell which replica is wrong. Ganeti has
 * no such opcode.
 */

import { isReplicated, listTemplates } from '../../../config/disk-templates.ts';
import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { instance_ref, instanceFacts, instanceLocks, refOf } from '../common/lookup.ts';

const parse = parser({ ...instance_ref });

export const instanceVerifyDisks: Opcode<{ readonly instance: string }> = {
  id: 'OP_INSTANCE_VERIFY_DISKS',
  version: 1,
  rights: 'cluster',
  parse(input) {
    const { instance_name, instance_uuid } = parse(input);
    return { instance: refOf('instance_name', instance_name, instance_uuid) };
  },
  summary: (given) => summary('OP_INSTANCE_VERIFY_DISKS', given.instance),
  locks: (given, state) => instanceLocks(state, given.instance),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const { facts, disks } = await ctx.learn('plan', () => makePlan(ctx, given.instance));
    const wrong: string[] = [];
    for (const [index, disk] of disks.entries()) {
      const found = await ctx.step(`compare-${index}`, facts.owner.node, 'disk.compare', { disk });
      const { differing, differing_bytes, restless_bytes, compared_bytes } = found;
      const places = differing.map(({ offset, length }) => `${offset} (${length} bytes)`).join(', ');
      if (differing_bytes > 0)
        wrong.push(`disk ${index}: ${differing_bytes} bytes differ, at offset ${places}`);
      else await ctx.log(`disk ${index}: the replicas are identical (${compared_bytes} bytes compared)`);
      if (restless_bytes > 0)
        await ctx.log(
          `disk ${index}: ${restless_bytes} bytes were not compared, because the guest kept writing to them`,
          'warning',
        );
    }
    if (wrong.length === 0) return null;
    throw new OpError(
      'OpExecError',
      `the replicas of instance ${facts.name} differ: ${wrong.join('; ')}. If the replica on node ${facts.node_name} is good, rebuild the other one with: skein instance replace-disks --on-secondary ${facts.name}`,
      'wrong_state',
      because('replica-out-of-sync'),
    );
  },
};

function makePlan({ state }: RunContext, ref: string) {
  const facts = instanceFacts(state, ref);
  const disks = facts.disks.map(({ spec }) => spec.uuid);
  for (const [index, uuid] of disks.entries()) {
    const mirror = state.get('disks', uuid)?.mirror;
    if (mirror !== undefined && mirror.in_sync.length > 1) continue;
    throw new OpError(
      'OpPrereqError',
      mirror === undefined
        ? `instance ${facts.name} has disk template ${facts.disk_template}, which has no replicas to compare: expected ${listTemplates(isReplicated)}`
        : `disk ${index} of instance ${facts.name} has only one replica that is in sync, so there is nothing to compare`,
      'wrong_state',
    );
  }
  if (disks.length === 0)
    throw new OpError('OpPrereqError', `instance ${facts.name} has no disks`, 'wrong_state');
  return { facts, disks };
}
