import assert from 'node:assert/strict';
import test from 'node:test';
import { createRealEnv } from '../../../runtime/real-env.ts';
import { createGuestFencer } from './guest-fencer.ts';
import { createGuestSweep } from './guest-sweep.ts';

test('a held guest stays held if the state stops being current while another process is thawed', async () => {
  const env = createRealEnv('test', 'error');
  const here = { node: 'n1', boot: 1, epoch: 1 };
  const instances = { source: { memory_from: { ...here, job: 1 } }, web: { owner: here } };
  const thawed = [];
  let refusal = null;
  const deps = {
    env,
    node_uuid: 'n1',
    boot: 1,
    state: { get: (table, key) => (table === 'jobs' ? { status: 'running' } : instances[key]) },
    mayStart: () => refusal,
    setPaused: async () => undefined,
    changed: () => undefined,
    async letGo(name) {
      thawed.push(name);
      refusal = 'the state is not current';
      return true;
    },
  };
  const fencer = createGuestFencer(deps, createGuestSweep(env, {}));
  const found = Object.keys(instances).map((name) => ({ guest: { name, uuid: name, epoch: 1, held: true } }));
  fencer.adoptPaused(found);
  await fencer.resumeOurs(found);
  assert.deepEqual(thawed, ['source']);
  assert.ok(fencer.unresumed);

  refusal = null;
  await fencer.resumeOurs(found.slice(1));
  assert.deepEqual(thawed, ['source', 'web']);
});

for (const [cause, first_lists] of [
  ['the start guard', [{ state: 'paused', held: true }]],
  ['an earlier agent', []],
])
  test(`a guest that ${cause} stopped is resumed even if its monitor answers late`, async () => {
    const env = createRealEnv('test', 'error');
    const deps = {
      env,
      node_uuid: 'n1',
      boot: 1,
      state: { get: (table) => ({ instances: { owner: { node: 'n1', boot: 1, epoch: 1 } } })[table] },
      mayStart: () => null,
      setPaused: async () => undefined,
      changed: () => undefined,
      letGo: async () => true,
    };
    async function resumesAfter(...later_lists) {
      let resumes = 0;
      const driver = { resume: async () => resumes++ };
      const fencer = createGuestFencer(deps, createGuestSweep(env, {}));
      for (const listed of [...first_lists, ...later_lists]) {
        const found = [{ driver, guest: { name: 'web', uuid: 'web', epoch: 1, ...listed } }];
        fencer.adoptPaused(found);
        await fencer.resumeOurs(found);
      }
      return resumes;
    }
    const guess = { state: 'running', is_state_assumed: true };
    assert.equal(await resumesAfter(guess, guess, { state: 'paused' }), 1);
    // Once the guest has been seen running, a later pause was not caused by the fencer, so it is not undone.
    assert.equal(await resumesAfter(guess, { state: 'running' }, { state: 'paused' }), 0);
  });
