import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BackupStore } from '../../../drivers/backup-store/types.ts';
import { chooseBase, entriesOf, garbageOf, needBackup, readCatalog } from './catalog.ts';
import {
  diskFileName,
  type Manifest,
  manifestText,
  max_incrementals,
  newBackupId,
  parseManifest,
} from './manifest.ts';

const disks = [{ uuid: 'disk-1', size: 64, mode: 'rw', name: null }] as const;
const start_s = 1_772_331_300;
const id = (n: number): string => newBackupId(start_s + n, 'abcdef');
const data = (n: number): string => diskFileName(id(n), 0);

function manifest(first: number, last: number): Manifest {
  const chain = Array.from({ length: last - first + 1 }, (_, at) => ({
    name: data(first + at),
    size_bytes: 4,
    sha256: '0'.repeat(64),
  }));
  const time = start_s + last;
  return {
    format: 'skein-backup-1',
    id: id(last),
    time,
    full_reason: first === last ? 'it is the first' : null,
    consistency: 'crash',
    cluster_uuid: 'cluster-1',
    instance_uuid: 'web-1',
    chains: [chain],
    instance: {
      version: 1,
      name: 'web',
      time,
      disk_template: 'file',
      os: '',
      hypervisor: 'kvm',
      hvparams: {},
      beparams: {},
      osparams: {},
      tags: [],
      nics: [],
      disks,
    },
  };
}

type Files = Readonly<Record<string, string | undefined>>;

/** Returns the files of a full backup `first` and of the incremental backups up to `last`. */
function chain(first: number, last: number): Files {
  const numbers = Array.from({ length: last - first + 1 }, (_, at) => first + at);
  return Object.fromEntries(
    numbers.flatMap((n) => [
      [data(n), 'data'],
      [`${id(n)}.json`, JSON.stringify(manifest(first, n))],
    ]),
  );
}

function catalogOf(files: Files) {
  const store: Pick<BackupStore, 'files' | 'readTexts'> = {
    files: async () =>
      Object.entries(files).flatMap(([name, text]) => (text ? [{ name, size_bytes: text.length }] : [])),
    readTexts: async (_folder, names) => names.map((name) => files[name] ?? null),
  };
  return readCatalog({ store: store as BackupStore, folder: 'web' });
}

const failed = (booted: boolean): string => JSON.stringify({ time: 1, booted, error: 'it failed' });
const deleted = (...numbers: number[]): Files =>
  Object.fromEntries(numbers.map((n) => [`${id(n)}.json`, undefined]));

test('the next backup builds on the newest one only if its chain is whole', async () => {
  const cases: readonly (readonly [Files, RegExp | number])[] = [
    [{}, /no earlier backup/],
    [chain(1, 3), 3],
    [{ ...chain(1, 3), ...deleted(1, 3) }, 2],
    [{ ...chain(1, 3), [data(1)]: undefined }, /disk0.qcow2 is missing/],
    [{ ...chain(1, 3), [data(2)]: 'dat' }, /has the wrong size/],
    [{ ...chain(1, 3), [`${id(3)}.json`]: '{' }, /manifest is not valid/],
    [{ ...chain(1, 3), ...deleted(2), [`${id(2)}.verified.json`]: failed(false) }, /failed its verification/],
    [{ ...chain(1, 3), [`${id(3)}.verified.json`]: failed(true) }, 3],
    [{ ...chain(1, 2), [`${id(2)}.verified.json`]: failed(false), ...chain(3, 3) }, 3],
    [chain(1, max_incrementals), max_incrementals],
    [chain(1, max_incrementals + 1), /limit of 30/],
  ];
  for (const [files, expected] of cases) {
    const base = chooseBase(await catalogOf(files), 'web-1', disks);
    if (typeof expected === 'number') assert.equal((base as Manifest).id, id(expected));
    else assert.match(base as string, expected);
  }
  const whole = await catalogOf(chain(1, 2));
  assert.match(chooseBase(whole, 'web-2', disks) as string, /another instance/);
  assert.match(chooseBase(whole, 'web-1', [{ ...disks[0], size: 128 }]) as string, /resized/);
});

function mixedManifest(): Manifest {
  const layer = { name: data(2), size_bytes: 4, blocks_sha256: '1'.repeat(64) };
  return { ...manifest(1, 2), format: 'skein-backup-2', chains: [[...manifest(1, 1).chains[0]!, layer]] };
}

test('format 2 continues a chain of format 1, but not the other way round', async () => {
  assert.deepEqual(chooseBase(await catalogOf(chain(1, 2)), 'web-1', disks, 2), manifest(1, 2));
  const mixed = await catalogOf({ ...chain(1, 2), [`${id(2)}.json`]: manifestText(mixedManifest()) });
  assert.deepEqual(chooseBase(mixed, 'web-1', disks, 2), mixedManifest());
  assert.match(chooseBase(mixed, 'web-1', disks, 1) as string, /format was changed/);
});

test('damage to any byte of a manifest of format 2 is found', () => {
  const text = manifestText(mixedManifest());
  const damaged = [`${text}\n`, text.replace('skein-backup-2', 'skein-backup-1'), text.replace(/\n.*/, '')];
  for (let at = 0; at < text.length; at++)
    damaged.push(
      text.slice(0, at),
      text.slice(0, at) + String.fromCharCode(text.charCodeAt(at) ^ 1) + text.slice(at + 1),
    );
  for (const each of damaged) assert.equal(typeof parseManifest(id(2), each), 'string', each);
});

test('only files of Skein that no backup needs are garbage', async () => {
  const both = { ...chain(1, 3), ...chain(4, 5), 'notes.txt': 'mine', [`${id(6)}.copy`]: 'mine' };
  const cases: readonly (readonly [Files, readonly string[]])[] = [
    [both, []],
    [{ ...both, ...deleted(1, 2, 4) }, []],
    [{ ...both, ...deleted(3) }, [data(3)]],
    [{ ...both, ...deleted(1, 2, 3) }, [data(1), data(2), data(3)]],
    [{ ...both, [data(7)]: 'unfinished', [data(11)]: 'of a later job' }, [data(7)]],
    [{ ...both, ...deleted(1, 2), [`${id(3)}.json`]: '{"format": "skein-backup-2"}' }, []],
  ];
  for (const [files, expected] of cases)
    assert.deepEqual(garbageOf(await catalogOf(files), start_s + 10), expected);
});

test('a manifest that is not valid is listed as broken, and is not restored', async () => {
  const good = JSON.stringify(manifest(1, 1));
  const cases: readonly (readonly [string, RegExp])[] = [
    [good.replace(data(1), `../db/${data(1)}`), /chains.0.0.name/],
    [good.replace('"size":64', '"size":1e15'), /instance.disks.0.size/],
    [good.replace(/"chains":.*?\]\]/, '"chains":[]'), /one chain for each disk/],
    [JSON.stringify(manifest(2, 2)), /describes another backup/],
    ['null', /expected object/],
  ];
  for (const [text, expected] of cases) {
    const catalog = await catalogOf({ ...chain(1, 1), [`${id(1)}.json`]: text });
    assert.deepEqual(
      entriesOf(catalog).map(({ time }) => time),
      [start_s + 1],
    );
    assert.throws(() => needBackup(catalog, null), expected);
  }
});

test('no backup passes the blocks of a doubtful one off as good', async () => {
  const marked = { [`${id(2)}.json`]: JSON.stringify({ ...manifest(1, 2), doubt: 'failed' }) };
  // The third backup is from an earlier release, which records no doubt.
  const catalog = await catalogOf({ ...chain(1, 3), ...marked });
  assert.deepEqual(
    entriesOf(catalog).map(({ doubt }) => doubt),
    [undefined, 'failed', 'failed'],
  );
  assert.match(String(chooseBase(catalog, 'web-1', disks)), /doubtful replica/);
  assert.equal((chooseBase(catalog, 'web-1', disks, 1, true) as Manifest).id, id(3));
});
