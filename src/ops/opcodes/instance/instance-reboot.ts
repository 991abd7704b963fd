/**
 * Reboots an instance, with Ganeti's reboot types. `hard` and `full` shut the guest down cleanly and start it
 * with its current parameters. `soft` resets the guest without a shutdown, so it keeps the parameters that it
 * was started with. An instance that is not running is started.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { flag, integer, oneOf, optional, parser } from '../../params.ts';
import { toPower } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { guardWouldChange, instance_ref, instanceFacts, refOf } from '../common/lookup.ts';
import { locksToLeave } from '../move/dead-host.ts';
import { checkRestart } from '../move/target-check.ts';
import { instanceStartup } from './instance-startup.ts';
import { ownForStart, startGuest, stopGuest } from './instance-steps.ts';
import { checkDryStart } from './start-check.ts';

const parse = parser({
  ...instance_ref,
  shutdown_timeout: optional(integer(0, 86_400), 120),
  ignore_secondaries: { ...optional(flag, false), unused: true },
  reboot_type: oneOf('soft', 'hard', 'full'),
});

interface RebootParams {
  readonly instance: string;
  readonly shutdown_timeout: number;
  readonly reboot_type: 'soft' | 'hard' | 'full';
}

export const instanceReboot: Opcode<RebootParams> = {
  id: 'OP_INSTANCE_REBOOT',
  version: 3,
  hooks: instanceHooks('instance-reboot', {
    env: paramEnv(
      {
        IGNORE_SECONDARIES: 'ignore_secondaries',
        REBOOT_TYPE: 'reboot_type',
        SHUTDOWN_TIMEOUT: 'shutdown_timeout',
      },
      { shutdown_timeout: 120, ignore_secondaries: false },
    ),
  }),
  rights: { kind: 'instance', verb: 'power', params: ['reboot_type', 'ignore_secondaries'] },
  parse(input) {
    const { instance_name, instance_uuid, shutdown_timeout, reboot_type } = parse(input);
    return { instance: refOf('instance_name', instance_name, instance_uuid), shutdown_timeout, reboot_type };
  },
  summary: (given) => summary('OP_INSTANCE_REBOOT', given.instance),
  locks: (given, state) => locksToLeave(state, given.instance),
  async run(ctx: RunContext, given) {
    const facts = await ctx.learn('facts', () => {
      const found = instanceFacts(ctx.state, given.instance);
      if (found.admin_state === 'offline') {
        throw new OpError(
          'OpPrereqError',
          `instance ${found.name} is marked offline; set it online first: skein instance modify --online ${found.name}`,
          'wrong_state',
        );
      }
      if (found.node_offline) {
        throw new OpError(
          'OpPrereqError',
          `node ${found.node_name} of instance ${found.name} is marked offline`,
          'wrong_state',
        );
      }
      // The node uses this key to recognize a repeated request for the same reset. It includes the time,
      // because job IDs may be reused after a cluster recovery.
      const key = `${ctx.job}.${ctx.op}@${ctx.wall()}`;
      return { ...found, key, guard_changes: guardWouldChange(ctx.state, found.uuid, ctx.wall()) };
    });
    ctx.checkCanceled();
    const { uuid, name, hypervisor, owner, key } = facts;
    if (facts.admin_state === 'down') {
      await ctx.log(`instance ${name} is stopped; starting it`);
      return instanceStartup.run(
        ctx,
        instanceStartup.parse({ OP_ID: instanceStartup.id, instance_name: uuid }),
      );
    }
    ctx.intend(toPower(uuid, 'restart'));
    if (given.reboot_type !== 'soft') await checkRestart(ctx, facts);
    else await checkDryStart(ctx, facts);
    // An interrupted reboot must continue until the guest runs again, and is never rolled back.
    ctx.pointOfNoReturn();
    if (given.reboot_type === 'soft') {
      const args = { instance: uuid, name, hypervisor, key };
      if ((await ctx.step('reset', owner.node, 'instance.reset', args)) !== 'not-running') return null;
    }
    if (!(await stopGuest(ctx, facts, given.shutdown_timeout))) {
      throw new OpError(
        'OpExecError',
        `node ${facts.node_name} went down while instance ${name} was being stopped`,
        'environment_error',
      );
    }
    const epoch = await ownForStart(ctx, facts, facts.guard_changes);
    await startGuest(ctx, facts, owner.node, epoch, { hvparams: {}, paused: false, undo: false });
    return null;
  },
};
