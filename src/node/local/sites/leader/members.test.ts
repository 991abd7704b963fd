import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assign, projectAdd, require_login } from '../../../../config/testing/projects.ts';
import { ownInstance } from '../../../../ops/members/object-rules.ts';
import { createFakeWorld, type FakeWorld } from '../../../../ops/testing/fake-world.ts';
import { addStandby, pointNumber, receive } from '../../../../ops/testing/standby-scenarios.ts';
import { memberJobsInTheWay } from './make-way.ts';

function world(): FakeWorld {
  const w = createFakeWorld();
  addStandby(w);
  for (const command of [require_login, projectAdd('shop'), assign('inst-web', 'shop')]) w.apply(command);
  return w;
}

test("a member's job gives way to the jobs of a site after a minute, and no other job does", () => {
  const start = { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' };
  const of_promotion = [
    ['gnt:opcode:site_promote', '', 0],
    ['skein', '', 0],
  ] as const;
  const member = { project: 'project-shop' };
  for (const [owner, locked, op, reason, expected] of [
    [member, 'web', receive, [], 1],
    [member, 'web', start, of_promotion, 1],
    [member, 'web', start, [], 0],
    [member, 'other', receive, [], 0],
    [{}, 'web', receive, [], 0],
  ] as const) {
    const w = world();
    const jobs = [{ ops: [start], priority: 0, depends: [], reason: [], ...owner }];
    const [job] = w.apply({ type: 'job-submit', time: 1, request_id: 'holder', jobs }) as [number];
    w.apply({ type: 'job-start', time: 1, job, locks: [{ name: `instance/${locked}`, exclusive: true }] });
    w.apply({ type: 'jobs-wait', time: 1, jobs: [w.submitWith({ reason }, op)], waiting: true });
    assert.deepEqual(
      [60, 61].map((time) => memberJobsInTheWay(w.state, time).length),
      [0, expected],
    );
  }
});

test('a member cannot change an instance that a switch has chosen', () => {
  for (const [choice, is_refused] of [
    [{}, true],
    [{ instances: ['web'] }, true],
    [{ tags: ['other'] }, false],
    [{ dry_run: true }, false],
  ] as const) {
    const w = world();
    w.apply({ type: 'replica-promote', time: 1, instance: 'inst-web', point: pointNumber(1), start: false });
    const job = w.submitWith({}, { OP_ID: 'OP_SITE_SWITCH', site_name: 'prod', ...choice });
    w.apply({ type: 'job-start', time: 1, job, locks: [] });
    w.apply({ type: 'op-start', time: 1, job, op: 0, version: 1 });
    const scope = {
      state: w.state,
      project: w.state.get('projects', 'shop')!,
      op: { OP_ID: 'OP_INSTANCE_RENAME' },
    };
    if (is_refused) assert.throws(() => ownInstance('web', scope, ''), /is moving between sites/);
    else assert.equal(ownInstance('web', scope, ''), 'inst-web');
  }
});
