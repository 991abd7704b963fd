/** The guests of a host's libvirt. */

import { posix } from 'node:path';
import { counted } from '../../../src/text/quantities.ts';
import type { Element } from '../../ovf/xml.ts';
import { type GuestSource, ImportError, type SourceHost } from '../types.ts';
import { guestOf, type Storage } from './content.ts';
import { hardDisks, locationOf, targetOf } from './disks.ts';
import { nameOf, translateDomain } from './domain.ts';
import { all, parseDocument, quoted, value } from './elements.ts';
import { type Inventory, readInventory } from './inventory.ts';
import { isBelow, isDataFile, isDevice } from './own-paths.ts';
import { pacemakerOn } from './pacemaker.ts';
import { stateOf } from './state.ts';
import { Virsh } from './virsh.ts';

function storageOf(virsh: Virsh, inventory: Inventory, name: string, allowed: readonly string[]): Storage {
  return {
    host: virsh.host,
    async pathOf(location) {
      if ('path' in location) return location.path;
      const path = await virsh.pathOf(location);
      if (path !== null) return path;
      throw new ImportError(
        `its volume ${quoted(location.volume)} is missing or is a network disk, or the pool ${quoted(location.pool)} is inactive`,
        'virsh vol-list with that pool, on the source',
      );
    },
    isOwn(file, is_declared, above) {
      const other = inventory.writers.find((each) => each.path === file.path && each.name !== name);
      if (other && (above.length === 0 || !is_declared))
        throw new ImportError(
          `it uses ${file.path}, which is a writable disk of the guest ${other.name}`,
          `detach that disk from ${other.name}, or make it read-only there`,
        );
      if (isBelow(file, allowed)) return true;
      if (is_declared) return isDevice(file) || isDataFile(file);
      const dirs = [...above.map(({ path }) => posix.dirname(path)), ...inventory.pool_dirs];
      return isDataFile(file) && dirs.includes(posix.dirname(file.path));
    },
  };
}

/** Returns the definition that remains after a shutdown, which must have the disks that are in use now. */
async function definitionOf(virsh: Virsh, uuid: string): Promise<Element> {
  const current = parseDocument(await virsh.run('dumpxml', uuid), 'domain');
  if (value(current, '@id') === undefined) return current;
  const stored = parseDocument(await virsh.run('dumpxml', '--inactive', uuid), 'domain');
  const place = (disk: Element): string => JSON.stringify(locationOf(disk));
  const kept = hardDisks(stored).map(place);
  for (const disk of hardDisks(current)) {
    const what = `its disk ${targetOf(disk)}`;
    if (all(disk, 'mirror').length > 0)
      throw new ImportError(`${what} has an unfinished block job`, 'virsh blockjob on the source');
    if (!kept.includes(place(disk)))
      throw new ImportError(
        `${what} is in use, but the guest's stored definition lacks it or names another file`,
        'correct the definition with virsh edit, or shut the guest down yourself',
      );
  }
  return stored;
}

/** These systems start guests by their own records, which libvirt does not know. */
function managerDoubt(domain: Element): string | null {
  const spaces = all(domain, 'metadata').flatMap((each) =>
    [...each.children].map((child) => child.namespaceURI),
  );
  const manager = ['OpenStack', 'oVirt', 'OpenNebula', 'KubeVirt'].find((name) =>
    spaces.some((space) => space?.includes(name.toLowerCase())),
  );
  return manager ? `${manager} manages it, and may start it again` : null;
}

export async function liveSource(host: SourceHost, allowed: readonly string[]): Promise<GuestSource> {
  const virsh = await Virsh.on(host);
  const inventory = await readInventory(virsh);
  const pacemaker = pacemakerOn(host);
  const by_name = new Map(inventory.domains.map((domain) => [value(domain, 'name') ?? '', domain]));
  function find(id: string): { uuid: string; domain: Element } {
    const domain = by_name.get(id) ?? inventory.domains.find((each) => value(each, 'uuid') === id);
    if (domain === undefined) throw new ImportError('libvirt has no guest of this name', '--list');
    return { uuid: value(domain, 'uuid')!, domain };
  }
  return {
    is_single: false,
    list: async () => [...by_name.keys()].sort(),
    async describe(id) {
      const { uuid } = find(id);
      const domain = translateDomain(await definitionOf(virsh, uuid), inventory.networks, virsh.directories);
      const snapshots = (await virsh.run('snapshot-list', '--name', uuid)).split('\n').filter(Boolean).length;
      const left_out =
        snapshots > 0 ? [`${counted(snapshots, 'snapshot')} (the current state is copied)`] : [];
      return guestOf(storageOf(virsh, inventory, domain.machine.name, allowed), domain, left_out);
    },
    async state(id) {
      const { uuid, domain } = find(id);
      const own = stateOf(await virsh.run('dominfo', uuid), (...words) => virsh.command(...words, uuid));
      const cluster = await pacemaker(nameOf(domain));
      return {
        obstacles: [...cluster.obstacles, ...own.obstacles],
        unknown: own.unknown ?? cluster.unknown ?? managerDoubt(domain),
      };
    },
  };
}
