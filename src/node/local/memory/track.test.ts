import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Reading, type Track, updateTrack } from './track.ts';

const full: Reading = {
  most_mib: 4096,
  target_mib: 4096,
  size_mib: 4096,
  resident_mib: 4096,
  report: { age_ms: 0 },
};
const shrunk = { target_mib: 2048, size_mib: 2048, resident_mib: 2048 };

type Timed = readonly [at_s: number, changes: Partial<Reading>];

/** The track after each reading, at its time in seconds. */
function follow(...readings: Timed[]): readonly Track[] {
  const tracks: Track[] = [];
  for (const [at_s, changes] of readings)
    tracks.push(updateTrack(tracks.at(-1), { ...full, ...changes }, at_s * 1000));
  return tracks;
}

const proofs = (...readings: Timed[]) =>
  follow(...readings)
    .map(({ proof }) => proof)
    .join(' ');

test('a balloon works once it has followed, and still does when the guest has its memory back', () => {
  assert.equal(
    proofs([0, { report: undefined }], [2, {}], [4, { target_mib: 2048 }], [6, shrunk], [8, {}]),
    'silent untested untested working working',
  );
});

test('a guest that ignores its target, or only says that it has followed, is stuck until the next test', () => {
  const asked = { target_mib: 2048 };
  assert.equal(
    proofs([0, {}], [2, asked], [40, { ...asked, size_mib: 4090 }], [50, {}], [4000, {}]),
    'untested untested stuck stuck untested',
  );
  assert.equal(proofs([0, { ...shrunk, resident_mib: 4000 }]), 'stuck');
});

test('a reboot ends the proof, although the hypervisor still shows the old size', () => {
  assert.equal(proofs([0, shrunk], [20, { ...shrunk, report: { age_ms: 20_000 } }]), 'working silent');
  assert.equal(
    proofs([0, shrunk], [4, { ...shrunk, size_mib: 3000 }], [6, shrunk]),
    'working untested working',
  );
});

test('statistics are ignored while the size changes', () => {
  const report = (available_mib: number) => ({ report: { age_ms: 0, available_mib } });
  const tracks = follow(
    [0, report(3000)],
    [2, { ...shrunk, ...report(3000) }],
    [8, { ...shrunk, ...report(900) }],
  );
  assert.deepEqual(
    tracks.map(({ used_mib }) => used_mib),
    [1096, 1096, 1148],
  );
});
