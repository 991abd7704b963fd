import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { addPrimaries, switch_op, takeHandovers } from '../../testing/role-scenarios.ts';
import type { SitePorts } from '../../types.ts';

const lost = 'it cannot keep the address 192.0.2.7 in network lan';
const tags = 'tags for placement and repair are not replicated: skein:label:ssd';
const accept = { accept_differences: true };

const answers = (check: object): Partial<SitePorts> => ({
  checkThere: async () => [{ obstacle: null, warnings: [], is_pending: false, ...check }],
});
/**
 * Returns fake site ports that answer each call with the next list of warnings, and then repeat the last
 * list.
 */
const released = (...lists: string[][]): Partial<SitePorts> => ({
  warnings: async () => new Map([['inst-web', lists.length > 1 ? lists.shift()! : lists[0]!]]),
});

for (const [title, sites, params, refusal] of [
  ['a difference', answers({ warnings: [lost] }), {}, /192.0.2.7.*--accept-differences/],
  ['a difference in a dry run', answers({ warnings: [lost] }), { dry_run: true }, /192.0.2.7/],
  ['an accepted difference', answers({ warnings: [lost] }), accept, null],
  ['an obstacle, which cannot be accepted', answers({ obstacle: 'no bridge' }), accept, /no bridge/],
  ['unfinished checks', answers({ is_pending: true }), {}, /not finished/],
  ['an incomplete answer', { checkThere: async () => [] }, {}, /not checked all/],
  ['a note of an earlier release', released([tags], [tags]), {}, null],
  ['a difference that the first transfer brings', released([], [lost]), {}, /192.0.2.7/],
  ['a difference that the first transfer ends', released([lost], []), {}, null],
] as const)
  test(`a switch ${refusal ? 'stops no guest after' : 'goes ahead despite'} ${title}`, async (t) => {
    const w = createFakeWorld();
    addPrimaries(w);
    takeHandovers(w);
    const engine = lead(w, 1, { sites });
    t.after(() => engine.stop());
    assert.match(String(await runOp(w, { ...switch_op, ...params })), refusal ?? /^null$/);
    assert.equal(
      w.calls.some(({ verb }) => verb === 'instance.stop'),
      refusal === null,
    );
  });
