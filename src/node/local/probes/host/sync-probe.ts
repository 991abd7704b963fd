/**
 * Reports where a QEMU that an earlier release has started may still acknowledge writes without syncing them.
 */
import { levelHasCommand } from '../../../../config/commands.ts';
import type { SkippedSyncs } from '../../../../drivers/mirror/types.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { clusterOf } from '../../../../ops/opcodes/common/lookup.ts';
import { stillSuspect } from '../../mirror/comparison/suspects.ts';
import { type MirroredDisk, mirroredDisks, otherNode } from '../../mirror/disks.ts';
import type { ProbeFactory, ProbeWorld } from '../probe.ts';

const max_names = 8;

function listed(names: readonly string[]): string {
  const all = [...new Set(names)].sort();
  const more = all.length > max_names ? ` and ${all.length - max_names} more` : '';
  return all.slice(0, max_names).join(', ') + more;
}

const instancesOf = (disks: readonly MirroredDisk[]): string =>
  listed(disks.map(({ instance }) => instance.name));

const warning = (id: string, text: string, remedy: string): HostProblem => ({
  id: `syncs/${id}`,
  kind: 'writes-at-risk',
  severity: 'warning',
  text,
  remedy,
});

async function guestProblems({ drivers }: ProbeWorld): Promise<readonly HostProblem[]> {
  const found = await Promise.all(
    [...drivers.hypervisors.values()].map((each) => each.skippingSyncs?.() ?? []),
  );
  if (found.flat().length === 0) return [];
  return [
    warning(
      'guests',
      `runs ${listed(found.flat())} in a QEMU that does not sync some durable writes, which a power cut could lose`,
      'Migrate each of these instances with "skein instance migrate", or shut it down and start it.',
    ),
  ];
}

async function replicaProblems(world: ProbeWorld, driver: SkippedSyncs): Promise<readonly HostProblem[]> {
  const suspects = stillSuspect(world, await driver.suspects());
  if (suspects.length === 0) return [];
  const can_compare = levelHasCommand(clusterOf(world.state).feature_level, 'mirror-compared');
  const level_hint = can_compare ? '' : 'Run "skein cluster upgrade" when all nodes have this release. ';
  return [
    warning(
      'replicas',
      `has replicas of ${instancesOf(suspects)} that may have lost writes in a power cut before the upgrade, and have not been compared since`,
      `Do not migrate them yet. ${level_hint}Skein compares them in turn while they are in sync, or run "skein instance verify-disks ${suspects[0]!.instance.name}".`,
    ),
  ];
}

export const createSyncProbe: ProbeFactory = (world) => {
  const { state, node_uuid, ask } = world;
  const driver = world.drivers.mirror.skipped_syncs;
  if (driver === undefined) return null;
  const upgraded = new Set<string>();

  /**
   * Reports secondary nodes whose earlier release may skip syncs. Such a release does not report its QEMU
   * version, so the version is assumed to be the same as on this host.
   */
  async function secondaryProblems(driver: SkippedSyncs): Promise<readonly HostProblem[]> {
    const led = state
      .find('instances', `owner ${node_uuid}`)
      .flatMap((instance) => mirroredDisks(state, instance))
      .filter(({ mirror }) => mirror.nodes.length > 1 && mirror.nodes.includes(node_uuid));
    const unknown = [...Map.groupBy(led, (disk) => otherNode(disk, node_uuid))].filter(
      ([peer]) => !upgraded.has(peer),
    );
    const found = await Promise.all(
      unknown.map(async ([peer, disks]): Promise<readonly HostProblem[]> => {
        // A node that does not answer is skipped here, because that is reported as a separate problem.
        const status = (await ask(peer, 'agent.status', {}).catch(() => null)) as { version?: string } | null;
        if (status === null) return [];
        if (!/^0\.[12]\./.test(status.version ?? '0.1.0')) upgraded.add(peer);
        if (upgraded.has(peer) || !(await driver.isQemuAffected())) return [];
        const name = state.get('nodes', peer)?.name ?? peer;
        const text = `mirrors ${instancesOf(disks)} to ${name}, whose release of Skein does not sync some writes with QEMU 10 or later`;
        return [{ ...warning(`secondary/${peer}`, text, `Upgrade Skein on ${name}.`), peer }];
      }),
    );
    return found.flat();
  }

  return {
    name: 'disk sync checks',
    every_ms: 60_000,
    async run() {
      const found = [guestProblems(world), replicaProblems(world, driver), secondaryProblems(driver)];
      return (await Promise.all(found)).flat();
    },
  };
};
