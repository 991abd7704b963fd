/** Checks on each host which Secure Boot certificates its packages give to a new guest. */
import type { SecureBootReport } from '../../../src/config/hypervisors/secure-boot-report.ts';
import { hasReason } from '../../../src/errors/error-info.ts';
import type { Host } from '../plan.ts';
import type { Run } from '../run.ts';
import { guest_hypervisor } from '../settings.ts';

const max_at_once = 12;
const answer_timeout_ms = 40_000;

async function reportOf(run: Run, node: string): Promise<SecureBootReport> {
  const question = { node, hypervisor: guest_hypervisor };
  try {
    return await run.ask((own) => own.call('node.secure-boot', question, { timeout_ms: answer_timeout_ms }));
  } catch (error) {
    const problem = hasReason(error, 'unknown-method')
      ? 'the agent that this command uses runs a release that cannot report certificates; upgrade it'
      : (error as Error).message;
    return { certificates: null, problem };
  }
}

/** Returns what is not tested on a host and why, or null if its guests get all certificates. */
function gapOf({ certificates, problem }: SecureBootReport): readonly [what: string, why: string] | null {
  if (certificates === null) return ['Secure Boot', problem ?? ''];
  if (certificates.missing.length === 0) return null;
  return ['the Secure Boot certificates of 2023', `new guests there do not get them: ${problem}`];
}

/**
 * A host without the optional packages can run every other guest, so it does not fail. It is listed as
 * skipped instead, with the remedy, and gets no result that would look like a pass.
 */
export async function testPrograms(run: Run, hosts: readonly Host[]): Promise<void> {
  const gaps: { readonly node: string; readonly what: string; readonly why: string }[] = [];
  for (let at = 0; at < hosts.length && !run.signal.aborted; at += max_at_once) {
    const nodes = hosts.slice(at, at + max_at_once).map(({ name }) => name);
    const reports = await Promise.all(nodes.map((node) => reportOf(run, node)));
    for (const [index, node] of nodes.entries()) {
      const gap = gapOf(reports[index]!);
      if (gap !== null) gaps.push({ node, what: gap[0], why: gap[1] });
      else await run.step({ subject: 'hardware', step: 'secure boot', nodes: [node] }, async () => undefined);
    }
  }
  if (run.signal.aborted) return;
  for (const same of Map.groupBy(gaps, ({ what, why }) => what + why).values()) {
    const { what, why } = same[0]!;
    run.skipped.push(`${what} on ${same.map(({ node }) => node).join(', ')}, because ${why}`);
  }
}
