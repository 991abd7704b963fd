/**
 * Cheap fingerprints that change when something has happened to a backup target, such as a mount of its
 * directory or the installation of a program that it needs. Computing them starts no program and does not
 * touch any share.
 */
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { hostOf, portOf, proxyFor } from '../outbound/proxy-choice.ts';
import { findProgram } from '../process/program-path.ts';
import { isOnRootFileSystem } from '../storage/root-file-system.ts';
import type { TargetSigns } from './types.ts';

export const target_signs: TargetSigns = {
  async ofFile(path) {
    const mounts = (await readFile('/proc/self/mountinfo', 'utf8'))
      .split('\n')
      .filter(
        (line) => line !== '' && path.startsWith(join(line.split(' ')[4]!.replaceAll('\\040', ' '), '/')),
      );
    const local = (await isOnRootFileSystem(path))
      ? await stat(path).then(
          ({ ino }) => ino,
          () => 'missing',
        )
      : '';
    return [...mounts, local].join('\n');
  },
  ofPrograms: async (names) => (await Promise.all(names.map((name) => findProgram(name)))).join(),
  serverOf(location) {
    const url = new URL(location);
    const { host, port } = proxyFor(url) ?? { host: hostOf(url), port: portOf(url) };
    return { host, port };
  },
};
