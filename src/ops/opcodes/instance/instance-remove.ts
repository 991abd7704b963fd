/**
 * Removes an instance. The guest is stopped first, then the disks are deleted, and the configuration entry is
 * removed last. If anything fails in between, the instance is still listed and the removal can be repeated.
 */

import type { StateView } from '../../../config/api.ts';
import { asAsked, permitted } from '../../../config/copies/permitted.ts';
import { type Permit, permitWithoutProof } from '../../../config/copies/rule.ts';
import { isLocal } from '../../../config/disk-templates.ts';
import { isReachableEverywhere } from '../../../config/ha/protected.ts';
import { because } from '../../../errors/error-info.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { flag, integer, optional, parser, wrongInput } from '../../params.ts';
import { toRemove } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { factsOfAny, type InstanceFacts, instance_ref, isLost, refOf } from '../common/lookup.ts';
import { announceRemoval } from '../disk/former-disks.ts';
import { failOverIfStranded, handlesDeadHosts, locksToLeave } from '../move/dead-host.ts';
import { commitOnLoss } from '../move/instance-failover.ts';
import { guardStandbyAgain } from '../site/standby/guard.ts';
import { removeSnapshots } from '../snapshot/snapshot-remove.ts';
import { type CreationConditions, checkCreation, creation_conditions } from './created-by.ts';
import { commitAdminState } from './instance-steps.ts';
import { releaseRetired } from './retired-devices.ts';

const parse = parser({
  ...instance_ref,
  shutdown_timeout: optional(integer(0, 86_400), 120),
  ignore_failures: optional(flag, false),
  ...creation_conditions,
});

interface RemoveParams extends CreationConditions {
  readonly instance: string;
  readonly shutdown_timeout: number;
  readonly ignore_failures: boolean;
}

/** Returns the permit for the next step of a removal, or throws its refusal. */
type PermitSource = () => Permit | Promise<Permit>;

const as_asked: Permit = permitWithoutProof('asked', 'the removal of an instance');

export const instanceRemove: Opcode<RemoveParams> = {
  id: 'OP_INSTANCE_REMOVE',
  version: 2,
  hooks: instanceHooks('instance-remove', {
    pre: 'leader',
    env: paramEnv({ SHUTDOWN_TIMEOUT: 'shutdown_timeout' }, { shutdown_timeout: 120 }),
  }),
  rights: { kind: 'instance', verb: 'remove' },
  parse(input) {
    const { instance_name, instance_uuid, ...rest } = parse(input);
    if (rest.skein_if_unused && rest.skein_if_created_by === null)
      throw wrongInput('skein_if_unused needs skein_if_created_by');
    return { instance: refOf('instance_name', instance_name, instance_uuid), ...rest };
  },
  summary: (given) => summary('OP_INSTANCE_REMOVE', given.instance),
  locks: (given, state) => locksToLeave(state, given.instance),
  effectOnGuest: () => 'ownership',
  async run(ctx: RunContext, given) {
    checkCreation(ctx, given.instance, given);
    if (!given.ignore_failures) await failOverIfStranded(ctx, given.instance, 'removal');
    const facts = await ctx.learn('facts', () => factsOfAny(ctx.state, given.instance));
    ctx.intend(toRemove(facts.uuid));
    if (facts.forthcoming) {
      await removeFromConfig(ctx, facts, as_asked);
      ctx.pointOfNoReturn();
      return null;
    }
    if (facts.admin_state !== 'offline') await commitAdminState(ctx, facts, 'down');
    const { uuid, name, hypervisor, owner } = facts;
    const guest = { instance: uuid, name, hypervisor };
    // Stopping and cleaning up are one step, because each additional step makes the user wait longer.
    const stop = { ...guest, timeout_ms: given.shutdown_timeout * 1000, cleanup: true };
    const stopped = await ctx.step('stop', owner.node, 'instance.stop', stop, { tolerate_lost: true });
    guardStandbyAgain(ctx);
    if (stopped === null) {
      if (!given.ignore_failures && mayAbandonDisks(ctx, facts)) return abandonDisks(ctx, facts);
      const text = `node ${facts.node_name} is down, so nothing was removed from it`;
      if (!given.ignore_failures) {
        throw new OpError(
          'OpExecError',
          `${text}; ${replicaAdvice(ctx.state, facts)}to remove instance ${facts.name} from the configuration anyway: skein instance remove --ignore-failures ${facts.name}`,
          'environment_error',
          because('node-lost'),
        );
      }
      await ctx.log(text, 'warning');
      ctx.pointOfNoReturn();
    } else {
      // There is no rollback from here on, because the instance may already have lost a disk.
      ctx.pointOfNoReturn();
      await releaseRetired(ctx, facts, 'stopped-');
      await removeEverything(ctx, facts, () => as_asked, stopped.cleaned === true, given.ignore_failures);
    }
    await removeFromConfig(ctx, facts, as_asked);
    return null;
  },
};

const mayAbandonDisks = ({ state }: RunContext, { admin_state, disks }: InstanceFacts): boolean =>
  admin_state !== 'up' &&
  disks.length > 0 &&
  disks.every(({ template }) => isLocal(template)) &&
  handlesDeadHosts(state);

/** Removes a stopped instance whose disks only its dead host could delete. */
async function abandonDisks(ctx: RunContext, facts: InstanceFacts): Promise<null> {
  const { uuid, owner } = facts;
  await commitOnLoss(ctx, owner.node, facts, (evidence) =>
    asAsked({
      type: 'instance-remove',
      time: ctx.wall(),
      uuid,
      if_epoch: owner.epoch,
      evidence,
    }),
  );
  ctx.pointOfNoReturn();
  await announceRemoval(ctx, facts.disks, [owner.node]);
  return null;
}

async function removeFromConfig(
  ctx: RunContext,
  { uuid, owner }: InstanceFacts,
  permit: Permit,
): Promise<void> {
  await ctx.commit('remove', [
    permitted(permit, { type: 'instance-remove', time: ctx.wall(), uuid, if_epoch: owner.epoch }),
  ]);
}

/**
 * Removes an instance whose guest has been stopped for good. Call it after the opcode's point of no return.
 * @param permit Called again before each deletion, because the one before it may have taken long.
 */
export async function removeStopped(
  ctx: RunContext,
  facts: InstanceFacts,
  permit: PermitSource,
  ignore_failures: boolean,
): Promise<void> {
  const first = await permit();
  await removeEverything(ctx, facts, permit, false, ignore_failures);
  await removeFromConfig(ctx, facts, first);
}

async function removeEverything(
  ctx: RunContext,
  facts: InstanceFacts,
  permit: PermitSource,
  cleaned: boolean,
  ignore_failures: boolean,
): Promise<void> {
  const { uuid, name, hypervisor, owner } = facts;
  const attempt = async (what: string, work: () => Promise<unknown>): Promise<void> => {
    try {
      await work();
    } catch (error) {
      if (!ignore_failures || !(error instanceof OpError)) throw error;
      await ctx.log(`could not remove ${what}: ${error.message}`, 'warning');
    }
  };
  // A lost node is tolerated here, because the guest has ended and only its sockets and logs would remain.
  if (!cleaned)
    await attempt('the guest', () =>
      ctx.step(
        'cleanup',
        owner.node,
        'instance.cleanup',
        { instance: uuid, name, hypervisor },
        { tolerate_lost: true },
      ),
    );
  const { snapshots } = facts;
  if (snapshots !== undefined) {
    await ctx.log(`removing ${counted(snapshots.length, 'snapshot')} of instance ${name}`);
    await permit();
    await removeSnapshots(ctx, snapshots);
  }
  if (facts.disks.some(({ others = [] }) => others.length > 0)) {
    const given = await permit();
    await attempt('a secondary replica', () => removeSecondCopies(ctx, facts, given, ignore_failures));
  }
  for (const disk of facts.disks) {
    await permit();
    await attempt(`disk ${disk.spec.index}`, () => removeDisk(ctx, owner.node, disk));
  }
}

const second_copies_timeout_ms = 60_000;

/**
 * Marks the secondary replicas as stale in the configuration before anything is deleted, and waits for their
 * hosts to delete them.
 */
async function removeSecondCopies(
  ctx: RunContext,
  facts: InstanceFacts,
  permit: Permit,
  skip_lost: boolean,
): Promise<void> {
  const { uuid, name, owner } = facts;
  const time = ctx.wall();
  await ctx.commit('drop-second', [
    permitted(permit, { type: 'mirror-secondary', time, uuid, if_epoch: owner.epoch, node: null }),
  ]);
  const left = () =>
    facts.disks.flatMap(({ spec }) => ctx.state.get('disks', spec.uuid)?.mirror?.stale ?? []);
  const dead = await ctx.learn('second-gone', async () => {
    const leaves_dead = !skip_lost && handlesDeadHosts(ctx.state);
    const isSkipped = (node_uuid: string): boolean => {
      const node = ctx.state.get('nodes', node_uuid);
      if (leaves_dead && ctx.ports.evidence(node_uuid) !== null) return true;
      return skip_lost && node !== undefined && isLost(node);
    };
    await ctx.until(
      () => left().every(isSkipped),
      second_copies_timeout_ms,
      'the secondary replicas to be removed',
    );
    if (left().length === 0) return null;
    const names = [...new Set(left())].map((node) => ctx.state.get('nodes', node)?.name ?? node);
    if (leaves_dead && left().every(isSkipped)) return [...new Set(left())];
    const outcome = skip_lost
      ? 'remain there; skein cluster verify lists them when the node is back'
      : `are not removed yet and will be when the node is reachable; to remove the instance anyway: skein instance remove --ignore-failures ${name}`;
    throw new OpError(
      'OpExecError',
      `the replicas of instance ${name} on ${names.join(' and ')} ${outcome}`,
      'environment_error',
      skip_lost ? undefined : because('replicas-not-removed', { instance: name }),
    );
  });
  await announceRemoval(ctx, facts.disks, dead ?? []);
}

/** If a node cannot delete a disk on shared storage, at most this many other nodes are asked to do it. */
const max_substitutes = 3;

/**
 * Deletes one disk. If its node fails, it is unknown whether the disk is gone, so for shared storage another
 * node deletes it.
 */
async function removeDisk(
  ctx: RunContext,
  node: string,
  { template, spec }: InstanceFacts['disks'][number],
): Promise<void> {
  const name = `remove-disk-${spec.index}`;
  const args = { template, disk: spec };
  try {
    await ctx.step(name, node, 'disk.remove', args);
    return;
  } catch (error) {
    if (!(error instanceof OpError) || !isReachableEverywhere({ disk_template: template }, [])) throw error;
    const others = await ctx.learn(`${name}-others`, () =>
      ctx.state
        .list('nodes')
        .filter(({ uuid }) => uuid !== node && ctx.ports.live(uuid) !== undefined)
        .slice(0, max_substitutes)
        .map(({ uuid }) => uuid),
    );
    let failure = error;
    for (const [at, other] of others.entries()) {
      try {
        await ctx.step(`${name}-other-${at}`, other, 'disk.remove', args);
        return;
      } catch (next) {
        if (!(next instanceof OpError)) throw next;
        failure = next;
      }
    }
    throw failure;
  }
}

/**
 * Returns a hint that another node still has a replica, or ''. A user who removes an instance because its
 * node is down may not know that it can be rescued.
 */
function replicaAdvice(state: StateView, { uuid, name, owner }: InstanceFacts): string {
  const mirrors =
    state.get('instances', uuid)?.disks.flatMap((disk) => state.get('disks', disk)?.mirror ?? []) ?? [];
  const holders = mirrors.flatMap(({ nodes, kept = [] }) => [...nodes, ...kept.map(({ node }) => node)]);
  const holder = state.get('nodes', holders.find((node) => node !== owner.node) ?? '');
  return holder === undefined
    ? ''
    : `node ${holder.name} still has a replica, and skein instance why ${name} says how to use it; `;
}
