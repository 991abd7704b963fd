/**
 * Loads the users file of the remote API. The file is read again whenever it has changed, without a signal or
 * a restart.
 */
import { readFile, stat } from 'node:fs/promises';
import type { Env } from '../../../runtime/env.ts';
import { decodeFile, TextError } from '../../../text/decode.ts';
import { input_limits } from '../../../text/input-limits.ts';
import { parseUsers, type User, type Users } from './users.ts';

export interface UsersFile {
  /** Returns the users that the file has now. A missing file has no users. */
  users(): Promise<ReadonlyMap<string, User>>;
}

async function readUsers(path: string): Promise<Users> {
  try {
    return parseUsers(await decodeFile({ stat, readFile }, path, input_limits.users_file, { lenient: true }));
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    return { users: new Map(), problems: [`the file cannot be read: ${error.message}`] };
  }
}

/** @param paths The possible locations of the file. The first one that exists is used. */
export function openUsersFile(paths: readonly string[], env: Pick<Env, 'log'>): UsersFile {
  let seen = '';
  let users: ReadonlyMap<string, User> = new Map();

  async function find(): Promise<{ readonly path: string; readonly mark: string } | null> {
    for (const path of paths) {
      try {
        const { mtimeMs, ctimeMs, size, ino } = await stat(path);
        return { path, mark: `${path} ${ino} ${size} ${mtimeMs} ${ctimeMs}` };
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      }
    }
    return null;
  }

  return {
    async users() {
      const found = await find();
      const mark = found?.mark ?? '';
      if (mark === seen) return users;
      const parsed = found === null ? parseUsers('') : await readUsers(found.path);
      seen = mark;
      users = parsed.users;
      const path = found?.path ?? 'none';
      env.log('info', 'loaded the remote API users', { path, users: users.size });
      for (const error of parsed.problems)
        env.log('error', 'invalid entry in the remote API users file', { path, error });
      return users;
    },
  };
}
