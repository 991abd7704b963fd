/**
 * Stores the generation of a mirrored disk's image file. A generation is an ID and a rising number, by which
 * a node notices that its replica was replaced, for example by an earlier copy
 * (docs/internals/mirror.md, "Replica generations"). It is stored in two places. The first is a small file
 * beside the image, which survives any kind of copy of the directory. The second is an extended attribute of
 * the image, which also reveals if only the image was replaced.
 */

import { constants } from 'node:fs';
import { basename, join } from 'node:path';
import { createTurns } from '../../../runtime/turns.ts';
import { findProgram } from '../../process/program-path.ts';
import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import { generationText, nullIfAbsent, parseGeneration } from '../generations.ts';
import type { DiskSpec, Generation, Generations } from '../types.ts';
import { removeImage } from './image-lifecycle.ts';
import { codeOf, hasDirectory, type ImagePath, imageSize } from './image-path.ts';
import { fateOfImage } from './open-image.ts';
import { watchImageWrites } from './watch-writes.ts';

const prefix = '.generation-';
const attribute_name = 'user.skein.generation';
/** The file is overwritten in place within one sector, which is atomic and needs no free space. */
const file_bytes = 256;
const command_options = { timeout_ms: 60_000, allow_failure: true };

export const isGenerationFile = (path: string): boolean => basename(path).startsWith(prefix);

/**
 * Returns the path of the generation file. Its name has the UUID without hyphens, so that a search for the
 * disk's UUID still finds only the image.
 */
const fileOf = ({ directory }: ImagePath, { uuid }: DiskSpec): string =>
  join(directory, prefix + uuid.replaceAll('-', ''));

interface Stored {
  readonly in_file: Generation | null;
  /**
   * The generation number that the image's attribute durably had when the generation file was written, or 0.
   */
  readonly expected: number;
  readonly on_image: Generation | null;
  /**
   * True if the generation file still has its own marker attribute. That shows that the directory was not
   * copied by a program that drops attributes.
   */
  readonly keeps_attributes: boolean;
}

async function readStored({ path, files }: ImagePath, file: string): Promise<Stored> {
  const text = await files.readStart(file, file_bytes).then(String, (error: unknown) => {
    if (codeOf(error) === 'ENOENT') return '';
    throw error;
  });
  const [generation = '', expected = ''] = text.trim().split(/\s+/);
  const values = await readAttributes([path, file]);
  return {
    in_file: parseGeneration(generation),
    expected: Number(expected) || 0,
    on_image: values.map(parseGeneration).find((value) => value !== null) ?? null,
    keeps_attributes: values.includes('kept'),
  };
}

/**
 * Returns the values of the generation attribute of these files. The list is empty if the package attr is not
 * installed, or if the file system has no extended attributes.
 */
async function readAttributes(paths: readonly string[]): Promise<readonly string[]> {
  if ((await findProgram('getfattr')) === null) return [];
  const argv = ['getfattr', '--no-dereference', '--encoding=text', '--name', attribute_name, '--', ...paths];
  const { stdout } = await runCommand(argv, command_options);
  return [...stdout.matchAll(/^user\.skein\.generation="(.*)"$/gm)].map(([, value = '']) => value);
}

async function setAttribute({ files }: ImagePath, path: string, value: string): Promise<boolean> {
  if ((await findProgram('setfattr')) === null) return false;
  const argv = [
    'setfattr',
    '--no-dereference',
    '--name',
    attribute_name,
    '--value',
    `"${value}"`,
    '--',
    path,
  ];
  if ((await runCommand(argv, command_options)).code !== 0) return false;
  await files.withFile(path, constants.O_RDONLY | constants.O_NOFOLLOW, (open) => open.sync());
  return true;
}

function generationOf({ in_file, expected, on_image, keeps_attributes }: Stored): Generation | null {
  if (in_file === null) return on_image;
  if (expected === 0) return in_file;
  if (on_image === null) return keeps_attributes ? null : in_file;
  return on_image.id === in_file.id && on_image.number >= expected ? in_file : on_image;
}

/**
 * Stores a generation in both places. The image's attribute is made durable before the file that expects it
 * is written, so a crash between the two leaves the previous generation valid.
 */
async function store(
  where: ImagePath,
  file: string,
  before: Stored,
  generation: Generation,
  keep_ctime: boolean,
): Promise<void> {
  const text = generationText(generation);
  const is_set = !keep_ctime && (await setAttribute(where, where.path, text));
  const earlier =
    before.on_image?.id === generation.id ? Math.min(before.expected, before.on_image.number) : 0;
  const line = `${text} ${is_set ? generation.number : earlier}`.padEnd(file_bytes - 1);
  const flags = constants.O_CREAT | constants.O_WRONLY | constants.O_NOFOLLOW;
  await where.files.withFile(file, flags, async (open) => {
    await open.write(Buffer.from(`${line}\n`), 0);
    await open.sync();
  });
  // An agent that died may have created the file without syncing its name.
  await where.files.syncDirectory(where.directory);
  if (is_set && !before.keeps_attributes) await setAttribute(where, file, 'kept');
}

export interface GenerationFiles extends Generations {
  /** Removes the image together with its generation. */
  removeImage(disk: DiskSpec): Promise<void>;
  /** Renames the image, and removes its generation file, which the next image in its place must not get. */
  renameImage(from: DiskSpec, to: DiskSpec): Promise<void>;
}

export function createGenerationFiles(pathOf: (disk: DiskSpec) => ImagePath): GenerationFiles {
  const turns = createTurns();
  const inTurn = <T>(disk: DiskSpec, act: (where: ImagePath, file: string) => Promise<T>): Promise<T> =>
    turns.take(disk.uuid, () => act(pathOf(disk), fileOf(pathOf(disk), disk)));
  return {
    async read(disk) {
      const where = pathOf(disk);
      if ((await imageSize(where).catch(nullIfAbsent)) === null) return 'missing';
      return generationOf(await readStored(where, fileOf(where, disk)));
    },
    update: (disk, next, keep_ctime) =>
      inTurn(disk, async (where, file) => {
        if ((await imageSize(where)) === null)
          throw new DriverError('not-found', `"${where.path}" does not exist`);
        const before = await readStored(where, file);
        const generation = next(generationOf(before));
        await store(where, file, before, generation, keep_ctime);
        return generation;
      }),
    async activity(disk) {
      const { path, files } = pathOf(disk);
      const { ino, mtime_ms } = await files.lstat(path);
      return `${ino} ${mtime_ms}`;
    },
    watchWrites: async (disk) => watchImageWrites(pathOf(disk)),
    fateOf: async (disk, pid) => fateOfImage(pathOf(disk), pid),
    hide: (disk) =>
      inTurn(disk, async (where, file) => {
        if (
          !(await hasDirectory(where)) ||
          !(await where.files.readdir(where.directory)).includes(basename(file))
        )
          return;
        // Keep the generation in the image's attribute, because after a recovery from an earlier Raft log the
        // cluster may expect this generation again.
        const generation = generationOf(await readStored(where, file));
        if (generation !== null) await setAttribute(where, where.path, generationText(generation));
        await where.files.rm(file, { force: true });
      }),
    renameImage: (from, to) =>
      inTurn(from, async (where, file) => {
        const target = pathOf(to);
        if ((await imageSize(target)) !== null)
          throw new DriverError('exists', `"${target.path}" already exists`);
        await where.files.rm(file, { force: true });
        await where.files.rename(where.path, target.path);
        await where.files.syncDirectory(where.directory);
      }),
    removeImage: (disk) =>
      inTurn(disk, async (where, file) => {
        if (await hasDirectory(where)) await where.files.rm(file, { force: true });
        await removeImage(where);
      }),
  };
}
