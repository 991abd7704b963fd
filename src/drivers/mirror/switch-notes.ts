/**
 * Stores which of this host's guests have switched to their secondary replicas, in a file for each instance.
 */

import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { createTurns } from '../../runtime/turns.ts';
import { readJson, writeDurableJson } from '../process/durable-file.ts';
import type { SwitchNote, SwitchNotes } from './types.ts';

export function openSwitchNotes(data_dir: string): SwitchNotes {
  const directory = join(data_dir, 'switches');
  const turns = createTurns();
  const pathOf = (instance: string): string => join(directory, `${instance}.json`);
  /** The names of the files. Nearly every lookup finds none, and needs no I/O then. */
  let names: Set<string> | undefined;

  async function list(): Promise<Set<string>> {
    const found = await readdir(directory).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error;
    });
    names ??= new Set(found ?? []);
    return names;
  }

  return {
    async get(instance) {
      if (!(names ?? (await list())).has(`${instance}.json`)) return null;
      return (await readJson(pathOf(instance))) as SwitchNote | null;
    },
    set: (instance, note) =>
      turns.take(instance, async () => {
        const known = names ?? (await list());
        if (note === null) {
          await rm(pathOf(instance), { force: true });
          known.delete(`${instance}.json`);
          return;
        }
        await mkdir(directory, { recursive: true, mode: 0o700 });
        await writeDurableJson(pathOf(instance), note);
        known.add(`${instance}.json`);
      }),
  };
}
