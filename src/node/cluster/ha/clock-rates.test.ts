/** Tests how the leader estimates the clock rates of hosts from the arrival times of their lease renewals. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClockRates } from './clock-rates.ts';

const minute = 60_000;
const enough = 12 * minute;

interface Host {
  /** The speed of the host's clock relative to the leader's. */
  readonly rate?: number;
  /** Returns the network delay of a renewal that is sent at this time. */
  readonly takes_ms?: (at_ms: number) => number;
  /** Returns for how long the host's clock has been paused in total by this time. */
  readonly stood_ms?: (at_ms: number) => number;
  readonly boot?: (at_ms: number) => number;
}

/**
 * Simulates one renewal per second from each host, some of them delayed. Returns the estimated error of each
 * clock's rate, in thousandths.
 */
function offAfter(hosts: Readonly<Record<string, Host>>, for_ms = enough): Readonly<Record<string, number>> {
  const rates = createClockRates();
  const came: { name: string; boot: number; sent_ms: number; at_ms: number }[] = [];
  for (let at_ms = 0; at_ms < for_ms; at_ms += 1_000)
    for (const [name, host] of Object.entries(hosts)) {
      const { rate = 1, takes_ms = (sent_ms) => sent_ms % 7_000 } = host;
      const sent_ms = 5_000_000 + at_ms * rate - (host.stood_ms?.(at_ms) ?? 0);
      came.push({ name, boot: host.boot?.(at_ms) ?? 1, sent_ms, at_ms: at_ms + takes_ms(at_ms) });
    }
  came.sort((one, other) => one.at_ms - other.at_ms);
  for (const { name, boot, sent_ms, at_ms } of came) rates.note(name, boot, sent_ms, at_ms);
  return Object.fromEntries([...rates.off()].map(([name, off]) => [name, Math.round(off * 1000) + 0]));
}

test('a clock that runs too fast or too slow is detected after ten minutes', () => {
  const hosts = { a: {}, b: { rate: 1.02 }, c: { rate: 0.994 }, d: {} };
  assert.deepEqual(offAfter(hosts, 10 * minute), {});
  assert.deepEqual(offAfter(hosts), { a: 0, b: 20, c: -6, d: 0 });
});

test("if the leader's own clock is wrong, only that clock is reported", () => {
  assert.deepEqual(offAfter({ leader: {}, b: { rate: 1.01 }, c: { rate: 1.01 } }), {
    leader: -10,
    b: 0,
    c: 0,
  });
  // If the leader's clock is three times too fast, the other clocks seem to run at a third of its speed.
  const third = { rate: 1 / 3, takes_ms: () => 1 };
  assert.deepEqual(offAfter({ leader: {}, b: third, c: third }), { leader: 2_000, b: 0, c: 0 });
});

test('with only two nodes, neither clock is reported as wrong', () => {
  assert.deepEqual(offAfter({ a: {}, b: { rate: 1.02 } }), {});
});

test('a host that hangs, is paused or has a slow network is not reported to have a slow clock', () => {
  const frozen = (from: number, to: number) => (at_ms: number) =>
    at_ms >= from * minute && at_ms < to * minute ? to * minute - at_ms : 1;
  const paused: Host = {
    stood_ms: (at_ms) => (at_ms < 3 * minute ? 0 : at_ms < 8 * minute ? 30_000 : 70_000),
  };
  const slow_way: Host = { takes_ms: (at_ms) => (at_ms < 6 * minute ? 1 : 400) };
  const hosts = { a: {}, b: { takes_ms: frozen(4, 6.5) }, c: paused, d: slow_way, e: {} };
  assert.deepEqual(offAfter(hosts, 16 * minute), { a: 0, b: 0, c: 0, d: 0, e: 0 });
});

test('the measurement of a clock restarts when its host reboots', () => {
  const boots = { boot: (at_ms: number) => (at_ms < 5 * minute ? 1 : 2) };
  assert.deepEqual(Object.keys(offAfter({ a: {}, b: {}, c: {}, d: boots })), ['a', 'b', 'c']);
});
