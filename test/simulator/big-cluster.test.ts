/** One simulated run of whole agents on 200 hosts. */
import { test } from 'node:test';
import { assertWell, runSimulator, swarmBase } from './budgeted.ts';

const big_hosts = 200;
/**
 * The default seed is fixed, because other seeds take five times as long to converge. They are used only if
 * SKEIN_SWARM_BASE is set.
 */
const big_seed = process.env['SKEIN_SWARM_BASE'] === undefined ? '31516898' : swarmBase();
const big_limit_s = 900;

test(`${big_hosts} hosts join, run under load and faults for a while, and come together again`, {
  timeout: (big_limit_s + 30) * 1000,
}, async (t) => {
  const args = ['--nodes', String(big_hosts), '--minutes', '0.25', '--seed', big_seed];
  const ended = await runSimulator(['sim/run-cluster.ts', ...args], big_limit_s);
  t.diagnostic(assertWell(ended, /simulated hours in/));
});
