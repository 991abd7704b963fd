import assert from 'node:assert/strict';
import { test } from 'node:test';
import { user_source } from '../../../config/jobs/reason-trail.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Job, OpInput } from '../../../config/model.ts';
import { init, instanceAdd, stateWith, submit } from '../../../config/testing/fixtures.ts';
import type { ClusterEvent } from '../../base/api/api-data.ts';
import type { Bearer } from '../../base/api/bearer.ts';
import { createEventLog } from '../api/events.ts';
import { visibleEvents } from './visible-events.ts';

const job = (ops: OpInput[], reason: Job['reason'] = []) => ({ ops, reason, priority: 0, depends: [] });
const modify = (instance_name: string): OpInput => ({ OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name });
const state = stateWith(init, instanceAdd('web.shop'), instanceAdd('db.bank'), {
  ...submit('request-1'),
  jobs: [
    job([modify('web.shop')], [[user_source, 'shop u1', 0]]),
    job([modify('db.bank')]),
    job([modify('db.bank'), modify('web.shop')]),
    job([{ OP_ID: 'OP_TAGS_SET', kind: 'instance', name: 'web.shop' }]),
  ],
});

const reader = (right: string): Bearer => ({
  state,
  token: { name: 'shop', uuid: 'u1', rights: [right] },
  is_user: true,
});

function seen(right: string, line: string): string {
  const [kind = '', name = '', ...words] = line.split(' ');
  const job = kind === 'job' && { job: { status: words[0]!, ops: [] } };
  return visibleEvents(reader(right), { index: 1, time: 1, kind, name, text: words.join(' '), ...job })
    .map((event) => `${event.kind} ${event.name} ${event.text}`)
    .join('\n');
}

const shop = 'instance:*:*.shop';

test('a reader gets the events of their own objects and jobs', () => {
  for (const line of ['instance web.shop created on n1', 'instance old.shop removed', 'job 1 running X'])
    assert.equal(seen(shop, line), line);
  assert.equal(seen('node:read:n1', 'node n1 removed'), 'node n1 removed');
  assert.equal(seen('job:read', 'job 2 error X'), 'job 2 error X');
});

test('a reader gets nothing about other objects and jobs', () => {
  for (const line of [
    'instance db.bank removed',
    'node n1.shop removed',
    'leader n1 elected',
    'storage n1.shop hangs',
    'job 2 success X',
    'job 3 running X',
    'job 99 success X',
  ])
    assert.equal(seen(shop, line), '', line);
  assert.equal(seen('node:read:n1', 'node n2 removed'), '');
});

test('the job of somebody else appears only as an event of the readable instance', () => {
  for (const id of [3, 4])
    assert.equal(seen(shop, `job ${id} success X(db.bank)`), 'instance web.shop a job has finished');
});

test('reasons are left out, because they can name other instances', () => {
  const [web, node] = [
    state.list('instances').find(({ name }) => name === 'web.shop')!,
    state.list('nodes')[0]!,
  ];
  const log = createEventLog(() => 'n2', { nodes: [node], instances: [web], disks: [], jobs: [] });
  const [all, visible]: [ClusterEvent[], ClusterEvent[]] = [[], []];
  log.follow(0, (event) => {
    all.push(event);
    visible.push(...visibleEvents(reader(shop), event));
  });
  const changes = [{ name: 'web.shop', from_mib: 512, to_mib: 256, why: 'db.bank starts' }];
  log.add(1, 1, { table: 'nodes', key: node.uuid, value: { ...node, ballooned: { serial: 1, changes } } });
  log.add(1, 1, { table: 'instances', key: web.uuid, value: { ...web, owner: { ...web.owner, epoch: 2 } } });
  log.add(1, 1, {
    table: 'jobs',
    key: jobKey(3),
    value: { ...state.get('jobs', jobKey(3))!, status: 'success' },
  });
  assert.match(all[0]!.text, /: db.bank starts$/);
  assert.deepEqual(all[2]!.job?.ops[0], { op_id: 'OP_INSTANCE_SET_PARAMS', subject: 'db.bank' });
  const texts = [
    `ballooned from 512 to 256 MiB on ${node.name}`,
    'assigned to n2, epoch 2',
    'a job has finished',
  ];
  assert.deepEqual(
    visible,
    texts.map((text) => ({ index: 1, time: 1, kind: 'instance', name: 'web.shop', text })),
  );
});
