import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DriverError } from '../../types.ts';
import { bmcError } from './protocol.ts';
import { cyclePower, switchPower } from './switch-power.ts';

/**
 * A BMC on a simulated clock. `react` returns the states that follow a command, each with its delay in
 * seconds. A state can be an error, with which the BMC then answers every request.
 */
function simulate(first, react) {
  let now_ms = 1_000_000;
  let timeline = [[0, first]];
  const sent = [];
  const current = () => timeline.findLast(([at_ms]) => at_ms <= now_ms)[1];
  const read = async () => {
    if (current() instanceof Error) throw current();
    return current();
  };
  async function send(wanted) {
    const state = await read();
    sent.push(wanted);
    const changes = react(wanted, sent.length, state) ?? [];
    if (changes.length > 0) timeline = [[0, state], ...changes.map(([s, next]) => [now_ms + s * 1000, next])];
  }
  const clock = { now_ms: () => now_ms, sleep: async (ms) => (now_ms += ms) };
  return {
    sent,
    current,
    cycle: () => cyclePower({ read, send }, 60_000, clock),
    to: (wanted) => switchPower({ read, send }, wanted, 60_000, clock),
  };
}

const comes_on = [
  [0, 'powering-on'],
  [5, 'on'],
];

for (const [what, going_off] of Object.entries({
  'takes longer than the timeout': [
    [0, 'powering-off'],
    [90, 'off'],
  ],
  'leaves the BMC busy': [
    [0, bmcError('busy', 'busy')],
    [20, 'off'],
  ],
  'takes the link of the BMC down': [
    [0, bmcError('unreachable', 'no answer')],
    [40, 'off'],
  ],
}))
  test(`a power cycle ends with the host on if the power-off ${what}`, async () => {
    const bmc = simulate('on', (wanted) => (wanted === 'off' ? going_off : comes_on));
    await bmc.cycle();
    assert.deepEqual([bmc.sent, bmc.current()], [['off', 'on'], 'on']);
  });

test('a command that the BMC has dropped is sent again', async () => {
  const bmc = simulate('off', (_wanted, count) => (count === 1 ? [] : comes_on));
  await bmc.to('on');
  assert.deepEqual(bmc.sent, ['on', 'on']);
});

test('a host that is powering off is switched on after it has gone off', async () => {
  const bmc = simulate('on', (wanted) =>
    wanted === 'off'
      ? [
          [0, 'powering-off'],
          [70, 'off'],
        ]
      : comes_on,
  );
  await assert.rejects(bmc.to('off'), /is still powering off/);
  await bmc.to('on');
  assert.deepEqual([bmc.sent, bmc.current()], [['off', 'on'], 'on']);
});

test('a host that loses its power again is a failure, after at most three attempts', async () => {
  for (const started of ['powering-on', 'on']) {
    const bmc = simulate('on', (wanted) =>
      wanted === 'off'
        ? [[0, 'off']]
        : [
            [0, started],
            [3, 'off'],
          ],
    );
    await assert.rejects(bmc.cycle(), /started, but lost its power again; the host was switched off/);
    assert.deepEqual(bmc.sent, ['off', 'on', 'on', 'on']);
  }
});

test('a power-off without effect is a failure, which says that the host may still go off', async () => {
  await assert.rejects(simulate('on', () => []).cycle(), /the host is on; the host may yet go off/);
});

test('a refused login or command is not repeated', async () => {
  for (const error of [bmcError('login', 'no'), new DriverError('failed', 'no')]) {
    const bmc = simulate('on', () => {
      throw error;
    });
    await assert.rejects(bmc.to('off'), error);
    assert.deepEqual(bmc.sent, ['off']);
  }
});

test('a host that is in the wanted state gets no command', async () => {
  const bmc = simulate('on', () => []);
  await bmc.to('on');
  assert.deepEqual(bmc.sent, []);
});
