import { readFile, realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import type { LvmReport } from './types.ts';

async function ofDevice(path: string): Promise<number> {
  const directory = `/sys/class/block/${basename(await realpath(path))}`;
  const read = (disk: string): Promise<string> => readFile(`${disk}/queue/logical_block_size`, 'utf8');
  // A partition has the queue of its disk.
  return Number(await read(directory).catch(() => read(`${directory}/..`)));
}

/** The largest logical sector size of a group's devices, without touching them. 0 if they are all missing. */
export async function sectorBytes({ groups }: LvmReport, group: string): Promise<number> {
  const devices = groups.find(({ name }) => name === group)?.physical ?? [];
  return Math.max(0, ...(await Promise.all(devices.map(({ name }) => ofDevice(name).catch(() => 0)))));
}
