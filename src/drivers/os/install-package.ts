/**
 * Builds the files that the metadata service serves to a helper guest, a temporary guest that installs an
 * operating system on an instance's disks. They have Ganeti's formats. Private and secret parameters are
 * never written to a file.
 */
import { mkdtemp, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { requireProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { filesFor } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import { commonApiVersion } from './os-definition.ts';
import { createEnvironment } from './os-environment.ts';
import type { HelperRun, OsDefinition } from './types.ts';

const pack_timeout_ms = 120_000;
/** The size limit for the package, which is kept in memory. */
const max_package_bytes = 64 << 20;
const script = 'create_untrusted';

/**
 * The paths that contain the installation script. Once a helper has fetched one of them, it can do its work.
 */
export const work_paths = [
  'os/os-install-package',
  'os/package',
  `os/scripts/${script}`,
  'os/scripts/create',
] as const;

/**
 * Returns the script's environment as unquoted lines `NAME=value`. The instance's disks begin at /dev/vdb,
 * because the helper's own image is its first disk.
 */
function environmentText(run: HelperRun, definition: OsDefinition): string {
  const disks = run.guest.disks.map((disk, at) => ({
    ...disk,
    path: `/dev/vd${String.fromCharCode(98 + at)}`,
  }));
  const osparams = Object.fromEntries(
    Object.entries(run.osparams).filter(([key]) => !Object.hasOwn(run.visibility, key)),
  );
  const inside = { ...run, osparams, guest: { ...run.guest, disks } };
  const env = createEnvironment(
    inside,
    commonApiVersion(definition),
    disks.map(() => true),
  );
  const lines = Object.entries({ ...env, OS_SCRIPT: script }).map(([name, value]) => `${name}=${value}`);
  const broken = lines.find((line) => line.includes('\n'));
  if (broken !== undefined) throw new DriverError('invalid', `${JSON.stringify(broken)}: expected one line`);
  return `${lines.join('\n')}\n`;
}

/** A gzipped tar of `os/`, the definition, and `environment`. */
async function pack(definition: OsDefinition, environment: string, signal: AbortSignal): Promise<Buffer> {
  const dir = await mkdtemp(join(tmpdir(), 'skein-package-'));
  try {
    await symlink(resolve(definition.path), join(dir, 'os'));
    await writeFile(join(dir, 'environment'), environment);
    const file = join(dir, 'package.tgz');
    const argv = [
      await requireProgram('tar'),
      '--dereference',
      '-czf',
      file,
      '-C',
      dir,
      './os',
      './environment',
    ];
    await runCommand(argv, { timeout_ms: pack_timeout_ms, signal });
    const { size } = await stat(file);
    if (size > max_package_bytes)
      throw new DriverError(
        'invalid',
        `OS definition ${definition.name} is ${size} bytes when packed: expected at most ${max_package_bytes} bytes`,
      );
    return await readFile(file);
  } finally {
    await rm(dir, { recursive: true });
  }
}

/** Returns the contents of the served files, keyed by their path after `/ganeti/latest/`. */
export async function installAnswers(
  run: HelperRun,
  definition: OsDefinition,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Uint8Array>> {
  const archive = await pack(definition, environmentText(run, definition), signal);
  const parameters = Object.entries(run.osparams).map(([key, value]) => [
    key,
    [value, Object.hasOwn(run.visibility, key) ? run.visibility[key] : 'public'],
  ]);
  const read = (name: string) => filesFor(definition.path).readFile(join(definition.path, name));
  const answers = new Map([
    ['os/os-install-package', archive],
    ['os/package', archive],
    ['os/parameters.json', Buffer.from(JSON.stringify(Object.fromEntries(parameters)))],
    ['os/scripts/create', await read(script)],
  ]);
  for (const name of [
    script,
    'export',
    'import',
    'rename',
    ...(commonApiVersion(definition) >= 20 ? ['verify'] : []),
  ])
    answers.set(`os/scripts/${name}`, await read(name));
  return answers;
}
