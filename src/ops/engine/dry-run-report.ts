/** Writes what a dry run's opcode would do into the job's log, after the dry run has ended. */
import { infoOf } from '../../errors/error-info.ts';
import { projectOfJob } from '../members/scope.ts';
import { awaitCapacity } from '../planning/pick-node.ts';
import { createPreview } from '../preview/preview.ts';
import type { Intention, Preview, Refusal } from '../preview/preview-types.ts';
import { type Opcode, OpError } from '../types.ts';
import type { RunContext } from './op-context.ts';
import { EngineStopped } from './op-result.ts';
import type { Session } from './session.ts';

/** A job's log keeps a limited number of entries, so a long plan has several effects in each. */
const max_entries = 500;
const max_named = 10;

/**
 * No step is recorded, so a new leader makes the preview again.
 * @throws OpError if a part of the work would fail.
 */
export async function reportIntention(
  session: Session,
  opcodes: ReadonlyMap<string, Opcode<unknown>>,
  ctx: RunContext,
  intention: Intention,
): Promise<void> {
  let has_waited = false;
  const preview = createPreview({
    ...ctx,
    opcodes,
    supposePlacement: session.ports.supposePlacement,
    askNode: session.ports.askNode,
    async pace() {
      if (!session.live) throw new EngineStopped();
      ctx.checkCanceled();
      if (!has_waited) await awaitCapacity(ctx);
      has_waited = true;
    },
  });
  await session.wait(Promise.resolve(intention(preview)));
  const lines = preview.effects.map(({ text }) => `would ${text}`);
  const per_entry = Math.ceil(lines.length / max_entries);
  for (let at = 0; at < lines.length; at += per_entry)
    await ctx.log(lines.slice(at, at + per_entry).join('; '));
  for (const text of spaceTexts(ctx, preview)) await ctx.log(`would need ${text}`);
  for (const warning of preview.warnings) await ctx.log(warning, 'warning');
  if (preview.refusals.length > 0) throw combined(preview.refusals);
}

/** The members of a project are not told where the cluster keeps its data. */
function spaceTexts(ctx: RunContext, preview: Preview): readonly string[] {
  const space = preview.space();
  if (space.length === 0 || projectOfJob(ctx) === undefined) return space.map(({ text }) => text);
  return [`${space.reduce((sum, { size_mib }) => sum + size_mib, 0)} MiB of storage`];
}

function combined(refusals: readonly Refusal[]): OpError {
  const { error } = refusals[0]!;
  const texts = refusals
    .slice(0, max_named)
    .map(({ instance, error: { message } }) => `the job for ${instance} would fail: ${message}`);
  const more = refusals.length > max_named ? [`and ${refusals.length - max_named} more`] : [];
  return new OpError(error.kind, [...texts, ...more].join('; '), error.ecode, infoOf(error));
}
