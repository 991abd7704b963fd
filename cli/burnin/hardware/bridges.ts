/**
 * Runs each host's own check of bridges, on the link of the test guests and on the bridges of the cluster's
 * guests. A false alarm of that check on the user's bonds or switches would later move guests.
 */
import { hasReason } from '../../../src/errors/error-info.ts';
import type { BridgeResult } from '../../../src/node/services/api/api-types.ts';
import type { Host } from '../plan.ts';
import type { Run } from '../run.ts';

const call_timeout_ms = 30_000;
/** Every test frame reaches all hosts, and each host answers up to four others. */
const max_at_once = 8;

/** Resolves to null if the host, or the agent that forwards the call, runs a release without it. */
function checkOn(run: Run, node: string): Promise<readonly BridgeResult[] | null> {
  const given = Object.entries(run.settings.nic_params).filter(([key]) =>
    ['network', 'mode', 'link', 'vlan'].includes(key),
  );
  const nic = Object.fromEntries(given.map(([key, value]) => [key, String(value)]));
  return run.ask((session) =>
    session
      .call('node.check-bridges', { node, nic }, { timeout_ms: call_timeout_ms })
      .catch((error: unknown) => (hasReason(error, 'unknown-method') ? null : Promise.reject(error))),
  );
}

function failOnFaults(results: readonly BridgeResult[]): void {
  const reasons = results.flatMap(({ state, reason }) => (state === 'fails' ? reason : []));
  if (reasons.length > 0)
    throw new Error(`${reasons.join('; ')}; check the cable, the switch and the VLAN of its uplink`);
}

interface Untested {
  readonly node: string;
  readonly what: string;
  readonly reason: string;
}

async function testHost(run: Run, node: string): Promise<readonly Untested[]> {
  const checking = checkOn(run, node);
  // A host on which nothing could be tested has no step, because that would look like a pass.
  const results = await checking.catch(() => undefined);
  if (results === null) return [{ node, what: 'the bridges', reason: 'an agent runs an older release' }];
  if (results?.length === 0) return [{ node, what: 'the bridges', reason: 'no guest uses one' }];
  if (results === undefined || results.some(({ state }) => state !== 'unknown'))
    await run.step({ subject: 'hardware', step: 'bridges', nodes: [node] }, async () =>
      failOnFaults((await checking) ?? []),
    );
  return (results ?? []).flatMap(({ bridge, state, reason }) =>
    state === 'unknown' ? { node, what: `bridge "${bridge}"`, reason } : [],
  );
}

export async function testBridges(run: Run, hosts: readonly Host[]): Promise<void> {
  // The report already says that the networks were left out.
  if (!run.settings.nics) return;
  const untested: Untested[] = [];
  for (let at = 0; at < hosts.length; at += max_at_once) {
    const batch = hosts.slice(at, at + max_at_once);
    untested.push(...(await Promise.all(batch.map(({ name }) => testHost(run, name)))).flat());
  }
  for (const alike of Map.groupBy(untested, ({ what, reason }) => `${what} ${reason}`).values()) {
    const { what, reason } = alike[0]!;
    run.skipped.push(`${what} of ${alike.map(({ node }) => node).join(', ')}, because ${reason}`);
  }
}
