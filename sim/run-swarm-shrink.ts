/**
 * Shrinks a failed seed of the cluster simulator, that is, reduces its run to a small scenario that fails in
 * the same way. It runs `run-shrink.ts` in a new process, so that no state of the failed run remains.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { formatSeed } from './kit/seed.ts';
import type { SwarmSettings } from './swarm/state.ts';

const program = fileURLToPath(new URL('./run-shrink.ts', import.meta.url));

/**
 * Writes the scenario folder `seed-…` to the working directory within about `budget_s`. Progress goes to
 * standard error.
 */
export async function shrinkSeed(seed: number, settings: SwarmSettings, budget_s: number): Promise<void> {
  if (budget_s === 0) return;
  const { minutes, nodes, protection_changes, shape } = settings;
  const folder = `seed-${formatSeed(seed).slice(2)}`;
  console.error(`shrinking it to ${folder}/, for up to ${budget_s} s (--shrink 0: not at all)`);
  const args = [
    '--seed',
    formatSeed(seed),
    '--minutes',
    String(minutes),
    '--budget',
    String(budget_s),
    '--out',
    folder,
    ...(nodes === null ? [] : ['--nodes', String(nodes)]),
    ...(protection_changes ? ['--protection-changes'] : []),
    ...(shape === null ? [] : ['--shape', '-']),
  ];
  const child = spawn(process.execPath, [program, ...args], {
    stdio: [shape === null ? 'ignore' : 'pipe', 2, 2],
  });
  child.stdin?.end(JSON.stringify(shape));
  const stop = () => child.kill();
  process.on('SIGTERM', stop);
  await once(child, 'exit');
  process.off('SIGTERM', stop);
}
