/** Drives the instance web1 of a lab, whose guest keeps a counter on its disk. */
import assert from 'node:assert/strict';
import { cli, cliOk, type Lab, leaderOf, othersThan, patience_ms } from '../../cluster/support.ts';
import { countOnConsole } from '../../cluster/support-guest.ts';

export const add_guest = 'instance add -o skein-busybox+default -B memory=128m --ignore-ipolicy';

export class SharedGuest {
  readonly leader: string;
  /** The two nodes that are not the leader. */
  readonly home: string;
  readonly other: string;
  readonly #lab: Lab;
  #count = 0;

  static async in(lab: Lab): Promise<SharedGuest> {
    return new SharedGuest(lab, await leaderOf(lab));
  }

  constructor(lab: Lab, leader: string) {
    this.#lab = lab;
    this.leader = leader;
    [this.home = '', this.other = ''] = othersThan(lab, leader);
  }

  skein(line: string): Promise<string> {
    return cliOk(this.#lab, this.leader, line.split(' '), { timeout_ms: 3 * patience_ms });
  }

  async refused(line: string, message: RegExp): Promise<void> {
    const { code, stdout, stderr } = await cli(this.#lab, this.leader, line.split(' '));
    assert.notEqual(code, 0, stdout);
    assert.match(stdout + stderr, message);
  }

  /** Asserts that the guest runs, and has kept what it wrote before. */
  async countsOn(is_new = false): Promise<void> {
    const counts = await countOnConsole(this.#lab, this.leader, 'web1', 3);
    assert.ok(is_new || counts[0]! >= this.#count, `it counts from ${counts[0]} after ${this.#count}`);
    this.#count = counts.at(-1)!;
  }
}
