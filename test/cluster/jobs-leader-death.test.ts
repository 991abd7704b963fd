/**
 * Kills the leader's agent with SIGKILL at the Raft log entries that a job of each opcode writes. The kill
 * comes just before the entry (the step has taken effect but is not recorded), during its replication, or
 * just after it. The next leader must finish the job with exactly the effects of an undisturbed run.
 *
 * By default, every third entry (every fourth with real guests) is tested at one of the three moments, and
 * the seed chooses which. src/ops/engine/resume.test.ts covers all entries with fakes. SKEIN_TEST_THOROUGH=1
 * tests all moments of all entries, and SKEIN_TEST_SEED repeats a run.
 */
import { after, before, describe, test } from 'node:test';
import type { LabOptions } from '../../cli/lab/lab.ts';
import { type CrashRuns, createCrashRuns } from './jobs-crash-runs.ts';
import { real_scenarios, type Scenario, scenarios } from './jobs-scenarios.ts';
import { cleanUpOf, withHookedLab } from './jobs-support.ts';

const seed = Number(process.env.SKEIN_TEST_SEED ?? Math.floor(Math.random() * 1_000));
const thorough = process.env.SKEIN_TEST_THOROUGH === '1';

function suite(name: string, all: readonly Scenario[], every: number, options: LabOptions): void {
  describe(`${name} (SKEIN_TEST_SEED=${seed})`, () => {
    const cleaning = cleanUpOf(after);
    let runs: CrashRuns;
    before(async () => {
      runs = createCrashRuns(await withHookedLab(cleaning, options));
    });
    for (const [number, scenario] of all.entries()) {
      test(scenario.name, { timeout: 400_000 }, (t) =>
        runs.everyEntry(t, scenario, { seed: seed + number, every, thorough }),
      );
    }
  });
}

// With the short, scaled leases, a busy machine would lose the node or kill its guest before the agent has
// restarted.
suite('leader death in the steps of jobs', scenarios, 3, { lease: 'default' });
suite('leader death with real guests', real_scenarios, 4, { hypervisor: 'kvm', lease: 'default' });
