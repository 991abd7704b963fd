/**
 * Starts an instance on its primary node, or on another node if the primary is dead. It is not an error if
 * the instance is already running.
 */

import { hasDevices } from '../../../config/devices/pools.ts';
import { halfWritten } from '../../../config/disks/overwrite.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Params } from '../../../config/model.ts';
import { fillBeParams } from '../../../config/params.ts';
import { because } from '../../../errors/error-info.ts';
import { parentSource } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { flag, integer, optional, params, parser, wrongInput } from '../../params.ts';
import { admitChange } from '../../planning/admit-change.ts';
import { admitStart } from '../../planning/pick-node.ts';
import { toPower } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  clusterOf,
  guardWouldChange,
  instance_ref,
  instanceFacts,
  isLost,
  needInstance,
  needNode,
  refOf,
} from '../common/lookup.ts';
import { checkBeParams, checkCpuMask, checkHvConflicts, checkHvParams } from '../common/param-check.ts';
import { checkPrimaryReplicas } from '../disk/check-primary.ts';
import { failOverIfStranded, locksToLeave } from '../move/dead-host.ts';
import { commitAdminState, ownForStart, startGuest } from './instance-steps.ts';
import { checkDryStart } from './start-check.ts';

const parse = parser({
  ...instance_ref,
  force: { ...optional(flag, false), unused: true },
  ignore_offline_nodes: optional(flag, false),
  hvparams: optional(params, {}),
  beparams: optional(params, {}),
  no_remember: optional(flag, false),
  /** True if automatic repair submitted the job. The job engine reserves slots for such jobs. */
  skein_repair: { ...optional(flag, false), unused: true },
  startup_paused: optional(flag, false),
  shutdown_timeout: { ...optional(integer(0, 86_400), 120), unused: true },
});

interface StartupParams {
  readonly instance: string;
  readonly ignore_offline_nodes: boolean;
  readonly hvparams: Readonly<Record<string, string | number | boolean | null>>;
  readonly beparams: Params;
  readonly no_remember: boolean;
  readonly paused: boolean;
}

export const instanceStartup: Opcode<StartupParams> = {
  id: 'OP_INSTANCE_STARTUP',
  version: 1,
  hooks: instanceHooks('instance-start', { env: paramEnv({ FORCE: 'force' }, { force: false }) }),
  rights: { kind: 'instance', verb: 'power', params: ['force', 'no_remember'] },
  parse(input) {
    const { instance_name, instance_uuid, startup_paused, ...rest } = parse(input);
    return {
      instance: refOf('instance_name', instance_name, instance_uuid),
      paused: startup_paused,
      ...rest,
      beparams: checkBeParams(rest.beparams),
    };
  },
  summary: (given) => summary('OP_INSTANCE_STARTUP', given.instance),
  locks: (given, state) => locksToLeave(state, given.instance),
  async run(ctx: RunContext, given) {
    if (!given.ignore_offline_nodes && !bringsBack(ctx)) {
      await checkPrimaryReplicas(ctx, given.instance);
      await failOverIfStranded(ctx, given.instance, 'start');
    }
    const facts = await ctx.learn('facts', async () => {
      const found = instanceFacts(ctx.state, given.instance);
      if (found.admin_state === 'offline') {
        throw new OpError(
          'OpPrereqError',
          `instance ${found.name} is marked offline; set it online first: skein instance modify --online ${found.name}`,
          'wrong_state',
        );
      }
      if (found.node_offline && !given.ignore_offline_nodes) {
        throw new OpError(
          'OpPrereqError',
          `node ${found.node_name} of instance ${found.name} is marked offline`,
          'wrong_state',
        );
      }
      const node = needNode(ctx.state, found.owner.node);
      if (isLost(node) && !found.node_offline) {
        throw new OpError(
          'OpPrereqError',
          `node ${node.name} of instance ${found.name} is ${node.health}: ${node.health_reason}`,
          'wrong_state',
          because('node-down', { node: node.name }),
        );
      }
      const incomplete = halfWritten(needInstance(ctx.state, found.uuid));
      if (incomplete !== null) throw new OpError('OpPrereqError', incomplete, 'wrong_state');
      checkTemporaryParams(ctx, found.uuid, given);
      // An instance that is marked as up already has its capacity reserved, so only a stopped one needs the
      // capacity check.
      if (found.admin_state === 'down' && !found.node_offline) {
        const [instance, is_new_load] = [needInstance(ctx.state, found.uuid), !bringsBack(ctx)];
        // The next check leaves out the placement rules, which count the spare devices.
        if (is_new_load && hasDevices(instance))
          await admitChange(ctx, 'instances', { ...instance, admin_state: 'up' });
        await admitStart(ctx, instance, is_new_load);
      }
      const guard_changes =
        found.admin_state === 'down' && guardWouldChange(ctx.state, found.uuid, ctx.wall());
      return { ...found, guard_changes };
    });
    const hvparams = checkHvParams(facts.hypervisor, given.hvparams);
    if (!facts.node_offline) ctx.intend(toPower(facts.uuid, 'start'));
    if (!facts.node_offline) await checkDryStart(ctx, facts, { hvparams, beparams: given.beparams });
    if (!given.no_remember) await commitAdminState(ctx, facts, 'up');
    if (facts.node_offline) {
      await ctx.log(
        `node ${facts.node_name} is offline; the instance was marked as up, but not started`,
        'warning',
      );
      return null;
    }
    const epoch = await ownForStart(ctx, facts, facts.guard_changes);
    await startGuest(ctx, facts, facts.owner.node, epoch, {
      hvparams,
      beparams: given.beparams,
      paused: given.paused,
      undo: true,
    });
    return null;
  },
};

/**
 * Whether the job restarts an existing guest for a repair, a takeover from a second site, an undrain or
 * maintenance. A rehearsal of such a takeover does not count, because its test copies are new guests.
 */
function bringsBack({ state, job, op }: RunContext): boolean {
  const { ops = [], reason = [] } = state.get('jobs', jobKey(job)) ?? {};
  if (ops[op]?.input['skein_repair'] === true) return true;
  const parent = parentSource(reason);
  return parent !== null && parent !== 'gnt:opcode:site_rehearse';
}

/**
 * Checks the parameters that apply to this start only. They may lower the instance's size but never raise it,
 * because capacity on this node and for a failover is reserved for the configured size.
 */
function checkTemporaryParams({ state }: RunContext, uuid: string, given: StartupParams): void {
  const { beparams } = given;
  if (Object.keys({ ...beparams, ...given.hvparams }).length === 0) return;
  const cluster = clusterOf(state);
  const instance = needInstance(state, uuid);
  const hvparams = checkHvParams(instance.hypervisor, given.hvparams);
  checkHvConflicts(cluster, { ...instance, hvparams: { ...instance.hvparams, ...hvparams } });
  if (Object.keys(beparams).length === 0) return;
  const own = fillBeParams(cluster, instance);
  for (const key of ['maxmem', 'vcpus'] as const) {
    const { [key]: value = own[key] } = beparams;
    if (typeof value !== 'number' || value > own[key])
      throw wrongInput(
        `backend parameter ${key} is ${value}, but instance ${instance.name} allows at most ${own[key]}; to raise the limit: skein instance modify -B`,
      );
  }
  checkCpuMask(cluster, {
    ...instance,
    hvparams: { ...instance.hvparams, ...hvparams },
    beparams: { ...instance.beparams, ...beparams },
  });
}
