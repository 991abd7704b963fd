/**
 * Hosts with a kernel of their own, for logical volumes and DRBD. Each of them mounts the walk's directory.
 */
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { CleanUp } from '../../cluster/support.ts';
import { ok, type UmlHost, withUmlHosts } from '../../hosts/support/uml-hosts.ts';
import { eventually } from '../cluster.ts';
import type { OpenSite, Site, Volume } from '../site.ts';
import { fileVolumes } from './files.ts';

const file_dirs = ['/srv/skein/file-storage', '/var/lib/skein/export', '/var/lib/skein/scratch'];

const settings = [
  '--vg-name xenvg --drbd-enabled yes -H kvm:disk_cache=writethrough',
  // Use a long lease, because these hosts are slow, and a lease that expires without a fault only wastes
  // time.
  '--ha lease_ms=20s,drain_after_losses=0',
  '--ipolicy-bounds-specs min:memory-size=1,cpu-count=1,disk-count=0,disk-size=1,nic-count=0,spindle-use=0' +
    '/max:memory-size=1024,cpu-count=8,disk-count=16,disk-size=1024,nic-count=8,spindle-use=12',
].join(' ');

function logicalVolume(node: string, path: string): Volume {
  const kind = path.includes('.snap') ? 'snapshot' : path.endsWith('_meta') ? 'metadata' : 'disk';
  return { node, kind, path, name: path.slice(path.lastIndexOf('/') + 1) };
}

/** Starting a program is slow in these hosts, so the shell does what it can by itself. */
async function volumesOn(host: UmlHost): Promise<readonly Volume[]> {
  const patterns = [
    '/dev/xenvg/*',
    '/dev/hdd/*',
    ...file_dirs.flatMap((dir) => [`${dir}/*`, `${dir}/*/*`, `${dir}/.[!.]*/*`]),
  ];
  const script = `for path in ${patterns.join(' ')}; do if [ -f $path -o -b $path ]; then echo $path; fi; done`;
  const paths = (await ok(host.sh(script))).split('\n');
  const below = (dir: string): string[] => paths.filter((path) => path.startsWith(`${dir}/`));
  return [
    ...below('/dev').map((path) => logicalVolume(host.name, path)),
    ...file_dirs.flatMap((dir) => fileVolumes(host.name, dir, below(dir))),
  ];
}

async function guestsOn(host: UmlHost): Promise<readonly string[]> {
  const { stdout } = await host.sh('pgrep -a qemu-system');
  return [...stdout.matchAll(/ guest=([^, ]+)/g)].map(([, name]) => `${name} on ${host.name}`);
}

async function open(t: CleanUp, dir: string, count: number, templates: readonly string[]): Promise<Site> {
  const hosts = await withUmlHosts(t, count);
  const first = hosts[0]!;
  const hostOf = (node: string | null): UmlHost => hosts.find(({ name }) => name === node)!;
  const onAll = async <T>(list: (host: UmlHost) => Promise<readonly T[]>): Promise<T[]> =>
    (await Promise.all(hosts.map(list))).flat();
  const mount = (host: UmlHost) => ok(host.sh(`mount -t hostfs -o ${dir} none ${dir}`));
  for (const host of hosts) {
    await ok(
      host.sh(
        `vgcreate -s 1m xenvg ${host.disks[0]}; vgcreate -s 1m hdd ${host.disks[1]}
        mkdir -p /srv/ganeti; cp -r ${dir}/os /srv/ganeti; sync`,
      ),
    );
    await mount(host);
  }
  const skein = (line: string) => ok(first.skein(...line.split(' ')));
  await skein(`cluster init c1 --primary-ip ${first.address}`);
  // The first connection of a slow host often times out.
  for (const host of hosts.slice(1))
    await eventually(async () => ok(host.skein('join', JSON.parse(await skein('--json node add')).token)));
  await skein(`cluster modify ${settings} --enabled-disk-templates ${[...new Set(templates)]}`);

  let copies = 0;
  async function read(volumes: readonly Volume[], bytes?: number): Promise<readonly Buffer[]> {
    const reads = volumes.map((volume) => {
      copies += 1;
      return { ...volume, copy: join(dir, `volume-${copies}`) };
    });
    const amount = bytes === undefined ? 'bs=1M' : 'bs=4k count=1';
    await onAll(async (host) => {
      const lines = reads
        .filter(({ node }) => node === host.name)
        .map(({ path, copy }) => `dd if=${path} of=${copy} ${amount} iflag=direct status=none`);
      if (lines.length > 0) await ok(host.sh(lines.join('\n')));
      return [];
    });
    return reads.map(({ copy }) => {
      const data = readFileSync(copy);
      rmSync(copy);
      return data;
    });
  }

  const vault = join(dir, 'vault');
  return {
    nodes: hosts.map(({ name }) => name),
    templates,
    pools: [{ name: 'bulk', kind: 'vg', location: 'hdd', path_part: '/dev/hdd/' }],
    sizes: [1, 1, 2],
    most_instances: 2,
    most_disks: 2,
    targets: [
      { name: 'vault', dir: vault, params: { kind: 'local', location: vault, node_name: first.name } },
    ],
    media_dir: dir,
    fault_rate: 0.03,
    can_reboot: false,
    socket: (node) => hostOf(node).socket,
    volumes: () => onAll(volumesOn),
    read,
    readFile: async (node, path) => Buffer.from(await ok(hostOf(node).sh(`base64 ${path}`)), 'base64'),
    monitor: (node, instance) =>
      hostOf(node).attach(`socat -t 0 - UNIX-CONNECT:/run/skein/kvm/${instance}/reset.sock`),
    destroy: async ({ node, path }) =>
      void (await ok(hostOf(node).sh(`${path.startsWith('/dev/') ? 'lvremove -f' : 'rm'} ${path}`))),
    guests: () => onAll(guestsOn),
    powerOff: (node) => hostOf(node).powerOff(),
    async powerOn(node) {
      await hostOf(node).powerOn();
      await mount(hostOf(node));
      // On a real host, udev does this.
      await ok(hostOf(node).sh('vgchange -ay xenvg hdd'));
    },
    kill: async (node, pid) => void (await ok(hostOf(node).sh(`kill -9 ${pid}`))),
    log: (node) => hostOf(node).consoleLog(),
  };
}

export const openPlain: OpenSite = (t, dir) => open(t, dir, 2, [...Array(5).fill('plain'), 'file']);

export const openDrbd: OpenSite = (t, dir) => open(t, dir, 3, [...Array(5).fill('drbd'), 'plain']);
