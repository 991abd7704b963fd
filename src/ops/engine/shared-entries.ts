/**
 * Lets independent commands share an entry of the Raft log, because every entry wakes every node and costs it
 * a sync. The entry is a `batch`, which all releases apply. Each command keeps its own result.
 */

import type { Command } from '../../config/commands.ts';
import { encodeCommand } from '../../config/store/codec.ts';
import { type Applied, isRefusal } from './session.ts';

/**
 * Limits the commands in one entry. A node applies an entry in one turn of its event loop, and cannot renew
 * its lease during that turn.
 */
export const most_shared_commands = 64;
/**
 * Limits the commands in one entry times the number of nodes. Entries must be shorter in a large cluster,
 * where all nodes are busy applying them at the same moment.
 */
const max_commands_on_all_nodes = 3_200;
const min_commands_per_full_entry = 16;
const max_shared_bytes = 256 * 1024;

interface Waiting extends PromiseWithResolvers<Applied> {
  readonly command: Command;
}

export interface SharedEntries {
  /**
   * Settles as a proposal of this command alone would. The command waits until `flush`, or until its entry is
   * full.
   */
  add(command: Command): Promise<Applied>;
  flush(): void;
  readonly waiting: number;
}

export function createSharedEntries(
  propose: (command: Command) => Promise<Applied>,
  nodes: () => number,
): SharedEntries {
  let waiting: Waiting[] = [];
  let bytes = 0;

  function proposeAlone({ command, resolve, reject }: Waiting): void {
    propose(command).then(resolve, reject);
  }

  function flush(): void {
    const taken = waiting;
    waiting = [];
    bytes = 0;
    if (taken.length <= 1) {
      taken.forEach(proposeAlone);
      return;
    }
    const commands = taken.map(({ command }) => command);
    propose({ type: 'batch', time: commands.at(-1)!.time, commands }).then(
      ({ index, value }) => {
        for (const [at, { resolve }] of taken.entries())
          resolve({ index, value: (value as readonly unknown[])[at] ?? null });
      },
      (error: unknown) => {
        // A refused batch has changed nothing. After any other error it may still commit, so it must not be
        // repeated.
        if (isRefusal(error)) taken.forEach(proposeAlone);
        else for (const { reject } of taken) reject(error);
      },
    );
  }

  return {
    async add(command) {
      const size = encodeCommand(command).length;
      if (bytes + size > max_shared_bytes) flush();
      const added = { command, ...Promise.withResolvers<Applied>() };
      waiting.push(added);
      bytes += size;
      const affordable = Math.max(min_commands_per_full_entry, max_commands_on_all_nodes / nodes());
      if (waiting.length >= Math.min(most_shared_commands, affordable)) flush();
      return added.promise;
    },
    flush,
    get waiting() {
      return waiting.length;
    },
  };
}
