/** What a host's libvirt has. It is read once for all guests of a command. */

import type { Element } from '../../ovf/xml.ts';
import { hardDisks, locationOf } from './disks.ts';
import { has, value } from './elements.ts';
import type { Networks } from './nics.ts';
import type { Virsh } from './virsh.ts';

export interface Inventory {
  readonly domains: readonly Element[];
  readonly networks: Networks;
  readonly pool_dirs: readonly string[];
  /** The resolved path of each disk to which a domain writes now, or will write after its next start. */
  readonly writers: readonly { readonly path: string; readonly name: string }[];
}

const isUsable = (path: string | null | undefined): path is string => /^\/\P{Cc}*$/u.test(path ?? '');

async function resolved({ host }: Virsh, paths: readonly string[]): Promise<readonly string[]> {
  const script = 'for path; do printf "%s\\0" "$(readlink -f "$path")"; done';
  return (await host.run(['sh', '-c', script, 'sh', ...paths])).split('\0').slice(0, -1);
}

async function writersOf(virsh: Virsh, domains: readonly Element[]): Promise<Inventory['writers']> {
  const found: { path: string; name: string }[] = [];
  for (const domain of domains)
    for (const disk of hardDisks(domain).filter((each) => !has(each, 'readonly', 'transient'))) {
      const location = locationOf(disk);
      const path = location && (await virsh.pathOf(location));
      if (isUsable(path)) found.push({ path, name: value(domain, 'name') ?? '' });
    }
  const paths = await resolved(
    virsh,
    found.map(({ path }) => path),
  );
  return found.map(({ name }, index) => ({ name, path: paths[index]! }));
}

/** A host need not have the drivers for networks and for storage. */
async function optional(virsh: Virsh, prefix: string, kind: string): Promise<readonly Element[]> {
  const list = await virsh.host.attempt(virsh.command(`${prefix}-list`, '--all', '--uuid'));
  return virsh.documents(list ?? '', `${prefix}-dumpxml`, kind);
}

export async function readInventory(virsh: Virsh): Promise<Inventory> {
  const domains = await virsh.documents(
    await virsh.run('list', '--all', '--uuid'),
    'dumpxml --inactive',
    'guest',
  );
  const running = await virsh.documents(await virsh.run('list', '--uuid'), 'dumpxml', 'guest');
  const networks = await optional(virsh, 'net', 'network');
  const pools = await optional(virsh, 'pool', 'storage pool');
  return {
    domains,
    networks: new Map(networks.map((each) => [value(each, 'name') ?? '', each])),
    pool_dirs: await resolved(virsh, pools.map((each) => value(each, 'target/path')).filter(isUsable)),
    writers: await writersOf(virsh, [...domains, ...running]),
  };
}
