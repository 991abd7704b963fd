/**
 * Decides whether a reachable host is switched off, so that its guests can leave a share that hangs only
 * there (docs/internals/hung-storage.md). It must have nothing else to lose. Pure.
 */
import { byUuid } from '../../../../config/by-uuid.ts';
import { currentNodes } from '../../../../config/disks/generations.ts';
import type { Node } from '../../../../config/model.ts';
import { fillNdParams, oobProgram } from '../../../../config/params.ts';
import { sharedKeys } from '../../../../ops/opcodes/disk/shared-storage.ts';
import { diskHang } from '../../../../ops/opcodes/disk/stalled-storage.ts';
import { isHealthy } from '../evidence.ts';
import { subjectOf } from '../planner/diagnose.ts';
import { hindranceOf, whyNoTarget } from '../planner/hindrances.ts';
import { restartElsewhere } from '../planner/symptom.ts';
import { sharesLost } from '../planner/symptoms/lost-storage.ts';
import { quorumOf } from '../quorum-ending.ts';
import type { HaWorld } from '../world.ts';
import type { Wanted } from './power-off.ts';

/** Whether every guest that runs on the node, or should, hangs on one of the shares and could fail over. */
function wouldAllRecover(world: HaWorld, node: Node, shares: readonly string[]): boolean {
  const { state } = world;
  const report = world.live.get(node.uuid);
  const owned = state
    .find('instances', `owner ${node.uuid}`)
    .filter(({ admin_state }) => admin_state === 'up');
  if (owned.length === 0 || report?.guests.length !== owned.length) return false;
  const remedy = restartElsewhere();
  return owned.every((instance) => {
    const subject = subjectOf(world, instance)!;
    return (
      diskHang(instance, report) === 'hung' &&
      sharedKeys(state, instance).some((key) => shares.includes(key)) &&
      (hindranceOf(subject, remedy) ?? whyNoTarget(subject, remedy)) === null
    );
  });
}

function hasLastReplica(world: HaWorld, { uuid }: Node): boolean {
  const others = new Set(
    world.nodes.filter((node) => node.uuid !== uuid && isHealthy(world, node)).map((node) => node.uuid),
  );
  return world.state.list('disks').some(({ mirror, instance }) => {
    if (mirror === undefined || !currentNodes(mirror).includes(uuid)) return false;
    // A primary replica that has failed or hangs still counts as in sync.
    const user = world.state.get('instances', instance);
    if (mirror.own_failed || (user && diskHang(user, world.live.get(user.owner.node)))) return true;
    return !currentNodes(mirror).some((node) => others.has(node));
  });
}

function hasNeededVote(world: HaWorld, node: Node, voters: readonly number[]): boolean {
  const { reachable, needed } = quorumOf(world, voters, world.live);
  // A degraded node may have stopped voting, because its data directory has failed.
  const left = reachable.filter((uuid) => uuid !== node.uuid && !world.live.get(uuid)?.ailing);
  return left.length < needed;
}

/** @param voters The member numbers of the voters, or null while they are not known. */
export function hungHostsToPowerOff(world: HaWorld, voters: readonly number[] | null): readonly Wanted[] {
  if (world.cluster.ha.power_off_hung !== 'yes' || voters === null) return [];
  return world.nodes.flatMap((node) => {
    const [shares, group] = [sharesLost(world, node), byUuid(world.groups, node.group)];
    if (shares.length === 0 || !group || !isHealthy(world, node) || node.disarmed !== undefined) return [];
    const program = oobProgram(fillNdParams(world.cluster, group, node), node);
    if (program === '' || hasNeededVote(world, node, voters)) return [];
    if (!wouldAllRecover(world, node, shares) || hasLastReplica(world, node)) return [];
    const reason = `all of its instances hang on the share ${shares[0]}, which works on other nodes`;
    return [{ uuid: node.uuid, name: node.name, boot: node.boot, program, reason }];
  });
}
