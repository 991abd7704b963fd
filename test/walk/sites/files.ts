/** A lab of three hosts on this machine, with the templates that keep disks in files. */

import * as fs from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { labPowerOff, labPowerOn } from '../../../cli/lab/faults.ts';
import { logFile } from '../../../cli/lab/host.ts';
import { poolsDir } from '../../../cli/lab/layout.ts';
import { isGenerationFile } from '../../../src/drivers/storage/file/generation-files.ts';
import { powerOffInside } from '../../cluster/power-off-inside.ts';
import { type CleanUp, cliOk, commandLine, type Lab, waitUntil, withLab } from '../../cluster/support.ts';
import { processOf } from '../../cluster/support-mirror.ts';
import { powerOnWithClock } from '../../hosts/support/shifted-clock.ts';
import type { OpenSite, Site, Volume } from '../site.ts';
import { installStall } from '../stall.ts';

/**
 * The lab's HA timing. It is shorter than the defaults, so that an outage takes seconds, but long enough for
 * a busy machine.
 */
export const timing = 'renew_ms=500,lease_ms=6000,guard_slack_ms=500,kill_ms=1500,margin_ms=500';

declare const WebAssembly: { Memory: new (pages: { initial: number }) => { buffer: ArrayBuffer } };

/** Direct reads need an aligned buffer, and the memory of WebAssembly is one. */
const aligned = Buffer.from(new WebAssembly.Memory({ initial: 1_024 }).buffer);

/**
 * Reads a file without the page cache, as QEMU does. A cached read could leave stale data in the cache for
 * the next reader.
 */
function readDirectly(path: string, bytes = aligned.length): Buffer {
  const file = fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_DIRECT);
  try {
    return Buffer.from(aligned.subarray(0, fs.readSync(file, aligned, 0, Math.max(bytes, 4_096), 0)));
  } finally {
    fs.closeSync(file);
  }
}

/** Lists files recursively. It tolerates directories that vanish while they are listed. */
function filesIn(dir: string): readonly string[] {
  try {
    return fs
      .readdirSync(dir, { withFileTypes: true })
      .flatMap((entry) => (entry.isDirectory() ? filesIn(join(dir, entry.name)) : [join(dir, entry.name)]));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}

/** @param dir the directory in which the file was found */
export function fileVolumes(node: string | null, dir: string, paths: readonly string[]): readonly Volume[] {
  return paths
    .filter(
      (path) => !/\/(config\.ini|instance\.json|\.skein-pool-[\w-]+)$/.test(path) && !isGenerationFile(path),
    )
    .map((path) => {
      const [, kept] = /\/(export|scratch)$/.exec(dir) ?? [];
      const kind = (kept as Volume['kind'] | undefined) ?? (path.endsWith('.snap') ? 'snapshot' : 'disk');
      return { node, kind, path, name: path.slice(kept ? dir.length + 1 : path.lastIndexOf('/') + 1) };
    });
}

function guestsOf(lab: Lab): readonly string[] {
  return fs.readdirSync('/proc').flatMap((entry) => {
    const line = /^\d+$/.test(entry) ? commandLine(Number(entry)).join(' ') : '';
    const [, name] = /qemu-system.* guest=([^, ]+)/.exec(line) ?? [];
    const node = lab.nodes.find(({ run_dir }) => line.includes(`${run_dir}/`));
    return name && node ? [`${name} on ${node.name}`] : [];
  });
}

/** Call it before the lab starts, because its hosts inherit the environment. */
export function useOsDefinition(dir: string): void {
  process.env.SKEIN_OS_PATH = join(dir, 'os');
}

export function siteOf(lab: Lab, dir: string): Site {
  const listed = (node: string | null, place: string) => fileVolumes(node, place, filesIn(place));
  const [nas, vault] = [join(dir, 'nas'), join(dir, 'vault')];
  return {
    nodes: lab.nodes.map(({ name }) => name),
    templates: ['file', 'sharedfile', 'mirror', 'mirror'],
    // The largest size exceeds 16 MiB, because copies look for holes only beyond that offset.
    sizes: [1, 1, 1, 2, 2, 2, 3, 3, 5, 5, 9, 18],
    most_instances: 3,
    most_disks: 3,
    targets: [
      { name: 'nas', dir: nas, params: { kind: 'shared', location: nas } },
      { name: 'vault', dir: vault, params: { kind: 'local', location: vault, node_name: 'n3' } },
    ],
    media_dir: dir,
    fault_rate: 0.05,
    can_reboot: true,
    has_local_files: true,
    socket: (node) => lab.node(node).socket,
    volumes: async () => [
      ...listed(null, join(lab.dir, 'shared')),
      ...listed(null, join(lab.dir, 'archive')),
      ...lab.nodes.flatMap(({ name, dir: own, disk_dir, data_dir }) =>
        [disk_dir!, poolsDir(own), join(data_dir, 'export'), join(data_dir, 'scratch')].flatMap((place) =>
          listed(name, place),
        ),
      ),
    ],
    read: async (volumes, bytes) => volumes.map(({ path }) => readDirectly(path, bytes)),
    readFile: async (_node, path) => fs.readFileSync(path),
    monitor: (node, instance) => connect(join(lab.node(node).run_dir, 'kvm', instance, 'reset.sock')),
    destroy: async ({ path }) => fs.rmSync(path),
    guests: async () => guestsOf(lab),
    powerOff: (node) => labPowerOff(lab, node),
    powerOn: (node) => labPowerOn(lab, node),
    async powerOffGuest(node, instance) {
      const { pid } = processOf(lab, node, `guest=${instance},`);
      await powerOffInside(lab, node, instance);
      await waitUntil(() => !fs.existsSync(`/proc/${pid}`), `the end of the process of ${instance}`);
    },
    kill: async (_node, pid) => void process.kill(pid, 'SIGKILL'),
    log: (node) => fs.readFileSync(logFile(lab.node(node)), 'utf8'),
  };
}

export async function openLab(t: CleanUp, dir: string): Promise<Lab> {
  useOsDefinition(dir);
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'scaled' });
  await cliOk(lab, 'n1', ['cluster', 'modify', '--ha', timing]);
  return lab;
}

function withClocks(lab: Lab): Pick<Site, 'powerOn' | 'setClock'> {
  const offsets = new Map<string, number>();
  return {
    setClock: (node, offset_days) => void offsets.set(node, offset_days),
    powerOn: (node) => powerOnWithClock(lab, node, offsets.get(node) ?? 0),
  };
}

export function siteWithPools(lab: Lab, dir: string): Site {
  fs.mkdirSync(join(lab.dir, 'archive'));
  return {
    ...siteOf(lab, dir),
    pools: [
      { name: 'fast', kind: 'dir', location: join(poolsDir(lab.dir), 'fast'), path_part: '/pools/fast/' },
      { name: 'archive', kind: 'shared-dir', location: join(lab.dir, 'archive'), path_part: '/archive/' },
    ],
  };
}

export const openFiles: OpenSite = async (t, dir) => siteWithPools(await openLab(t, dir), dir);

export const openFilesWithStall: OpenSite = async (t, dir) => {
  const stall = await installStall(dir);
  const lab = await openLab(t, dir);
  return { ...siteWithPools(lab, dir), ...withClocks(lab), stall };
};
