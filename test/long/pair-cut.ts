/** Cuts and restores the link between two hosts of a lab. All other hosts can still reach both. */
import { namespaceFile } from '../../cli/lab/layout.ts';
import { switchNamespace } from '../../cli/lab/network.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import type { Lab } from '../cluster/support.ts';

const table = 'bridge skein_pairs';

async function nft(lab: Lab, lines: readonly string[]): Promise<void> {
  const sw = namespaceFile(switchNamespace(lab.record));
  await runTool(['nsenter', `--net=${sw}`, '--', 'nft', '-f', '-'], { input: `${lines.join('\n')}\n` });
}

/** Drops all traffic between the two hosts, in both directions. */
export async function cutPair(lab: Lab, one: string, other: string): Promise<void> {
  const [a, b] = [lab.node(one).port, lab.node(other).port];
  await nft(lab, [
    `add table ${table}`,
    `add chain ${table} forward { type filter hook forward priority -190; policy accept; }`,
    `add rule ${table} forward iifname "${a}" oifname "${b}" drop`,
    `add rule ${table} forward iifname "${b}" oifname "${a}" drop`,
  ]);
}

export async function healPairs(lab: Lab): Promise<void> {
  await nft(lab, [`add table ${table}`, `delete table ${table}`]);
}
