/**
 * Waits until the second copy of an instance's mirrored disks counts. Between the ops of a job that makes a
 * copy and then goes there, as `hbal -X` submits it: `replace-disks` itself ends when the copy has begun. It
 * takes no lock of the instance, but the other ops of its job do, and a repair would wait for that: so it
 * fails where nothing can be copied.
 */
import type { RunContext } from '../../engine/op-context.ts';
import { parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, diskLocks, instance_ref, needInstance, refOf } from '../common/lookup.ts';
import { awaitSecondCopy, canCopy } from './secondary-replica.ts';

const parse = parser(instance_ref);
/** Longer than `wait_for_sync` bears it, which only warns. */
const idle_ms = 30_000;

export const instanceAwaitSync: Opcode<{ readonly instance: string }> = {
  id: 'OP_INSTANCE_AWAIT_SYNC',
  version: 1,
  rights: 'internal',
  parse(input) {
    const { instance_name, instance_uuid } = parse(input);
    return { instance: refOf('instance_name', instance_name, instance_uuid) };
  },
  summary: (given) => summary('OP_INSTANCE_AWAIT_SYNC', given.instance),
  locks: () => [cluster_shared],
  locksLeft: (given, state) => diskLocks(state, given.instance, false),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const { uuid, name } = await ctx.learn('instance', () => {
      const instance = needInstance(ctx.state, given.instance);
      return { uuid: instance.uuid, name: instance.name };
    });
    const behind = await awaitSecondCopy(ctx, 'copy', uuid, () => !canCopy(ctx, uuid), idle_ms);
    if (behind !== null) throw new OpError('OpExecError', `instance ${name}: ${behind.text}`, 'wrong_state');
    return null;
  },
};
