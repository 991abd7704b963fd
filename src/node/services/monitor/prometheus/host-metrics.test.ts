import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { HostFacts, NodeFacts } from './fact-types.ts';
import { host_metrics } from './host-metrics.ts';
import { exposition } from './metric.ts';

async function taskSamples(host: Pick<HostFacts, 'tasks'>): Promise<readonly string[]> {
  const metrics = host_metrics.filter(({ name }) => name.startsWith('task_'));
  const text = await exposition(metrics, { node: 'n1', host } as NodeFacts);
  return text.split('\n').filter((line) => line.startsWith('skein_'));
}

test('a task that has never succeeded has only its failures', async () => {
  const tasks = [
    { name: 'ha', success_s: 1_700_000_000, failures: 0 },
    { name: 'acme', success_s: null, failures: 4 },
  ];
  assert.deepEqual(await taskSamples({ tasks }), [
    'skein_task_last_success_timestamp_seconds{node="n1",task="ha"} 1700000000',
    'skein_task_consecutive_failures{node="n1",task="ha"} 0',
    'skein_task_consecutive_failures{node="n1",task="acme"} 4',
  ]);
});

test('an agent of an earlier release has no tasks', async () => {
  assert.deepEqual(await taskSamples({}), []);
});
