/** Replicas that are out of sync. */

import { usesDiskGate } from '../../../../../config/disk-templates.ts';
import { recordedDifference } from '../../../../../config/disks/comparisons.ts';
import { stoppedSyncObstacle } from '../../../../../config/disks/stopped-sync.ts';
import { switchedTo } from '../../../../../config/disks/switched.ts';
import type { Disk, Instance, Node } from '../../../../../config/model.ts';
import { isLost } from '../../../../../ops/opcodes/common/lookup.ts';
import { stallText } from '../../../../../ops/opcodes/disk/disk-problems.ts';
import type { LiveNode } from '../../../../../ops/types.ts';
import { leftText } from '../../../../../text/resync-progress.ts';
import { replicaCauses } from '../../causes.ts';
import { aboutInstance, type Facts, isInMaintenance, isReachable, shouldRun } from '../../facts.ts';
import {
  defineProblems,
  type Found,
  maintenance_s,
  sentence,
  usual_delay_s,
  type VerifyLine,
} from '../../problem.ts';

type Finding = Found<'replica-out-of-sync'> & { readonly alert_after_s: number };

interface Behind {
  readonly instance: Instance;
  readonly disk: Disk;
  /** The node of the replica that is out of sync. */
  readonly node: Node;
  /** What the primary node reports about the resync. */
  readonly resync: NonNullable<LiveNode['mirrors']>[number] | undefined;
}

/**
 * How long it may take after a change to a mirrored disk until its node reports that the resync has begun.
 */
const resync_begins_s = 60;

const obstacleOf = ({ state }: Facts, { instance, disk }: Behind): string | null =>
  !shouldRun(instance) && usesDiskGate(disk.dev_type) ? stoppedSyncObstacle(state, instance) : null;

/** Returns why the replica is still out of sync, and what to do if waiting does not help. */
function progress(
  facts: Facts,
  behind: Behind,
): Pick<Finding, 'detail' | 'alert_after_s'> & { next?: string } {
  const { node, resync } = behind;
  const { name } = node;
  const usual = (detail: string) => ({ detail, alert_after_s: usual_delay_s });
  if (isInMaintenance(facts, node) && !node.offline)
    return { detail: `Its node ${name} is out of service.`, alert_after_s: maintenance_s };
  if (isLost(node)) return { detail: `Its node ${name} is down.`, alert_after_s: 0 };
  if (!isReachable(facts, node)) return usual(`Its node ${name} is unreachable.`);
  const next = 'Remove the cause, and the resync continues by itself. Otherwise replace the replica.';
  if (resync?.problem !== undefined)
    return { ...usual(sentence(`The resync to ${name} fails`, resync.problem)), next };
  if (resync?.stalled)
    return { ...usual(sentence(`The resync to ${name} is stalled`, stallText(resync))), next };
  if (resync !== undefined) return usual(`The resync to ${name} has ${leftText([resync])}.`);
  const obstacle = obstacleOf(facts, behind);
  return usual(`The resync to ${name} has not started${obstacle ? `, because ${obstacle}` : ''}.`);
}

/** A replica that is resyncing is a warning, and one that should be but is not is an error. */
function lineOf(facts: Facts, behind: Behind): VerifyLine {
  const { instance, disk, node, resync } = behind;
  const say = (type: 'ERROR' | 'WARNING', text: string): VerifyLine => ({
    type,
    reason: 'replica-out-of-sync',
    what: `disk/${instance.disks.indexOf(disk.uuid)} is out of sync on node ${node.name}${text}`,
  });
  if (resync?.problem !== undefined) return { ...say('ERROR', `: ${resync.problem}`), is_fallback: true };
  if (resync?.stalled)
    return say(
      'ERROR',
      `, so the instance cannot fail over, and its resync is stalled (${leftText([resync])}): ${stallText(resync)}`,
    );
  if (resync !== undefined) return say('WARNING', ` and is catching up (${leftText([resync])})`);
  const obstacle = obstacleOf(facts, behind);
  if (obstacle) return say('WARNING', ` and does not catch up because ${obstacle}`);
  const is_new = [disk, instance].some(({ mtime }) => Math.abs(facts.wall_s - mtime) < resync_begins_s);
  return is_new || !shouldRun(instance)
    ? say('WARNING', ' and has not begun to catch up yet')
    : say('ERROR', ' and is not catching up, so the instance cannot fail over');
}

function outOfSync(facts: Facts, behind: Behind): Finding {
  const { instance, disk, node } = behind;
  const common = {
    ...aboutInstance(instance),
    kind: 'replica-out-of-sync',
    causes: [...replicaCauses(facts, node, instance), `replicas-differ/${instance.name}`],
    verify: [lineOf(facts, behind)],
    since: disk.mtime,
  } as const;
  const secondary = shouldRun(instance) && facts.state.get('nodes', switchedTo(facts.state, instance) ?? '');
  if (secondary)
    return {
      ...common,
      severity: 'critical',
      text: `The primary replica of ${instance.name} has failed, so the instance uses only its secondary replica.`,
      detail: `The guest depends on both ${node.name} and ${secondary.name} until it has moved.`,
      next: `Migrate the instance to ${secondary.name}, and repair the storage of ${node.name}.`,
      alert_after_s: 0,
    };
  const { next, ...status } = progress(facts, behind);
  return {
    ...common,
    ...status,
    text: `The secondary replica of ${instance.name} is out of sync, so the instance cannot fail over.`,
    next:
      recordedDifference(facts.state, instance)?.remedy ??
      next ??
      'Wait for the resync, or replace the replica if its node will not return.',
  };
}

function find(facts: Facts): readonly Finding[] {
  const { state, live } = facts;
  const findings = state.find('disks', 'behind').flatMap((disk): Finding | [] => {
    const instance = state.get('instances', disk.instance);
    const node = state.get(
      'nodes',
      disk.mirror?.nodes.find((one) => !disk.mirror?.in_sync.includes(one)) ?? '',
    );
    if (!instance?.disks.includes(disk.uuid) || instance.forthcoming || node === undefined) return [];
    const resync = live.get(instance.owner.node)?.mirrors?.find((each) => each.disk === disk.uuid);
    return outOfSync(facts, { instance, disk, node, resync });
  });
  // The disks of an instance are merged into one problem, which gets the text of the most urgent.
  const fails = ({ verify }: Finding): number => Number(verify?.[0]?.type === 'ERROR');
  return findings.sort((a, b) => a.alert_after_s - b.alert_after_s || fails(b) - fails(a));
}

export const entry = defineProblems({
  kinds: {
    'replica-out-of-sync': {
      meaning:
        'An instance cannot fail over, because a replica is out of sync. It is critical if the primary replica has failed. The alert follows at once then, or if the node of the replica is lost.',
      remedy: 'Wait for the resync, or replace the replica.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'EINSTANCEFAULTYDISK',
      runbook: 'mirror-out-of-sync',
    },
  },
  find,
});
