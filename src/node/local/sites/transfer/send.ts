/**
 * The sender's side of a transfer between paired clusters (sites): the calls that it makes before and after
 * the data is uploaded. A transfer sends one recovery point, which is a backup of a replicated instance.
 */

import type { SiteReplica } from '../../../../config/sites/replica.ts';
import type { SentPoint } from '../../../../ops/verbs/replica-verbs.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import { type ActionContext, type Actions, type ActionWorld, instanceOf } from '../../../base/steps/types.ts';
import { hasBadChecksums } from '../points/save-point.ts';
import type { AskSite, CallResult } from '../protocol.ts';
import type { Transfer } from './file-calls.ts';
import { outlastOutages } from './outlast.ts';

export interface UploadRequest {
  readonly ask: AskSite;
  readonly site: string;
  readonly transfer: Transfer;
  readonly base: string | null;
  readonly urgent: boolean;
  readonly stop_token: string | undefined;
  /**
   * Whether the data is sent so that an interrupted transfer can continue. It is false while a stopped guest
   * waits for the recovery point, because the receiver needs longer to process such a transfer.
   */
  readonly resumable: boolean;
  /** Counts the bytes that need not be sent, because the other site holds them from earlier attempts. */
  readonly reused: { bytes: number };
}

/**
 * Captures the disks, and resolves when the other site has durably stored all files of the recovery point.
 */
export type Upload = (world: ActionWorld, request: UploadRequest, ctx: ActionContext) => Promise<SentPoint>;

/** How long the other site may fail to answer. This is enough for it to elect a new leader. */
const max_unanswered_ms = 20_000;
/** The other site gets this long to apply a recovery point, plus one second for each 10 MiB of the disks. */
const min_apply_s = 600;

function needPrimary({ state }: ActionWorld, instance: string): SiteReplica {
  const replica = state.get('site_replicas', instance);
  if (replica?.role === 'primary' && replica.schedule !== null) return replica;
  throw new Error('this site no longer replicates the instance');
}

/**
 * Sleeps between two polls. The delay grows with the time already waited, so that short waits end promptly
 * and long waits cause few calls.
 */
async function pause(
  { env }: ActionWorld,
  ctx: ActionContext,
  since_ms: number,
  text: string,
): Promise<void> {
  ctx.progress({ text, done: null, total: null, unit: '', eta_s: null });
  const delay_ms = Math.min(1_000, 100 + (env.now_ms() - since_ms) / 20);
  await sleep(env, delay_ms);
  ctx.signal.throwIfAborted();
}

async function begin(
  world: ActionWorld,
  { site, instance, epoch, life }: SiteReplica,
  wait_s: number,
  ctx: ActionContext,
): Promise<CallResult<'begin'>> {
  const since_ms = world.env.now_ms();
  const { name, original_uuid: identity } = instanceOf(world, instance);
  const known = { ...(life && { life }), ...(identity && { identity }) };
  for (;;) {
    const answer = await world.sites.ask(site, 'begin', { instance, epoch, name, ...known }, ctx.signal);
    if (!('wait' in answer) || world.env.now_ms() - since_ms >= wait_s * 1000) return answer;
    await pause(world, ctx, since_ms, `waiting for site ${site}: ${answer.wait}`);
  }
}

/**
 * Creates the `replica.send` action. If it is repeated after a crash, it begins a new attempt with a new
 * recovery point ID and a new capture.
 */
export function createSend(upload: Upload): Actions['replica.send'] {
  return (world, { instance, wait_s, urgent, patient, stop_token }, ctx) => {
    async function attempt(use_base: boolean): ReturnType<Actions['replica.send']> {
      const replica = needPrimary(world, instance);
      const { site, epoch } = replica;
      const begun = await begin(world, replica, wait_s, ctx);
      if ('wait' in begun) return begun;
      const transfer = { instance, epoch, id: begun.id };
      const reused = { bytes: 0 };
      const ask = patient ? outlastOutages(world.sites.ask, world.env, reused) : world.sites.ask;
      const sent = await upload(
        world,
        {
          ask,
          site,
          transfer,
          base: use_base ? begun.base : null,
          urgent,
          stop_token,
          resumable: patient,
          reused,
        },
        ctx,
      );
      const schedule = needPrimary(world, instance).schedule!;
      const running = instanceOf(world, instance).admin_state === 'up';
      ctx.signal.throwIfAborted();
      await ask(site, 'complete', { ...transfer, schedule, running }, ctx.signal);
      return sent;
    }
    return attempt(true).catch((error: Error) =>
      hasBadChecksums(error) ? attempt(false) : Promise.reject(error),
    );
  };
}

export const confirmPoint: Actions['replica.confirm'] = async (world, { instance, id }, ctx) => {
  const { env, state } = world;
  const { site, epoch } = needPrimary(world, instance);
  const size_mib = instanceOf(world, instance).disks.reduce(
    (sum, uuid) => sum + (state.get('disks', uuid)?.size ?? 0),
    0,
  );
  const timeout_s = min_apply_s + Math.ceil(size_mib / 10);
  const since_ms = env.now_ms();
  let answered_ms = since_ms;
  while (env.now_ms() - since_ms < timeout_s * 1000) {
    const outcome = await world.sites
      .ask(site, 'outcome', { instance, epoch, id }, ctx.signal)
      .catch((error: Error) =>
        env.now_ms() - answered_ms < max_unanswered_ms ? null : Promise.reject(error),
      );
    if (outcome === 'applied') return null;
    if (outcome === 'pending') answered_ms = env.now_ms();
    else if (outcome !== null)
      throw new Error(`site ${site} did not apply recovery point ${id}: ${outcome.error}`);
    await pause(world, ctx, since_ms, `waiting for site ${site} to apply recovery point ${id}`);
  }
  throw new Error(`site ${site} did not apply recovery point ${id} within ${timeout_s} s`);
};
