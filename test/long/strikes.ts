/**
 * The faults ("strikes") that a round injects into the hosts of a lab with record guests (record-world.ts).
 * Each takes its timing from the round's own random numbers. A strike may leave hosts broken, because they
 * are repaired afterwards.
 */

import {
  labCut,
  labFreeze,
  labFull,
  labHeal,
  labPowerOff,
  labPowerOn,
  labRoom,
  labThaw,
} from '../../cli/lab/faults.ts';
import { horizonMs } from '../../src/config/ha/failover-timeout.ts';
import {
  cli,
  cliOk,
  findAgent,
  keeperProcess,
  killAgent,
  killHard,
  type Lab,
  leaderOf,
  othersThan,
  rowOf,
  sleep,
  submit,
  waitUntil,
} from '../cluster/support.ts';
import { guestProcesses } from '../cluster/support-guest.ts';
import { apart, most_excess_bytes } from './apart.ts';
import { interruptEachEntry } from './migration-entries.ts';
import { cutPair } from './pair-cut.ts';
import { haOf, mirrored, placeOf, shared } from './record-world.ts';
import type { Round } from './round.ts';
import { switchOff } from './switch-off.ts';

/**
 * The timeout for a full disk to take effect. The guest must first write to an unallocated block, and the
 * cluster must notice the result.
 */
const full_timeout_ms = 120_000;

/**
 * Returns the lab's failover timeout, after which the guests of an unreachable host may be started elsewhere.
 */
function failoverTimeoutMs(lab: Lab): number {
  const ha = haOf(lab);
  return horizonMs(ha, ha);
}

/**
 * Sleeps for a random time, which may be shorter or longer than a lease, the failover timeout, and a restart
 * on another host.
 */
const aWhile = ({ lab, random }: Round): Promise<void> => sleep(random() * 2 * failoverTimeoutMs(lab));
const aMoment = ({ random }: Round): Promise<void> => sleep(random() * 1_500);

async function killGuest({ lab, guest }: Round): Promise<void> {
  for (const { pid, start_ticks } of guestProcesses(lab, guest)) await killHard({ pid, start_ticks });
}

async function killKeeper(round: Round, with_agent: boolean): Promise<void> {
  const { lab, place } = round;
  if (with_agent && findAgent(lab, place.home)) await killAgent(lab, place.home);
  await killHard(keeperProcess(lab, place.home));
  await aWhile(round);
  await labPowerOn(lab, place.home);
}

async function cut(round: Round, way: 'both' | 'in' | 'out'): Promise<void> {
  await labCut(round.lab, round.place.home, way);
  await aWhile(round);
  await labHeal(round.lab, round.place.home);
}

async function cutFrom(round: Round, other: string): Promise<void> {
  const { lab, place } = round;
  await cutPair(lab, place.home, other === place.home ? othersThan(lab, place.home)[0]! : other);
  await aWhile(round);
}

/** Freezes the guest's host, and thaws it only after the guest has been assigned to another host. */
async function freeze(round: Round): Promise<void> {
  const { lab, place, guest, world } = round;
  labFreeze(lab, place.home);
  const [witness = ''] = othersThan(lab, place.home);
  await waitUntil(
    async () => (await rowOf(lab, witness, 'instance', guest)).pnode !== place.home,
    `${guest} to be given to another host`,
    120_000,
  );
  await aMoment(round);
  // Without a watchdog, a guest whose whole host was frozen can still write to a shared disk when it resumes
  // (docs/internals/fencing.md, "Watchdog").
  if ((await placeOf(lab, shared)).home !== place.home) world.recorders[shared].judge.excused.add(place.home);
  labThaw(lab, place.home);
}

async function resynchronise({ lab, world, say }: Round): Promise<void> {
  const { written_bytes, sent_bytes } = await apart(lab, world.recorders[mirrored]);
  say(`${written_bytes} bytes written, ${sent_bytes} sent`);
  if (sent_bytes > written_bytes + most_excess_bytes) throw new Error('more was sent than had changed');
}

async function powerCut(round: Round, names: readonly string[]): Promise<void> {
  const { lab } = round;
  await Promise.all(names.map((name) => labPowerOff(lab, name)));
  for (const name of names) {
    await aWhile(round);
    await labPowerOn(lab, name);
  }
}

/** Cuts the power of the secondary node, and cuts it again while its replica is being resynced. */
async function loseResync(round: Round): Promise<void> {
  const { lab } = round;
  const { second, home } = await placeOf(lab, mirrored);
  await labPowerOff(lab, second);
  await waitUntil(
    async () => String((await rowOf(lab, home, 'instance', mirrored)).mirror).startsWith('behind'),
    'the second copy to be behind',
  );
  await labPowerOn(lab, second);
  await aMoment(round);
  await labPowerOff(lab, second);
  await aMoment(round);
  await labPowerOn(lab, second);
}

/**
 * Cuts the power of the primary node while the secondary replica is out of sync. The secondary node must not
 * take over, but wait for the primary.
 */
async function loseHomeWhileBehind(round: Round): Promise<void> {
  const { lab } = round;
  const { second, home } = await placeOf(lab, mirrored);
  await labPowerOff(lab, second);
  await waitUntil(
    async () => String((await rowOf(lab, home, 'instance', mirrored)).mirror).startsWith('behind'),
    'the second copy to be behind',
  );
  await aMoment(round);
  await labPowerOff(lab, home);
  await labPowerOn(lab, second);
  await aWhile(round);
  await labPowerOn(lab, home);
}

/** Returns the longest time in milliseconds without an acknowledged record while `action` runs. */
async function longestPause({ world }: Round, action: () => Promise<unknown>): Promise<number> {
  const { judge } = world.recorders[mirrored];
  let [last, since_ms, longest_ms] = [judge.acknowledged, Date.now(), 0];
  const look = (): void => {
    longest_ms = Math.max(longest_ms, Date.now() - since_ms);
    if (judge.acknowledged !== last) [last, since_ms] = [judge.acknowledged, Date.now()];
  };
  const timer = setInterval(look, 20);
  await action().finally(() => clearInterval(timer));
  return longest_ms;
}

/** Asserts that `cluster verify` reports the current problem. */
async function assertReported({ lab }: Round, what: RegExp): Promise<void> {
  const { stdout, stderr } = await cli(lab, await leaderOf(lab), ['cluster', 'verify']);
  if (!what.test(stdout)) throw new Error(`cluster verify does not say ${what}: ${stdout}${stderr}`);
}

/**
 * Fills the disk of the secondary node. The guest must continue without that replica while the disk is full.
 */
async function fillSecond(round: Round): Promise<void> {
  const { lab, world, say } = round;
  const { home, second } = await placeOf(lab, mirrored);
  await labFull(lab, second);
  const pause_ms = await longestPause(round, async () => {
    await waitUntil(
      async () =>
        (await rowOf(lab, home, 'instance', mirrored)).mirror ===
        `behind on ${second}: no space left on device`,
      `the copy on ${second} to find no room`,
      full_timeout_ms,
    );
    const { judge } = world.recorders[mirrored];
    const before = judge.acknowledged;
    await waitUntil(() => judge.acknowledged > before + 5, 'the guest to go on without it', full_timeout_ms);
  });
  say(`${second} was full, the guest stood still for ${(pause_ms / 1000).toFixed(1)} s`);
  await assertReported(round, new RegExp(`node ${second} could not write it \\(no space left on device\\)`));
  await aWhile(round);
}

/**
 * Fills the disk of the primary node. The guest is paused, and must continue by itself once there is space,
 * on this host or another.
 */
async function fillHome(round: Round, then: 'room' | 'lost'): Promise<void> {
  const { lab, say } = round;
  const { home, second } = await placeOf(lab, mirrored);
  // Suspend automatic repair, which would migrate the guest at once.
  const suspend = 'ganeti:watcher:autorepair:suspend';
  await cliOk(lab, second, ['tag', 'add', 'instance', mirrored, suspend]);
  await labFull(lab, home);
  await waitUntil(
    async () => (await rowOf(lab, second, 'instance', mirrored)).status === 'paused',
    'the guest to stand still',
    full_timeout_ms,
  );
  say(`${home} was full`);
  await assertReported(
    round,
    new RegExp(`is paused because there is no free space for disk/0 on node ${home}`),
  );
  // The migration then races with the return of the space, or with the power cut.
  await cliOk(lab, second, ['tag', 'remove', 'instance', mirrored, suspend]);
  if (then === 'lost') {
    await labPowerOff(lab, home);
    await waitUntil(
      async () => (await rowOf(lab, second, 'instance', mirrored)).pnode === second,
      `the guest to be started on ${second}`,
      full_timeout_ms,
    );
    await labRoom(lab, home);
  }
  await aWhile(round);
}

async function interruptMigration(round: Round): Promise<void> {
  const { lab, random, say, guest } = round;
  const { home, leader, second } = round.place;
  const target = guest === mirrored ? second : othersThan(lab, home)[0]!;
  const op = { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: guest, target_node: target } as const;
  const [job = 0] = await submit(lab, leader, [{ ops: [op] }]);
  await aMoment(round);
  const what = Math.floor(random() * 5);
  say(
    ['canceled', 'target without power', 'source without power', 'no agent on the source', 'no leader'][
      what
    ]!,
  );
  if (what === 0) await cli(lab, leader, ['job', 'cancel', String(job)]);
  else if (what <= 2) await powerCut(round, [what === 1 ? target : home]);
  else await killAgent(lab, what === 3 ? home : leader);
}

export const strikes: Readonly<Record<string, (round: Round) => Promise<void>>> = {
  'guest-killed': killGuest,
  'agent-killed': ({ lab, place }) => killAgent(lab, place.home),
  'keeper-killed': (round) => killKeeper(round, false),
  'agent-and-keeper-killed': (round) => killKeeper(round, true),
  cut: (round) => cut(round, 'both'),
  'cut-in': (round) => cut(round, 'in'),
  'cut-out': (round) => cut(round, 'out'),
  'cut-from-leader': (round) => cutFrom(round, round.place.leader),
  'cut-from-second': async (round) => {
    const { home, second } = await placeOf(round.lab, mirrored);
    await cutFrom({ ...round, place: { ...round.place, home } }, second);
  },
  frozen: freeze,
  'power-cut': (round) => powerCut(round, [round.place.home]),
  'leader-and-home-lost': (round) => powerCut(round, [...new Set([round.place.leader, round.place.home])]),
  'second-lost-while-copied': loseResync,
  'home-lost-while-behind': loseHomeWhileBehind,
  'second-full': fillSecond,
  'home-full': (round) => fillHome(round, 'room'),
  'home-full-and-lost': (round) => fillHome(round, 'lost'),
  'all-lost': ({ lab, ...round }) =>
    powerCut(
      { lab, ...round },
      lab.nodes.map(({ name }) => name),
    ),
  'migration-interrupted': interruptMigration,
  'migration-entries-mirrored': (round) => interruptEachEntry(round, mirrored),
  'migration-entries-shared': (round) => interruptEachEntry(round, shared),
  'migration-entries-agents': (round) => interruptEachEntry(round, round.guest, 'agent'),
  'apart-10s': resynchronise,
  'switch-off-3s': (round) => switchOff(round, 3_000),
  'switch-off-20s': (round) => switchOff(round, 20_000),
  'switch-off-10min': (round) => switchOff(round, 600_000),
};

/** These strikes run only if they are requested by name. */
export const long_strikes: readonly string[] = [
  'migration-entries-mirrored',
  'migration-entries-shared',
  'migration-entries-agents',
  'switch-off-10min',
];
