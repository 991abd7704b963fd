/**
 * Stops a lab (a test cluster on one machine) and removes its processes, mounts, control groups, namespaces
 * and files. It removes what it finds, and not only what was recorded. It therefore also works after an
 * interrupted `skein lab up`, after a reboot, and when it is run twice.
 */
import { existsSync, readdirSync, readFileSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { CliError } from '../runtime/exit-status.ts';
import { killHost, killHosts, removeGroups } from './host.ts';
import { canonicalDir, labHash, type NodeLayout, nodeLayout } from './layout.ts';
import { labNamespaces, removeNetwork } from './network.ts';
import { runTool } from './run-tool.ts';

/** Finds the lab's hosts from whichever of their directories and network namespaces still exist. */
function hostsLeft(dir: string, hash: string): readonly NodeLayout[] {
  const indices = new Set<number>();
  const add = (name: string): void => {
    const match = /^(?:sk[0-9a-f]{4}-)?n(\d+)$/.exec(name);
    if (match) indices.add(Number(match[1]));
  };
  if (existsSync(dir)) readdirSync(dir).forEach(add);
  const namespaces = labNamespaces(hash);
  namespaces.forEach(add);
  return [...indices].sort((a, b) => a - b).map((index) => nodeLayout(dir, index, namespaces.length > 0));
}

/** Mount points below a directory, deepest first. */
function mountsBelow(dir: string): readonly string[] {
  const plain = (text: string): string =>
    text.replaceAll(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 8)));
  return readFileSync('/proc/self/mountinfo', 'utf8')
    .split('\n')
    .map((line) => plain(line.split(' ')[4] ?? ''))
    .filter((path) => path.startsWith(`${dir}/`))
    .reverse();
}

/**
 * Unmounts everything below a directory. An OS installation that was killed may have left its target mounted,
 * and deleting the directory would then also delete the mounted data.
 */
export async function unmountBelow(dir: string): Promise<void> {
  for (const path of mountsBelow(dir)) await runTool(['umount', '--lazy', path]);
  const left = mountsBelow(dir);
  if (left.length > 0)
    throw new CliError(`${left[0]} is still mounted, so nothing below it was deleted`, `umount ${left[0]}`);
}

async function detachLoops(dir: string): Promise<void> {
  if (!existsSync('/sys/block') || process.getuid?.() !== 0) return;
  for (const name of readdirSync('/sys/block').filter((entry) => entry.startsWith('loop'))) {
    const path = join('/sys/block', name, 'loop', 'backing_file');
    if (!existsSync(path)) continue;
    if (readFileSync(path, 'utf8').startsWith(`${dir}/`))
      await runTool(['losetup', '--detach', `/dev/${name}`]);
  }
}

/**
 * Deletes the files that a lab creates, and returns the names of any other files. Those files are kept, and
 * so is the directory in that case.
 */
function removeFiles(dir: string): readonly string[] {
  if (!existsSync(dir)) return [];
  for (const name of readdirSync(dir)) {
    if (/^(n\d+|file|pools|shared|oob|oob\.log|web\.json)$/.test(name))
      rmSync(join(dir, name), { recursive: true, force: true });
  }
  const left = readdirSync(dir).filter((name) => !/^lab\.json(\.[0-9a-f]{8})?$/.test(name));
  // Delete lab.json last, so that the directory is still recognized as a lab after an interrupted `down`.
  for (const name of readdirSync(dir)) if (!left.includes(name)) rmSync(join(dir, name), { force: true });
  if (left.length === 0) rmdirSync(dir);
  return left;
}

/** Removes the lab, and resolves with whether there was one. */
export async function labDown(
  options: { readonly dir?: string; readonly log?: (line: string) => void } = {},
): Promise<boolean> {
  const log = options.log ?? (() => undefined);
  const dir = canonicalDir(options.dir ?? '.lab');
  const hash = labHash(dir);
  const namespaces = labNamespaces(hash);
  const is_lab = existsSync(join(dir, 'lab.json'));
  if (!is_lab && namespaces.length === 0) return false;
  if (namespaces.length > 0 && process.getuid?.() !== 0)
    throw new CliError(`the lab in ${dir} belongs to root`, 'the same command as root');

  const hosts = hostsLeft(dir, hash);
  await killHosts(hosts);
  for (const host of hosts) {
    await removeGroups(host);
    log(`${host.name} ended`);
  }
  for (const part of ['sw', 'cl']) {
    const namespace = `sk${hash}-${part}`;
    if (namespaces.includes(namespace))
      await killHost({ ...nodeLayout(dir, 0, true), namespace, name: part });
  }
  await unmountBelow(dir);
  await detachLoops(dir);
  if (namespaces.length > 0) await removeNetwork(hash);
  for (const host of hosts)
    if (host.run_dir.startsWith('/tmp/')) rmSync(host.run_dir, { recursive: true, force: true });
  const left = is_lab ? removeFiles(dir) : [];
  if (left.length > 0)
    log(`kept ${dir}: it contains files that are not part of the lab (${left.join(', ')})`);
  return true;
}
