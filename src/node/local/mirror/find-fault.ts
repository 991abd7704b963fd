/** Tests the two hosts of a disk whose secondary replica does not answer, to find out which has the fault. */
import { usesDrbd } from '../../../config/disk-templates.ts';
import type { Node } from '../../../config/model.ts';
import { within } from '../../../runtime/within.ts';
import { tryIdlePorts } from '../probes/paths/idle-ports.ts';
import { groupRing } from '../probes/paths/peers.ts';
import { tryStandingPort } from '../probes/paths/standing-ports.ts';
import type { ProbeWorld } from '../probes/probe.ts';
import { mirroredDisks } from './disks.ts';
import type { FindFault } from './failing.ts';
import { writeTestProblem } from './test-writes.ts';

const write_timeout_ms = 5_000;
const other_nodes_tried = 2;

/** Also answers the tests of other nodes. Returns undefined on a simulated host, which cannot be tested. */
export function createFaultFinder(world: ProbeWorld): FindFault | undefined {
  const { env, state, mesh, node_uuid } = world;
  const ports = world.drivers.paths?.ports;
  if (ports === undefined) return undefined;
  /** The disks share their tests of a path, because they usually fail together. */
  const path_tests = new Map<string, Promise<boolean>>();

  async function storageProblem(uuid: string): Promise<string | null> {
    const instance = state.get('instances', state.get('disks', uuid)?.instance ?? '');
    const mirrored = instance && mirroredDisks(state, instance).find(({ disk }) => disk.uuid === uuid);
    if (!mirrored?.mirror.nodes.includes(node_uuid)) return null;
    return within(env.after, writeTestProblem(world, mirrored), write_timeout_ms, 'a test write').catch(
      () => `a test write has not finished within ${write_timeout_ms / 1000} s`,
    );
  }
  mesh.handle('mirror.test-write', (_from, { disk }) => storageProblem(disk));

  const isBlocked = (peer: Node, is_drbd: boolean): Promise<boolean> => {
    const path = { peer, service: is_drbd ? 'drbd-range' : 'mirror' } as const;
    const key = `${path.service} ${peer.uuid}`;
    const test =
      path_tests.get(key) ??
      (is_drbd ? tryIdlePorts : tryStandingPort)(world, ports, path)
        .then((verdict) => verdict !== null && verdict !== 'unknown')
        .finally(() => path_tests.delete(key));
    path_tests.set(key, test);
    return test;
  };

  return async (uuid) => {
    const [disk, self] = [state.get('disks', uuid), state.get('nodes', node_uuid)];
    const secondary = state.get('nodes', disk?.mirror?.nodes.find((node) => node !== node_uuid) ?? '');
    if (!disk || !self || !secondary) return null;
    const others = groupRing(state, self)
      .filter((node) => node.uuid !== secondary.uuid)
      .slice(0, other_nodes_tried);
    const [own, theirs, ...blocked] = await Promise.all([
      storageProblem(uuid),
      // Release 0.3.0 lacks this call.
      world.ask(secondary.uuid, 'mirror.test-write', { disk: uuid }).catch(() => null),
      ...others.map((peer) => isBlocked(peer, usesDrbd(disk.dev_type))),
    ]);
    const storageOn = ({ name }: Node): string => `the storage of node ${name} does not work`;
    if (own !== null) return { side: 'primary', cause: `${storageOn(self)}: ${own}` };
    if (theirs !== null) return { side: 'secondary', cause: `${storageOn(secondary)}: ${theirs}` };
    if (blocked.length === 0 || blocked.includes(false)) return null;
    const names = [secondary, ...others].map(({ name }) => name).join(' or ');
    return {
      side: 'primary',
      cause: `node ${self.name} cannot replicate to ${names}; check its firewall and its network`,
    };
  };
}
