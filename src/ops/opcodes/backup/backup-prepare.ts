/**
 * The first step of moving an instance to another cluster. It returns the handshake data that the client
 * passes on to the destination cluster.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { oneOf, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { instance_ref, instanceFacts, instanceLocks, needInstance, refOf } from '../common/lookup.ts';
import { machineNote } from '../instance/machine/sent-machine.ts';

const parse = parser({ ...instance_ref, mode: oneOf('local', 'remote') });

interface PrepareParams {
  readonly instance: string;
  readonly mode: 'local' | 'remote';
}

export const backupPrepare: Opcode<PrepareParams> = {
  id: 'OP_BACKUP_PREPARE',
  version: 1,
  rights: { kind: 'instance', verb: 'export', params: ['mode'] },
  parse(input) {
    const { instance_name, instance_uuid, mode } = parse(input);
    return { instance: refOf('instance_name', instance_name, instance_uuid), mode };
  },
  summary: (given) => summary('OP_BACKUP_PREPARE', given.instance),
  locks: (given, state) => instanceLocks(state, given.instance),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const node = await ctx.learn('node', () => instanceFacts(ctx.state, given.instance).owner.node);
    // Backups within the cluster need no keys.
    if (given.mode === 'local') return null;
    const note = machineNote(ctx.state, needInstance(ctx.state, given.instance));
    return await ctx.step('prepare', node, 'transfer.prepare', { note });
  },
};
