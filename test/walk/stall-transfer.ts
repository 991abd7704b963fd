/**
 * stall.ts loads this into a transfer process. That process hashes all that it moves, so at its second update
 * of a hash, the file is begun and the disk's data is still to be copied.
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
