/**
 * Finds the one disk in a tar or zip archive. It is unpacked to a pipe, so no name in the archive becomes a
 * path on the host.
 */

import { movedGib } from '../process/progress.ts';
import { outputTail, runCommand } from '../process/run-command.ts';
import { parser_env, parser_input, unprivileged } from './unprivileged.ts';

interface Member {
  readonly name: string;
  readonly size_bytes: number;
}

const list_timeout_ms = 6 * 3_600_000;
const most_listing_bytes = 1 << 20;
const least_unnamed_disk_bytes = 1 << 20;
const disk_name = /\.(raw|img|qcow2?|vmdk|vdi|vhdx?|iso)(\.(gz|xz|zst|bz2))?$/i;
const companion_name = /(^|\/)(\._[^/]*|readme|license)$|\.(txt|md|pdf|html?|json|xml|ovf|mf|nvram)$/i;

const tools = {
  tar: {
    list: ['tar', '-tvf', parser_input, '--numeric-owner', '--quoting-style=escape'],
    regular_file: /^[-C]\S+ \S+ +(\d+) \S+ \S+ (.+)$/gm,
    // The name is passed as it was listed, because tar understands the escapes that it prints.
    extract: (name: string) => ['tar', '-xOf', parser_input, '--no-wildcards', '--no-recursion', '--', name],
  },
  zip: {
    list: ['unzip', '-Z', '-T', parser_input],
    regular_file: /^[-?]\S+ +\S+ \S+ +(\d+) \S+ \S+ \d+\.\d+ (.*[^/\n])$/gm,
    // unzip takes a pattern and does not list every character literally, so unusual characters are replaced
    // with `*`. The empty password prevents a prompt.
    extract: (name: string) => ['unzip', '-p', '-P', '', parser_input, name.replace(/^-|[^\w ./-]+/g, '*')],
  },
};

function onlyDisk(members: readonly Member[]): Member {
  const files = members.filter(({ name }) => !companion_name.test(name));
  const disks = files.filter(
    ({ name, size_bytes }) =>
      files.length === 1 || disk_name.test(name) || size_bytes >= least_unnamed_disk_bytes,
  );
  const [disk] = disks;
  if (disk === undefined) throw new Error('the archive contains no disk image');
  if (disks.length === 1) return disk;
  const names = disks.slice(0, 3).map(({ name }) => JSON.stringify(name.slice(-100)));
  throw new Error(
    `the archive contains ${disks.length} files that could be the disk, such as ${names.join(', ')}; unpack the one that you need, or use skein instance import for an OVA`,
  );
}

/**
 * Returns the size of the disk in the archive, and the command that writes the disk to its standard output.
 * @param path The archive, which must be readable for all users.
 */
export async function findDisk(
  kind: keyof typeof tools,
  path: string,
  signal: AbortSignal,
): Promise<{ readonly argv: readonly string[]; readonly size_bytes: number }> {
  const { list, regular_file, extract } = tools[kind];
  const { code, stdout, stderr } = await runCommand(await unprivileged(list, path), {
    timeout_ms: list_timeout_ms,
    progress: movedGib,
    max_output_bytes: 2 * most_listing_bytes,
    env: parser_env,
    allow_failure: true,
    signal,
  });
  if (stdout.length > most_listing_bytes)
    throw new Error('the archive contains thousands of files: expected one disk image');
  if (code !== 0) {
    const said = outputTail(stderr || stdout, 3)
      .replaceAll(parser_input, 'the archive')
      .trim();
    throw new Error(`it is not a complete ${kind} archive: ${said}`);
  }
  const members = [...stdout.matchAll(regular_file)].map(([, size, name = '']) => ({
    name,
    size_bytes: Number(size),
  }));
  const { name, size_bytes } = onlyDisk(members);
  return { argv: extract(name), size_bytes };
}
