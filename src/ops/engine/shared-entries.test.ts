import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createState } from '../../config/store/state.ts';
import { init } from '../../config/testing/fixtures.ts';
import { CommandRefused } from './op-result.ts';
import { createSharedEntries, most_shared_commands } from './shared-entries.ts';

const submit = (id, comment = '') => ({
  type: 'job-submit',
  time: 1,
  request_id: `request-${id}`,
  jobs: [{ ops: [{ OP_ID: 'OP_TEST_DELAY', comment }], priority: 0, depends: [], reason: [] }],
});

async function share(commands, failure = null, nodes = 3) {
  const state = createState();
  state.apply(1, init);
  const sizes = [];
  const entries = createSharedEntries(
    async (command) => {
      sizes.push(command.commands?.length ?? 1);
      const result = state.apply(state.index + 1, command);
      if (!result.ok) throw new CommandRefused(result.error.code, result.error.message);
      if (failure) throw failure;
      return { index: state.index, value: result.value };
    },
    () => nodes,
  );
  const added = Promise.allSettled(commands.map(entries.add));
  entries.flush();
  return { results: (await added).map(({ value, reason }) => value?.value ?? reason.code), sizes };
}

test('commands share an entry, and each gets its own value', async () => {
  assert.deepEqual(await share([submit(1), submit(2)]), { results: [[1], [2]], sizes: [2] });
});

test('entries are shorter in a large cluster', async () => {
  const commands = Array.from({ length: 40 }, (_, at) => submit(at));
  assert.deepEqual((await share(commands, null, 200)).sizes, [16, 16, 8]);
});

test('a refused command does not fail the others', async () => {
  const { results } = await share([submit(1), { type: 'job-cancel', time: 1, job: 9 }, submit(2)]);
  assert.deepEqual(results, [[1], 'not-found', [2]]);
});

test('an entry whose outcome is unknown is not repeated', async () => {
  const failure = Object.assign(new Error('slow disk'), { code: 'timeout', outcome: 'unknown' });
  assert.deepEqual(await share([submit(1), submit(2)], failure), {
    results: ['timeout', 'timeout'],
    sizes: [2],
  });
});

test('an entry is limited in commands and in bytes', async () => {
  const many = Array.from({ length: most_shared_commands + 2 }, (_, id) => submit(id));
  assert.deepEqual((await share(many)).sizes, [most_shared_commands, 2]);
  assert.deepEqual((await share([1, 2, 3].map((id) => submit(id, 'x'.repeat(100_000))))).sizes, [2, 1]);
});
