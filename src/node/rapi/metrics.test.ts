import assert from 'node:assert/strict';
import { test } from 'node:test';
import { metrics } from './metrics.ts';
import type { Dict, RapiRequest } from './request.ts';

test('a lost node, a copy that is behind and a job that waits are numbers', async () => {
  const rows: Record<string, Dict[]> = {
    node: [{ name: 'n2', condition: 'lost,repaired', suspect_cnt: 3 }],
    instance: [
      { name: 'a', mirror: 'behind on n2' },
      { name: 'b', mirror: 'in sync' },
      { name: 'c', mirror: null },
    ],
    job: [{ status: 'waiting' }, { status: 'success' }],
  };
  const text = await metrics({} as RapiRequest, { rows: async (_request, what) => rows[what]! });
  assert.deepEqual(text.match(/^skein_((node_condition|node_suspect|jobs).* [1-9]|instance_in_sync.*)$/gm), [
    'skein_node_condition{node="n2",condition="lost"} 1',
    'skein_node_condition{node="n2",condition="repaired"} 1',
    'skein_node_suspect_total{node="n2"} 3',
    'skein_instance_in_sync{name="a"} 0',
    'skein_instance_in_sync{name="b"} 1',
    'skein_jobs{status="waiting"} 1',
  ]);
});
