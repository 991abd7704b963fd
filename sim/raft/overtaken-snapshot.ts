/**
 * A scripted fault in which log entries overtake a snapshot. While a member writes the snapshot that one
 * leader has sent, the next leader sends it the same entries and more, without knowing yet that they are
 * committed. The member acknowledges them, so installing the snapshot must not discard them. Random faults
 * never reach this state.
 */
import type { Knobs } from '../kit/knobs.ts';
import type { Member } from './member.ts';
import { part } from './schism.ts';
import { lastIndex } from './watched-log.ts';
import type { World } from './world.ts';

const timeout_ms = 15_000;

/**
 * Stages the fault. It needs exactly three voters, so that the next leader can commit nothing without the
 * lagging member.
 */
export async function overtakeSnapshot(w: World, draws: Knobs): Promise<void> {
  const { leader } = w;
  if (leader?.status?.established !== true || w.damaged.length > 0) return;
  const { voters } = leader.status.configuration;
  const [late, heir, ...more] = draws.shuffle(
    voters.filter((id) => id !== leader.id).map((id) => w.member(id)),
  );
  if (late === undefined || heir === undefined || more.length > 0) return;
  w.fault('snapshot overtaken', `from ${leader.id} by ${heir.id}`, late);
  const heals: (() => void)[] = [];
  const cut = (a: Member, b: Member) => heals[heals.push(part(w, [a.id], [b.id])) - 1]!;
  const commit = (member: Member) => member.status?.commit ?? 0;
  try {
    // The next leader (`heir`) keeps its whole log, while the current one compacts away the entries that the
    // lagging member (`late`) needs.
    heir.storage.image_held = true;
    const behind = [cut(late, leader), cut(late, heir)];
    const enough = commit(leader) + 2 * (w.knobs.compact_every + w.knobs.compact_keep);
    if (!(await moment(w, () => (leader.status?.applied ?? 0) > Math.max(enough, commit(heir))))) return;
    cut(leader, heir);
    late.storage.image_held = true;
    for (const heal of behind) heal();
    const index = () => late.storage.stable.writing?.meta.index ?? 0;
    if (!(await moment(w, () => index() > commit(heir)))) return;
    cut(leader, late);
    const durable = () => (late.running === null ? 0 : lastIndex(late.running.log.promised));
    if (!(await moment(w, () => commit(late) < index() && index() < durable()))) return;
    // The lagging member's acknowledgement is delivered, but the member does not learn that it has committed
    // the entries.
    heals.push(w.network.block([[heir.id, late.id]]));
    late.storage.image_held = false;
    const { env } = late;
    if ((await moment(w, () => index() === 0)) && late.env === env)
      w.marks.hit('snapshot installed below a tail that matches');
    await w.sleep(draws.exponential(100));
  } finally {
    heir.storage.image_held = false;
    late.storage.image_held = false;
    for (const heal of heals) heal();
  }
}

/**
 * Waits for the first event after which `holds` is true. Resolves to false on a timeout, or if the faults end
 * first.
 */
function moment(w: World, holds: () => boolean): Promise<boolean> {
  const until_ms = w.clock.now_ms + timeout_ms;
  return new Promise((resolve) => {
    w.ambushes.push(() => {
      const over = w.over || w.clock.now_ms > until_ms;
      if (!over && !holds()) return false;
      void w.sleep(0).then(() => resolve(!over && !w.over));
      return true;
    });
  });
}
