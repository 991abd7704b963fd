/** Checks this host's bridges once for an administrator, who gets every result. It stores nothing. */
import type { BridgeResult } from '../../../../ops/host-problems.ts';
import type { Exchange } from './exchange.ts';
import { type Background, judgeExchange, workingVlans } from './judge-exchange.ts';
import { reasonOf } from './verdicts.ts';
import type { WantedBridges } from './wanted-bridges.ts';

function resultsOf(exchange: Exchange, names: readonly string[], background: Background): BridgeResult[] {
  return names.flatMap((bridge): BridgeResult[] => {
    const verdict = judgeExchange(exchange, bridge, background);
    if (verdict.state === 'works') return [{ bridge, state: 'works', reason: '' }];
    if (verdict.state !== 'unknown') return [{ bridge, state: 'fails', reason: reasonOf(bridge, verdict) }];
    const is_covered = !background.untagged.has(bridge) && workingVlans(exchange, bridge).length > 0;
    return is_covered ? [] : [{ bridge, state: 'unknown', reason: verdict.reason }];
  });
}

export async function checkOnRequest(
  { names, left_out, untagged }: WantedBridges,
  worked: Background['worked'],
  exchange: (names: readonly string[]) => Promise<Exchange>,
): Promise<readonly BridgeResult[]> {
  const attempt = async (): Promise<BridgeResult[]> =>
    resultsOf(await exchange(names), names, { untagged, worked });
  const first = await attempt();
  // As in the background, a fault counts only if a second exchange finds it too.
  const second = first.some(({ state }) => state === 'fails') ? await attempt() : [];
  const reason = 'a tag turns its check off, or the host has too many bridges and VLANs to check';
  return [
    ...first.flatMap((one) =>
      one.state === 'fails' ? second.filter(({ bridge }) => bridge === one.bridge) : one,
    ),
    ...left_out.map((bridge): BridgeResult => ({ bridge, state: 'unknown', reason })),
  ];
}
