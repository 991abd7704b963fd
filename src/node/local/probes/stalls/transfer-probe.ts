/** Reports the transfers of this node that make no progress. */
import { stepKey } from '../../../../config/keys.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { bytes_per_mib } from '../../../../text/quantities.ts';
import type { ActProgress } from '../../../base/steps/running-acts.ts';
import type { Probe, ProbeWorld } from '../probe.ts';
import { otherEnd, transfer_names } from './transfer-kinds.ts';

type World = Pick<ProbeWorld, 'env' | 'state' | 'node_uuid' | 'runningSteps'>;

/**
 * The interval is short, because it takes one round each to notice the last progress, to notice the stall and
 * to confirm it.
 */
const every_ms = 5_000;
const stalled_after_ms = 45_000;
/**
 * The stall timeout after the last byte has been transferred. Gigabytes may then have to be flushed without
 * any sign of progress.
 */
const flush_ms = 300_000;

/**
 * These node actions (verbs) poll the hypervisor, and send a progress message (`note`) even if nothing was
 * transferred. For the other actions, each message shows that work was done.
 */
const polling_verbs: readonly string[] = ['instance.send', 'disk.mirror'];

/** A number that changes with any progress. */
const markOf = ({ verb, note, note_count }: ActProgress): number =>
  polling_verbs.includes(verb) ? (note?.done ?? 0) : note_count;

function stallTimeoutMs({ note, verb }: ActProgress): number {
  // An import that has not begun is never stalled, because the other cluster may start sending at any time.
  if (note === null) return verb === 'transfer.receive' ? Number.POSITIVE_INFINITY : stalled_after_ms;
  // A progress note that does not count bytes announces a wait that has its own timeout.
  if (note.unit !== 'bytes') return Number.POSITIVE_INFINITY;
  return note.total !== null && note.done === note.total ? flush_ms : stalled_after_ms;
}

function stalled({ state, node_uuid }: World, { key, verb, note }: ActProgress): HostProblem {
  const { job, op, step } = key;
  const end = otherEnd(state, node_uuid, verb, state.get('steps', stepKey(job, op, step))?.args);
  const position = note?.done ? ` after ${Math.floor(note.done / bytes_per_mib)} MiB` : '';
  return {
    id: `transfer/${job}.${op}.${step}`,
    kind: 'work-stalled',
    severity: 'warning',
    text: `has ${transfer_names[verb]} (job ${job}) that is stalled${position}: it waits for ${end}`,
    remedy: `Check ${end} and the instance's disks, or give up with "skein job cancel ${job}".`,
  };
}

export function createTransferProbe(world: World): Probe {
  const seen = new WeakMap<ActProgress, { readonly mark: number; readonly since_ms: number }>();
  function isStalled(act: ActProgress): boolean {
    const now_ms = world.env.now_ms();
    if (seen.get(act)?.mark !== markOf(act)) seen.set(act, { mark: markOf(act), since_ms: now_ms });
    return now_ms - seen.get(act)!.since_ms >= stallTimeoutMs(act);
  }
  return {
    name: 'transfers',
    every_ms,
    run: async () =>
      world
        .runningSteps()
        .filter((act) => act.verb in transfer_names && isStalled(act))
        .map((act) => stalled(world, act)),
  };
}
