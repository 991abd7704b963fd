import assert from 'node:assert/strict';
import test from 'node:test';
import { CommandError, type Mode } from './control-protocol.ts';
import { changeMode, initialRelease, raiseWithdrawn } from './release-rule.ts';

const disk_epoch = 4;

/**
 * Applies commands such as `release 5, relay 5` to the initial state. Returns the resulting mode, released
 * epoch and withdrawn epoch, or the error message.
 */
function after(commands: string): string {
  let state = initialRelease(0);
  try {
    for (const [, mode, epoch] of commands.matchAll(/(\w+) (\d+)/g))
      state = changeMode(state, mode as Mode, Number(epoch), disk_epoch);
  } catch (error) {
    assert.ok(error instanceof CommandError);
    return error.message;
  }
  return `${state.mode} ${state.released_epoch} ${state.withdrawn_epoch}`;
}

for (const [commands, expected] of [
  ['', 'relay 0 0'],
  ['release 5', 'release 5 0'],
  // No release was withdrawn, so the current epoch may be released.
  ['hold 4, relay 4, release 4', 'release 4 0'],
  ['release 5, release 5', 'release 5 0'],
  ['release 5, release 6', 'release 6 0'],
  ['release 6, release 5', 'mode release: epoch is 5, expected at least 6'],
  ['release 3', 'mode release: epoch is 3, expected at least 4'],
  ['release 5, relay 5', 'relay 0 5'],
  ['release 5, hold 7', 'hold 0 5'],
  // A withdrawal that comes late must not end a later release.
  ['release 6, relay 5', 'mode relay: epoch is 5, expected at least 6'],
  ['release 5, hold 5, release 5', 'mode release: epoch is 5, expected more than 5, which was withdrawn'],
  [
    'release 5, relay 5, relay 4, release 4',
    'mode release: epoch is 4, expected more than 5, which was withdrawn',
  ],
  ['release 5, relay 5, release 6, hold 6', 'hold 0 6'],
] as const) {
  test(`${commands || 'nothing'}: ${expected}`, () => assert.equal(after(commands), expected));
}

test('`raiseWithdrawn` never lowers the withdrawn epoch, and never ends a release', () => {
  const withdrawn = raiseWithdrawn(initialRelease(3), 7);
  assert.equal(withdrawn.withdrawn_epoch, 7);
  assert.equal(raiseWithdrawn(withdrawn, 2).withdrawn_epoch, 7);
  assert.throws(() => changeMode(withdrawn, 'release', 7, disk_epoch), /expected more than 7/);
  const released = changeMode(withdrawn, 'release', 8, disk_epoch);
  assert.equal(raiseWithdrawn(released, 7).mode, 'release');
  assert.throws(() => raiseWithdrawn(released, 8), /withdrawn_epoch is 8, expected less than 8/);
});
