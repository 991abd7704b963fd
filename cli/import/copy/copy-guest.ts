/** Copies all disks of a guest into its staging directory, and turns each into one image. */

import { chmodSync, existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { transferProgress } from '../../output/transfer-progress.ts';
import type { Terminal } from '../../runtime/terminal.ts';
import { type DiskContent, type GuestContent, ImportError, type Layer, type SourceHost } from '../types.ts';
import { type Checksum, deviceChecksums, programChecksum } from './checksums.ts';
import { fetchFile, receive } from './fetch-file.ts';
import { copyName, filesOf, flatten } from './flatten.ts';
import { SparseFile } from './sparse-file.ts';
import { mibText, readRecord, writeRecord } from './staging.ts';

export interface CopyTask {
  readonly host: SourceHost;
  readonly terminal: Terminal;
  /** The staging directory. */
  readonly dir: string;
  readonly signal: AbortSignal;
}

export interface CopiedGuest {
  readonly disks: readonly string[];
  /** These two are raw files. */
  readonly uefi_variables: string | undefined;
  readonly tpm_state: string | undefined;
  /** The sums of what was copied from sources that do not record their changes. */
  readonly checksums: readonly Checksum[];
}

interface Part {
  readonly title: string;
  readonly disk: DiskContent;
  readonly dir: string;
  /** Gets the sums of the part's devices. */
  readonly checksums: Checksum[];
}

export function layersOf({ title, disk }: Pick<Part, 'title' | 'disk'>): readonly Layer[] {
  if (disk.kind === 'chain') return disk.layers;
  return [{ format: 'raw', file: { path: title, size_bytes: disk.size_bytes, stamp: null } }];
}

async function extract({ terminal }: CopyTask, content: GuestContent, parts: readonly Part[]): Promise<void> {
  if (content.archive === undefined) return;
  await using all = new AsyncDisposableStack();
  const targets = new Map<string, SparseFile>();
  for (const { disk, dir } of parts)
    if (disk.kind === 'archived')
      targets.set(disk.name, all.use(new SparseFile(join(dir, copyName(0, 0)), disk.size_bytes)));
  terminal.err('Unpacking the archive\n');
  using progress = transferProgress(terminal, 'Unpacked', 0);
  let done_bytes = 0;
  for await (const { name, offset, bytes } of content.archive()) {
    await targets.get(name)?.write(bytes, offset);
    done_bytes += bytes.length;
    progress.show(done_bytes);
  }
}

async function fetchLayers({ host, terminal }: CopyTask, part: Part): Promise<void> {
  const { title, disk, dir, checksums } = part;
  if (disk.kind === 'archived') return;
  for (const [depth, layer] of layersOf(part).entries())
    for (const [at, file] of filesOf(layer).entries()) {
      const { size_bytes } = file;
      const path = join(dir, copyName(depth, at));
      terminal.err(
        `Copying ${title}${disk.kind === 'chain' ? ` from ${file.path}` : ''} (${mibText(size_bytes)})\n`,
      );
      using progress = transferProgress(terminal, 'Copied', size_bytes);
      const resume = (bytes: number): void =>
        terminal.err(`Continuing after ${mibText(bytes)}, which are unchanged on the source\n`);
      if (disk.kind === 'chain') await fetchFile(host, file, path, { advance: progress.show, resume });
      else {
        await using target = new SparseFile(path, size_bytes);
        await receive(host.stream(disk.argv), target, [0, size_bytes], title, progress.show);
      }
      if (disk.kind === 'program') checksums.push(await programChecksum(title, disk.argv, size_bytes, path));
      else if (file.stamp === null) checksums.push(...(await deviceChecksums(file, path)));
    }
}

async function imageOf(task: CopyTask, part: Part, format: 'raw' | 'any'): Promise<string> {
  const { title, dir } = part;
  const layers = layersOf(part);
  const [record, merged] = [join(dir, 'merged.json'), join(dir, 'merged')];
  const has_stamps = layers.flatMap(filesOf).every(({ stamp }) => stamp !== null);
  if (has_stamps && isDeepStrictEqual(readRecord(record), layers) && existsSync(merged)) {
    task.terminal.err(`Using the earlier copy of ${title}, which is unchanged on the source\n`);
    return merged;
  }
  await writeRecord(record, null);
  rmSync(merged, { force: true });
  await fetchLayers(task, part);
  if (layers.length > 1) task.terminal.err(`Merging the ${layers.length} layers of ${title}\n`);
  const path = join(dir, await flatten(dir, layers, format, task.signal));
  if (path !== merged) return path;
  await writeRecord(record, layers);
  for (const name of readdirSync(dir)) if (!name.startsWith('merged')) rmSync(join(dir, name));
  return merged;
}

const max_state_bytes = 64 << 20;

/**
 * Returns everything that is copied. `name` is that of its directory.
 * @throws ImportError if the firmware's state is too large
 */
export function namedDisks({ uefi_variables, tpm_state, disks }: GuestContent) {
  const states = [
    ...(uefi_variables ? [{ title: 'the UEFI variables', name: 'uefi', disk: uefi_variables }] : []),
    ...(tpm_state ? [{ title: 'the TPM state', name: 'tpm', disk: tpm_state }] : []),
  ];
  const too_large = states.find(({ disk }) => disk.size_bytes > max_state_bytes);
  if (too_large)
    throw new ImportError(`the disk with ${too_large.title} is above ${mibText(max_state_bytes)}`);
  return [
    ...states.map((each) => ({ ...each, is_state: true })),
    ...disks.map((disk, at) => ({ title: `disk ${at}`, name: `disk-${at}`, disk, is_state: false })),
  ];
}

export async function copyGuest(task: CopyTask, content: GuestContent): Promise<CopiedGuest> {
  const checksums: Checksum[] = [];
  const parts = namedDisks(content).map((each) => ({ ...each, dir: join(task.dir, each.name), checksums }));
  for (const { dir } of parts) {
    mkdirSync(dir, { recursive: true });
    chmodSync(dir, 0o755);
  }
  await extract(task, content, parts);
  const states = new Map<string, string>();
  const disks: string[] = [];
  for (const part of parts) {
    if (part.is_state) states.set(part.name, await imageOf(task, part, 'raw'));
    else disks.push(await imageOf(task, part, 'any'));
  }
  return { disks, uefi_variables: states.get('uefi'), tpm_state: states.get('tpm'), checksums };
}
