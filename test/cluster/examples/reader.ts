/**
 * Helpers that act as the reader of a manual page in a lab: they type its commands and create what it takes
 * for granted.
 */
import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import type { LabOptions } from '../../../cli/lab/lab.ts';
import { runTool } from '../../../cli/lab/run-tool.ts';
import { exit_status } from '../../../cli/runtime/exit-status.ts';
import { root, type Words } from '../../../scripts/docs/examples.ts';
import {
  type CleanUp,
  type CliResult,
  cli,
  type Lab,
  patience_ms,
  rowOf,
  waitUntil,
  withLab,
} from '../support.ts';

export const skip =
  (process.getuid?.() !== 0 && 'needs root') ||
  (!['age', 'qemu-system-x86_64'].every((name) => existsSync(`/usr/bin/${name}`)) && 'needs QEMU and age');

/**
 * Makes the labs of this process use a `skein-debian` that installs BusyBox, since the real one needs a
 * package mirror.
 */
export function standInForDebian(): void {
  const dir = mkdtempSync(join(tmpdir(), 'skein-examples-'));
  after(() => rmSync(dir, { recursive: true }));
  cpSync(join(root, 'src/drivers/os/definitions'), dir, { recursive: true });
  const script = '[ "$HYPERVISOR" = fake ] || { cd ../skein-busybox && exec ./create; }';
  writeFileSync(join(dir, 'skein-debian/create'), `#!/bin/sh\n${script}\n`);
  process.env.SKEIN_OS_PATH = dir;
}

/** A lab with a real cluster's defaults, and with the files and bridges that examples name. */
export async function readersLab(t: CleanUp, options: LabOptions = {}): Promise<Lab> {
  const lab = await withLab(t, { ...options, lease: 'default', real_defaults: true });
  for (const dir of ['.ssh', 'backups', 'vault', 'nas']) mkdirSync(join(lab.dir, dir));
  const iso = Buffer.concat([Buffer.alloc(32_768), Buffer.from('\x01CD001\x01'), Buffer.alloc(32_761)]);
  const files = {
    '.ssh/id_ed25519.pub': `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)} reader\n`,
    'web.yaml': '#cloud-config\npackages: [nginx]\n',
    'installer.iso': iso,
    'Win11.iso': iso,
    'virtio-win.iso': iso,
    'disk.raw': Buffer.alloc(1 << 20, 1),
  };
  for (const [name, content] of Object.entries(files)) writeFileSync(join(lab.dir, name), content);
  for (const { namespace } of lab.nodes)
    for (const bridge of ['br1', 'br2'])
      await runTool(['ip', '-n', namespace!, 'link', 'add', bridge, 'up', 'type', 'bridge']);
  await runTool(['age-keygen', '-o', join(lab.dir, 'vault.key')]);
  return lab;
}

/** Runs a command, and repeats it with the confirmation option if it asks for one. */
export async function type(lab: Lab, args: Words): Promise<CliResult> {
  const input = args.includes('-') ? readFileSync(join(lab.dir, 'vault.key'), 'utf8') : 'a long password\n';
  const options = { input, timeout_ms: 5 * patience_ms };
  const result = await cli(lab, 'n1', args, options);
  const consent = /^Try: the same command with (--[\w-]+( CLUSTER)?)/m.exec(result.stderr)?.[1];
  return result.code === exit_status.declined && consent
    ? cli(lab, 'n1', [...args, ...consent.replace('CLUSTER', 'lab').split(' ')], options)
    : result;
}

/** Runs commands that must succeed. */
export async function prepare(lab: Lab, ...lines: readonly string[]): Promise<void> {
  for (const line of lines) {
    const { code, stderr } = await type(lab, line.split(' '));
    assert.equal(code, 0, `skein ${line}: ${stderr}`);
  }
}

export const addInstance = (name: string, where: string): string =>
  `instance add ${where} -s 1g -o skein-debian+default -B memory=256m --tags production ${name}`;

export const addTarget = (lab: Lab, name: string): string =>
  `backup target add ${name} ${lab.dir}/${name} --shared`;

export const require_login = 'cluster modify --require-authentication yes';

let networks = 0;

export function addNetwork(name: string): readonly string[] {
  networks += 1;
  return [
    `network add --network 10.0.${networks}.0/24 --gateway 10.0.${networks}.1 ${name}`,
    `network connect --nic-parameters mode=bridged,link=br0 ${name}`,
  ];
}

/**
 * Returns the disk template and the nodes for an instance. The manual's `files1` has local disks. Simulated
 * guests get shared disks, because their mirrors would never be in sync.
 */
function placeOf(name: string, { record }: Lab): string {
  if (name.startsWith('files')) return '-t file -n n1';
  return record.hypervisor === 'fake' ? '-t sharedfile -n n1' : '-t mirror -n n1:n2';
}

/** By the kind of object: the commands that create what a page takes for granted. */
const makers: Readonly<Record<string, (name: string, lab: Lab) => readonly string[]>> = {
  instance: (name, lab) => [addInstance(name, placeOf(name, lab))],
  network: addNetwork,
  'backup target': (name, lab) => [addTarget(lab, name)],
  'backup of': (name) => [`backup create ${name}`],
  'node group': (name) => [`group add ${name}`],
  project: (name) => [require_login, `project add ${name}`],
  snapshot: (name) => [`snapshot create web1 ${name}`],
  disk: (name) => [`instance modify --disk add:size=1g,name=${name} web1`],
  image: (name) => [`image add ${name} ./${name === 'installer' ? 'installer.iso' : 'disk.raw'}`],
};

/** Creates the object that an error reports as missing. Returns false for any other error. */
export async function createMissing(lab: Lab, error: string): Promise<boolean> {
  // A later section may create a network that was already created for an earlier one, so remove it first.
  const [, taken] = /network (\S+) already exists/.exec(error) ?? [];
  if (taken !== undefined) {
    await prepare(lab, `network disconnect ${taken}`, `network remove ${taken}`);
    return true;
  }
  const missing = new RegExp(`(?:there is|has) no (${Object.keys(makers).join('|')}) "?([\\w-]+)`);
  const plain = error.replace(/(\w+ "\S+") does not exist/, 'there is no $1');
  const [, kind, name] = missing.exec(plain) ?? [];
  if (name !== undefined) await prepare(lab, ...makers[kind!]!(name, lab));
  return name !== undefined;
}

export const awaitHealth = (lab: Lab, node: string, health: string): Promise<unknown> =>
  waitUntil(
    async () => (await rowOf(lab, 'n1', 'node', node)).health === health,
    `${node} to be ${health}`,
    3 * patience_ms,
    500,
  );
