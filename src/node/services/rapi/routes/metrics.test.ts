import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { unpaced } from '../../../base/api/request-scheduler.ts';
import type { ClusterApi } from '../cluster-api.ts';
import type { Dict, RapiRequest } from '../request.ts';
import { clusterMetrics } from './metrics.ts';

const rows: Record<string, Dict[]> = {
  node: [{ name: 'n2', condition: 'lost,repaired', suspect_cnt: 3 }],
  instance: [
    { name: 'a', pnode: 'n1', status: 'running', mirror: 'behind on n2' },
    { name: 'b', pnode: 'n2', status: 'ERROR_nodedown', mirror: 'in sync' },
    { name: 'c', pnode: 'n1', status: 'ADMIN_down', mirror: null },
  ],
  project: [{ name: 'shop', usage: { vcpus: 2, memory: 1 }, quota: { vcpus: 8 } }],
  job: [{ status: 'waiting' }, { status: 'success' }],
};

const problem = { kind: 'disk-missing', severity: 'critical', subject: { type: 'instance', name: 'c' } };

/**
 * Returns the text of the metrics route.
 * @param leader How a read that needs the leader behaves. With `hangs`, all timeouts expire at once.
 */
function scrape(leader: 'answers' | 'hangs' | 'fails'): Promise<string> {
  async function call(
    method: string,
    { what, fields, stale }: { what: string; fields: string[]; stale: boolean },
  ) {
    if (method === 'site.status') return [];
    if (method === 'health') return { problems: [problem, problem] };
    if (!stale && leader === 'hangs') await new Promise(() => undefined);
    if (!stale && leader === 'fails') throw new ApiFailure('no-quorum', 'no leader');
    const data = rows[what]!.map((row) => fields.map((field) => [0, row[field]]));
    return { data, stale_ms: stale ? 4_500 : null };
  }
  const after: ClusterApi['after'] = (_delay_ms, fn) => {
    if (leader === 'hangs') fn();
    return () => undefined;
  };
  return clusterMetrics({ stale_ms: null, pace: unpaced } as RapiRequest, {
    call: call as unknown as ClusterApi['call'],
    after,
  });
}

test('a lost node, a replica that is out of sync and a waiting job are reported', async () => {
  const text = await scrape('answers');
  assert.deepEqual(
    text.match(/^skein_((node_condition|node_suspect|jobs).* [1-9]|(cluster|instance_in_sync).*)$/gm),
    [
      'skein_cluster_quorum 1',
      'skein_cluster_state_age_seconds 0',
      'skein_node_condition{node="n2",condition="lost"} 1',
      'skein_node_condition{node="n2",condition="repaired"} 1',
      'skein_node_suspect_total{node="n2"} 3',
      'skein_instance_in_sync{name="a"} 0',
      'skein_instance_in_sync{name="b"} 1',
      'skein_jobs{status="waiting"} 1',
    ],
  );
  assert.match(text, /^skein_instance_status\{name="b",node="n2",status="ERROR_nodedown"\} 1$/m);
  assert.match(
    text,
    /^skein_problems\{kind="disk-missing",severity="critical",type="instance",name="c"\} 2$/m,
  );
});

test('a project has its usage and its limits, with sizes in bytes', async () => {
  assert.deepEqual((await scrape('answers')).match(/^skein_project.*$/gm), [
    'skein_project_usage{project="shop",resource="vcpus"} 2',
    'skein_project_usage{project="shop",resource="memory"} 1048576',
    'skein_project_quota{project="shop",resource="vcpus"} 8',
  ]);
});

for (const leader of ['hangs', 'fails'] as const)
  test(`when the leader ${leader}, the local replica answers with its age and calls no node down`, async () => {
    assert.deepEqual((await scrape(leader)).match(/^skein_(cluster|instance_status).*$/gm), [
      'skein_cluster_quorum 0',
      'skein_cluster_state_age_seconds 4.5',
      'skein_instance_status{name="a",node="n1",status="running"} 1',
      'skein_instance_status{name="c",node="n1",status="ADMIN_down"} 1',
    ]);
  });
