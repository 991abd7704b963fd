import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FlapWatch } from './flaps.ts';

/**
 * Plays one exchange for each character: `.` is a steady link, `c` one whose carrier has gone and returned,
 * and `f` one that loses its frames. The result has `L` for a certain loss, and `l` for another one.
 */
function play(samples, { every_s = 25, is_unsteady = false, other_uplinks = {} } = {}) {
  const watch = new FlapWatch('br1');
  let eth0 = 0;
  const results = [...samples].map((sample, at) => {
    if (sample === 'c') eth0 += 2;
    const bridge = { carrier_changes: { eth0, ...other_uplinks } };
    const verdict = { state: sample === 'f' ? 'apart' : 'works' };
    const lost = watch.note({ bridge, verdict, peers: [{ is_unsteady }] }, at * every_s * 1000, 1);
    return lost === null ? '.' : lost.is_certain ? 'L' : 'l';
  });
  return results.join('');
}

test('a link counts as lost from its third outage until it has been steady for five minutes', () => {
  assert.equal(play('.ccc.............'), '...LLllllllllll..');
  assert.equal(play('.f.f.f.'), '.....ll');
});

test('a restart of the networking, one long outage and rare outages are no flapping', () => {
  assert.equal(play('.cfcc..', { every_s: 5 }), '.......');
  assert.equal(play('.fffff.'), '.......');
  assert.equal(play('.ccccc.', { every_s: 400 }), '.......');
});

test('flaps do not count if another uplink is steady, or if all hosts have them', () => {
  assert.equal(play('.cccc', { other_uplinks: { eth1: 2 } }), '.....');
  assert.equal(play('.cccc', { is_unsteady: true }), '.....');
});
