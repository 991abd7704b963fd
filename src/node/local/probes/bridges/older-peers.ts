/**
 * Keeps a host that runs release 0.3.0 from giving up its guests because of its bond. In the mode
 * balance-alb, the bond sends that host's test frames from the addresses of its ports in turn, so only some
 * are recognized. If its peers reach each other meanwhile, the host concludes that it has the fault.
 */
import { haParams, timeScale } from '../../../../config/ha/ha-settings.ts';
import type { PeerParams, PeerResult } from '../../../base/peer-calls.ts';
import type { ProbeWorld } from '../probe.ts';

type Question = PeerParams<'probe.frames-heard'>;
type Answer = PeerResult<'probe.frames-heard'>;

/**
 * How long a frame of such a host counts. It sends several in that time if it suspects a fault. A real cut is
 * not hidden, because the host itself then receives nothing.
 */
const grace_ms = 25_000;
const ask_timeout_ms = 1_500;

/** Answers an older host's question about which frames have arrived, and also counts its earlier frames. */
export async function answerOlderPeer(
  { state, ask }: Pick<ProbeWorld, 'state' | 'ask'>,
  asker: number,
  question: Question,
  answer: (question: Question) => Promise<Answer>,
): Promise<Answer> {
  const within_ms = Math.max(question.within_ms, grace_ms * timeScale({ ha: haParams(state) }));
  const [now, lately] = await Promise.all([answer(question), answer({ ...question, within_ms })]);
  const node = state.list('nodes').find(({ member }) => member === asker);
  if (node === undefined || JSON.stringify(now.heard) === JSON.stringify(lately.heard)) return now;
  // Earlier frames of other hosts must not count, or a failed switch would look like a fault of the asker.
  const bridges = await ask(node.uuid, 'probe.bridges', { fresh: true }, ask_timeout_ms).catch(() => null);
  const heard = Object.entries(now.heard).map(([name, macs]) => {
    const earlier = lately.heard[name]?.filter((mac) => mac === bridges?.[name]?.mac) ?? [];
    return [name, [...new Set([...macs, ...earlier])]];
  });
  return { ...now, heard: Object.fromEntries(heard) };
}
