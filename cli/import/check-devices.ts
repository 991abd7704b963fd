/** Checks that the device pools have what an imported guest needs, before anything is changed. */

import { hasReason } from '../../src/errors/error-info.ts';
import { counted } from '../../src/text/quantities.ts';
import {
  type DevicePoolRow,
  freeDevices,
  readDevicePools,
  whyNotFree,
} from '../commands/node/free-devices.ts';
import type { Session } from '../runtime/session.ts';
import { deviceName, deviceNames, type MappedDevice, mapOption, sourcesText } from './device-map.ts';
import type { GuestPlan } from './plan.ts';
import { ImportError } from './types.ts';

/**
 * A device can neither join a pool nor be lent while the source guest has it open, and the source is stopped
 * only if the instance could start. So on one host, the device has to follow after the import.
 */
async function adviceFor(
  session: Session,
  { op }: GuestPlan,
  wanted: readonly MappedDevice[],
): Promise<string> {
  const sources = wanted.flatMap((each) => each.sources);
  const names = sources.flatMap(deviceNames);
  const { pool } = wanted[0]!.request!;
  const { devices } = await session.call('devices.list', { nodes: [] });
  const own = devices.find(
    ({ address, id, instance, problem }) =>
      instance === null && problem !== null && (names.includes(address) || names.includes(id)),
  );
  const name = own ? `${own.node}:${own.address}` : 'NODE:ADDRESS';
  const steps = [
    `import it with ${mapOption(sources, 'none')}${own ? ` -n ${own.node}` : ''} and without --start`,
    ...(own?.pool === pool ? [] : [`add ${name} to the pool`]),
    `run skein instance modify --device add:pool=${pool} ${op.instance_name}`,
  ];
  const cause = own ? `, where ${name} is not free (${own.problem})` : '';
  return `skein device list${cause}. If the guest itself still has the device on a node of this cluster, ${steps.join(', then ')}`;
}

/** Returns why the pool cannot give the instance these devices, or null if it can. */
async function whyShort(
  session: Session,
  { op }: GuestPlan,
  pool: DevicePoolRow,
  wanted: readonly MappedDevice[],
): Promise<string | null> {
  const isNode = (node: string, given: unknown): boolean => !given || `${node}.`.startsWith(`${given}.`);
  const nodes = [...new Set(pool.devices.map((device) => device.split(':')[0]!))];
  const chosen = nodes.filter((node) => isNode(node, op['pnode']));
  const found = await Promise.all(chosen.map((node) => freeDevices(session, pool, node)));
  if (!found.some(({ count }) => count >= wanted.length)) {
    const reasons = found.slice(0, 3).map((free, at) => `on ${chosen[at]}, ${whyNotFree(free)}`);
    const why = reasons.join('; ') || `it has none on ${op['pnode'] ?? 'any node'}`;
    return `it needs ${counted(wanted.length, 'free device')} of pool ${pool.name} on one node (${why})`;
  }
  if (!pool.tied) return null;
  const idle = found.flatMap((free) => free.idle);
  for (const { sources, request } of wanted) {
    // Tied devices hold data or licences, so the import does not choose between them.
    if (request!.address === undefined && idle.length > wanted.length)
      throw new ImportError(
        `pool ${pool.name} has several free devices that cannot replace each other; use ${mapOption(sources, `${pool.name}:NODE:ADDRESS`)}`,
        `one of: ${idle
          .slice(0, 8)
          .map(({ node, address }) => `${node}:${address}`)
          .join(', ')}`,
      );
    const [, node, address] =
      /^(?:(.+?):)??((?:\w{4,8}:)?\w\w:\w\w\.\d|usb-.*)$/i.exec(request!.address ?? '') ?? [];
    const isNamed = (one: (typeof idle)[number]) =>
      one.address === deviceName(address!) && isNode(one.node, node);
    if (address !== undefined && !idle.some(isNamed))
      return `${request!.address} is not a free device of pool ${pool.name}`;
  }
  return null;
}

/** @throws ImportError if a pool is missing, is of the wrong kind, or has too few free devices */
export async function checkDevices(session: Session, plan: GuestPlan): Promise<void> {
  const mapped = plan.devices.filter(({ request }) => request !== null);
  if (mapped.length === 0) return;
  try {
    const pools = await readDevicePools(session);
    for (const [name, wanted] of Map.groupBy(mapped, ({ request }) => request!.pool)) {
      const pool = pools.find((each) => each.name === name);
      const other = pool && wanted.find(({ sources }) => sources[0]!.kind !== pool.kind);
      if (other)
        throw new ImportError(
          `pool ${name} holds ${pool.kind.toUpperCase()} devices, which ${sourcesText(other.sources)} is not`,
          'skein device pool list',
        );
      const why = pool ? await whyShort(session, plan, pool, wanted) : `there is no device pool ${name}`;
      if (why !== null) throw new ImportError(why, await adviceFor(session, plan, wanted));
    }
  } catch (error) {
    // A member of a project may not list devices. The dry run of the creation still counts them.
    if (!hasReason(error, 'right-missing')) throw error;
  }
}
