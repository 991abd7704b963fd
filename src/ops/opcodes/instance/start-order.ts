/**
 * Starts instances in the order of their priority. If an instance has a start wait, the next priority starts
 * only after it is ready or the wait has expired.
 */

import { startGroups, startWaitS } from '../../../config/ha/start-order.ts';
import { awaitChild, submitChildren } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';

export interface StartResult {
  readonly uuid: string;
  /** Why the instance did not start. Null if it has started, even if it was not ready in time. */
  readonly problem: string | null;
}

interface Guest {
  readonly uuid: string;
  readonly name: string;
  readonly wait_s: number;
}

const starts_at_a_time = 16;

/**
 * Waits until a guest is ready. The guests of one priority boot in parallel, so their timeouts all count from
 * `since_s`.
 */
async function awaitGuest(ctx: RunContext, step: string, guest: Guest, since_s: number): Promise<void> {
  const { uuid, name, wait_s } = guest;
  const { node, timeout_s } = await ctx.learn(`${step}-node`, () => ({
    node: ctx.state.get('instances', uuid)?.owner.node ?? null,
    timeout_s: Math.min(wait_s, Math.max(0, since_s + wait_s - ctx.wall())),
  }));
  if (node === null) return;
  await ctx.log(`waiting up to ${wait_s} s for ${name} to be ready`);
  const found = await ctx
    .step(step, node, 'instance.await-ready', { instance: uuid, timeout_s })
    .catch((error: unknown) => (error instanceof OpError ? null : Promise.reject(error)));
  if (found !== 'agent') await ctx.log(`no guest agent has answered in ${name}; starting the next instances`);
}

/**
 * Each start is a separate job, so the calling opcode must be declared with `waits_for_jobs` and hold no lock
 * on the instances. A failed start does not block the others.
 * @param name A step name that is unique within the opcode.
 */
export async function startInOrder(
  ctx: RunContext,
  name: string,
  uuids: readonly string[],
  why: string,
): Promise<StartResult[]> {
  const groups = await ctx.learn(`${name}-order`, () =>
    startGroups(uuids.flatMap((uuid) => ctx.state.get('instances', uuid) ?? [])).map((group) =>
      group.map((one): Guest => ({ uuid: one.uuid, name: one.name, wait_s: startWaitS(one) })),
    ),
  );
  const problems = new Map<string, string | null>(uuids.map((uuid) => [uuid, 'it was removed']));
  for (const [turn, group] of groups.entries()) {
    const step = `${name}-${turn}`;
    const ops = group.map((guest) => ({ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: guest.name }));
    const jobs = await submitChildren(ctx, step, ops, why, starts_at_a_time);
    for (const [at, { uuid }] of group.entries())
      problems.set(uuid, (await awaitChild(ctx, `${step}-${at}`, jobs[at])).problem);
    const awaited = group.filter(({ uuid, wait_s }) => wait_s > 0 && problems.get(uuid) === null);
    if (awaited.length === 0 || turn === groups.length - 1) continue;
    const since_s = await ctx.learn(`${step}-started`, () => ctx.wall());
    for (const [at, guest] of awaited.entries()) await awaitGuest(ctx, `${step}-ready-${at}`, guest, since_s);
  }
  return [...problems].map(([uuid, problem]) => ({ uuid, problem }));
}
