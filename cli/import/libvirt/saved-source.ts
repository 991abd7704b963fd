/** A guest whose XML was saved to a file, often together with copies of its disks. */

import { posix } from 'node:path';
import { qcow2_header_bytes, readQcow2Header } from '../image-chain.ts';
import {
  type GuestSource,
  ImportError,
  type SourceFile,
  type SourceGuest,
  type SourceHost,
} from '../types.ts';
import { guestOf, type Storage, topFile } from './content.ts';
import { nameOf, translateDomain } from './domain.ts';
import { parseDocument, quoted } from './elements.ts';
import { isBelow, isDevice, isSystemPath } from './own-paths.ts';

/** All guests' TPM states have the same base name, so the directory with the guest's UUID counts too. */
const movedName = (path: string): string =>
  /[^/]{36}\/tpm2\/tpm2-00\.permall$/.exec(path)?.[0] ?? posix.basename(path);

/** Returns a host that looks in `roots` for each file that is missing at its recorded path. */
function withMovedFiles(
  host: SourceHost,
  roots: readonly string[],
  isOwn: (file: SourceFile) => boolean,
): SourceHost {
  const origins = new Map<string, string>();
  async function file(path: string): Promise<SourceFile | null> {
    const recorded = await host.file(path);
    if (recorded !== null && isOwn(recorded)) return recorded;
    const name = movedName(path);
    const found = new Map<string, SourceFile>();
    for (const root of roots) {
      const each = await host.file(posix.join(root, name));
      if (each !== null) found.set(each.path, each);
    }
    if (found.size === 0) return recorded;
    // If the file is still at its recorded path, the one with the same name may be an old copy.
    if (recorded !== null) found.set(recorded.path, recorded);
    const [moved, second] = [...found.values()] as [SourceFile, SourceFile?];
    const hint = 'write the present paths into the XML';
    if (second) throw new ImportError(`${path} could be either ${moved.path} or ${second.path}`, hint);
    const origin = origins.get(moved.path) ?? path;
    if (origin !== path) throw new ImportError(`${moved.path} could be either ${origin} or ${path}`, hint);
    origins.set(moved.path, path);
    return moved;
  }
  return {
    destination: host.destination,
    stream: host.stream.bind(host),
    run: host.run.bind(host),
    attempt: host.attempt.bind(host),
    head: host.head.bind(host),
    text: host.text.bind(host),
    file,
  };
}

const images_that_mention = [
  'for f in "$1"/*; do [ -f "$f" ] && [ ! -L "$f" ] && head -c 3 "$f" | grep -q QFI',
  'head -c 4096 "$f" | grep -qF -e "$2" && printf "%s\\n" "$f"; done; true',
].join(' && ');

/** If a snapshot was taken after the XML was saved, the XML names a base that lacks the later writes. */
async function checkIsNewest(host: SourceHost, { path }: SourceFile): Promise<void> {
  const { dir, base } = posix.parse(path);
  const names = await host.run(['sh', '-c', images_that_mention, 'sh', dir, base]);
  for (const name of names.split('\n').filter((each) => each !== path && posix.dirname(each) === dir)) {
    const file = await host.file(name);
    const backing = file && readQcow2Header(await host.head(file, qcow2_header_bytes), name).backing;
    if (backing && posix.basename(backing.name) === base)
      throw new ImportError(
        `its disk ${path} is the backing file of ${name}, so the XML may be older than a snapshot`,
        'save the XML again, or import from the host itself',
      );
  }
}

export async function savedSource(
  host: SourceHost,
  path: string,
  allowed: readonly string[],
): Promise<GuestSource> {
  const dir = posix.dirname((await host.file(path))?.path ?? path);
  const isOwn = (file: SourceFile): boolean =>
    isBelow(file, allowed) || (isBelow(file, [dir]) && !isDevice(file) && !isSystemPath(file.path));
  async function describe(id: string): Promise<SourceGuest> {
    const domain = translateDomain(parseDocument(await host.text(path), 'domain'));
    if (id !== domain.machine.name)
      throw new ImportError(`${path} describes only ${quoted(domain.machine.name)}`);
    const storage: Storage = {
      host: withMovedFiles(host, [dir, ...allowed], isOwn),
      isOwn,
      async pathOf(location) {
        const name = 'path' in location ? location.path : `${location.pool}/${location.volume}`;
        return name.startsWith('/') ? name : `${dir}/${name}`;
      },
    };
    const guest = await guestOf(storage, domain, []);
    for (const disk of guest.content.disks) await checkIsNewest(host, topFile(disk)!);
    return guest;
  }
  return {
    is_single: true,
    list: async () => [nameOf(parseDocument(await host.text(path), 'domain'))],
    describe,
    state: async () => ({ obstacles: [], unknown: 'an XML file does not show whether its guest is running' }),
  };
}
