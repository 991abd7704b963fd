/**
 * stall.ts preloads this module into a backup's transfer process to make it stall. That process hashes all
 * data that it moves. At its second update of a hash, it has started the file but has not yet copied the
 * disk's data.
 */
import { Hash } from 'node:crypto';
import { existsSync, mkdtempSync } from 'node:fs';

const marks = process.env.WALK_MARKS!;
const { update } = Hash.prototype;
let updates = 0;

Hash.prototype.update = function (this: Hash, ...args: readonly unknown[]): Hash {
  updates += 1;
  if (updates === 2 && existsSync(marks)) {
    const mark = mkdtempSync(`${marks}/`);
    while (existsSync(mark)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  }
  return Reflect.apply(update, this, args);
};
