/**
 * Tests the Raft log store on a disk that decays. The store is written, compacted and reopened several times.
 * In between, either a synced bit is flipped, or a power cut spoils the sectors that were being written,
 * possibly only after a restart of the process.
 *
 * After each reopening, the log must contain everything that it has acknowledged, or report that it is
 * damaged. A power cut alone must never damage it.
 */
import {
  bootstrapLog,
  configurationOf,
  type DiskLogStore,
  type Entry,
  type HardState,
  type LogDisk,
  type LogStoreOptions,
  openLogStore,
} from '../../src/consensus/index.ts';
import { Knobs } from '../kit/knobs.ts';
import { SimDisk } from '../raft/disk.ts';
import { termAt, WatchedLog } from '../raft/watched-log.ts';

const lives = 4;
const small_segments: LogStoreOptions = { segment_bytes: 9000, reserve_bytes: 0 };
/**
 * The timer never fires, so all appends form one burst. Every batch that fits into the preallocated space
 * (`room_bytes`) is written without updating the segment's header slot.
 */
const one_burst: LogStoreOptions = {
  segment_bytes: 20_000,
  reserve_bytes: 0,
  room_bytes: 8192,
  after: () => () => undefined,
};

function broken(what: string, detail: string): Error {
  return new Error(`rot: ${what}: ${detail}`);
}

function watch(store: DiskLogStore): WatchedLog {
  const nothing = () => undefined;
  return new WatchedLog(store, { entry: nothing, replaced: nothing, boundary: nothing });
}

/**
 * Appends random entries. Some overwrite the tail of the log, and some have a later term.
 * @param compacts The probability of a compaction before each append.
 */
async function live(log: WatchedLog, knobs: Knobs, before: HardState, compacts: number): Promise<HardState> {
  let state = before;
  let last = log.given.base.index + log.given.slots.length;
  const pending: Promise<void>[] = [];
  for (let n = knobs.integer(1, 12); n > 0; n--) {
    const kept_from = log.given.base.index;
    if (last > kept_from && knobs.chance(compacts)) {
      const index = knobs.integer(kept_from + 1, last);
      const meta = { index, term: termAt(log.given, index) ?? 0, configuration: configurationOf([1]) };
      pending.push(log.compact(meta, knobs.pick([0, 0, 3])));
    }
    if (knobs.chance(0.3)) state = { term: state.term + 1, vote: knobs.integer(0, 3), commit: state.commit };
    const first = knobs.chance(0.2) ? Math.max(log.given.base.index + 1, last) : last + 1;
    const length = knobs.integer(0, 3);
    const entries = Array.from(
      { length },
      (_, i): Entry => ({
        index: first + i,
        term: state.term,
        kind: 'command',
        data: new Uint8Array(knobs.integer(0, 900)).fill(knobs.integer(1, 255)),
      }),
    );
    if (length > 0) last = first + length - 1;
    pending.push(log.append(state, entries));
    if (knobs.chance(0.6)) await Promise.all(pending.splice(0));
  }
  await Promise.all(pending);
  return state;
}

async function flip(disk: LogDisk, knobs: Knobs): Promise<string> {
  const names = (await disk.list()).filter((name) => name.startsWith('segment-'));
  const name = knobs.pick(names);
  const content = await disk.read(name);
  const at = knobs.integer(0, content.length - 1);
  const file = await disk.open(name);
  await file.write(at, new Uint8Array([content[at]! ^ (1 << knobs.integer(0, 7))]));
  await file.sync();
  await file.close();
  return `${name} at ${at} of ${content.length}`;
}

async function decay(knobs: Knobs, options: LogStoreOptions): Promise<void> {
  const disk = new SimDisk();
  const world = disk.attach(() => null);
  await bootstrapLog(world, configurationOf([1]));
  let log = watch(await openLogStore(world, options));
  let state: HardState = { term: 1, vote: 1, commit: 0 };
  for (let life = 0; life < lives; life++) {
    state = await live(log, knobs, state, 0.1);
    // No call is in progress, so everything that was acknowledged must be on the disk, even if the log is not
    // closed.
    if (knobs.chance(0.5)) await log.close();
    const where = life === lives - 1 ? await flip(world, knobs) : '';
    if (where === '') disk.crash(knobs);
    const next = watch(await openLogStore(world, options));
    const wrong = log.broken(next.initial);
    const faulty = next.initial.fault !== undefined;
    if (where === '' && faulty) throw broken('damage without any', next.initial.fault?.reason ?? '');
    if (wrong !== null && !faulty)
      throw broken(where === '' ? 'a promise was lost' : 'damage unnoticed', `${wrong} ${where}`);
    log = next;
  }
}

interface Lived {
  readonly disk: SimDisk;
  readonly log: WatchedLog;
  readonly options: LogStoreOptions;
}

/**
 * Runs the log store until it is interrupted in the middle of a write.
 * @param compacts The probability of a compaction before each append.
 */
async function cutOff(knobs: Knobs, compacts: number, options: LogStoreOptions): Promise<Lived> {
  const disk = new SimDisk();
  let left = Number.POSITIVE_INFINITY;
  const world = disk.attach(() => (left-- > 0 ? null : new Promise(() => undefined)));
  await bootstrapLog(world, configurationOf([1]));
  const log = watch(await openLogStore(world, options));
  const state = await live(log, knobs, { term: 1, vote: 1, commit: 0 }, 0);
  left = knobs.integer(0, compacts > 0 ? 24 : 8);
  // This is not awaited, because the interrupted call never returns.
  void live(log, knobs, state, compacts);
  for (let turn = 0; turn < 400; turn++) await null;
  return { disk, log, options };
}

/** Reopens the log, and checks that nothing is lost or damaged. */
async function next({ disk, log, options }: Lived): Promise<Lived> {
  const again = watch(
    await openLogStore(
      disk.attach(() => null),
      options,
    ),
  );
  const { fault } = again.initial;
  if (fault !== undefined) throw broken('damage without any', fault.reason);
  const wrong = log.broken(again.initial);
  if (wrong !== null) throw broken('a promise was lost', wrong);
  return { disk, log: again, options };
}

/** Repeatedly cuts the power, which may spoil the whole sector that is being written. */
async function powerCuts(knobs: Knobs, compacts: number, options: LogStoreOptions): Promise<void> {
  let now = await cutOff(knobs, compacts, options);
  for (let life = 0; life < lives; life++) {
    now.disk.crash(knobs);
    now = await next(now);
    await live(now.log, knobs, { ...now.log.initial.hard_state, commit: 0 }, 0);
  }
}

/**
 * Kills only the process. The next one sees all that was written, synced or not, and relies on it. Then the
 * power is cut.
 */
async function killThenPowerCut(knobs: Knobs, options: LogStoreOptions): Promise<void> {
  const killed = await next(await cutOff(knobs, 0, options));
  killed.disk.crash(knobs);
  await next(killed);
}

/** @throws Error if the log store loses data or misreports damage. */
export async function rotOnce(seed: number): Promise<void> {
  const knobs = new Knobs(seed);
  for (let n = 0; n < 7; n++) {
    const options = n < 5 ? small_segments : one_burst;
    await decay(knobs, options);
    await powerCuts(knobs, 0, options);
    await powerCuts(knobs, 1, options);
    await killThenPowerCut(knobs, options);
  }
}
