import { type TestContext, test } from 'node:test';
import { Worker } from 'node:worker_threads';
import type { SceneName } from '../testing/relay-scenes.ts';

/**
 * Returns a test that runs a scene of ../testing/relay-scenes.ts in a worker thread. The scene's messages
 * become diagnostics, and an exception fails the test.
 */
function run(name: SceneName, variant = 0) {
  return (t: TestContext) =>
    new Promise<void>((resolve, reject) => {
      const worker = new Worker(new URL('../testing/relay-scenes.ts', import.meta.url), {
        workerData: { name, variant },
        execArgv: [],
      });
      worker.on('message', (line: string) => t.diagnostic(line));
      worker.on('error', reject);
      worker.on('exit', (code) =>
        code === 0 ? resolve() : reject(new Error(`the scene ended with ${code}`)),
      );
    });
}

test('sixty learners catch up through relays, which reduces the traffic of the leader', run('cost'));
for (const seed of [1, 2, 3])
  test(
    `relays die one after the other, under load: all live learners keep up (seed ${seed})`,
    run('deaths', seed),
  );
test('learners get entries in batches, and an entry that they wait for at once', run('batches'));
test('a new leader builds its own relay tree', run('leaders'));
test('the children of a relay keep up when it is cut off from the leader', run('cutFromLeader'));
test('the children of a lagging relay get other parents', run('behind'));
test('a relay may lag by two batches before it is replaced', run('slowRelay', 1));
test('with long leases, a relay may lag for longer', run('slowRelay', 3));
test('a child gets another parent if its relay cannot send to it', run('cutFromChild', 0));
test('a child gets another parent if it cannot send to its relay', run('cutFromChild', 1));
test('a child gets another parent if the link to its relay is cut both ways', run('cutFromChild', 2));
test(
  'a promoted learner gets entries directly from the leader, also in a joint configuration',
  run('promotion'),
);
test('a relay and a child catch up after a long absence, by snapshot if necessary', run('comeback'));
