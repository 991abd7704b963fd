import assert from 'node:assert/strict';
import { test } from 'node:test';
import { projectAdd, require_login } from '../../../config/testing/projects.ts';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

test('a project leaves security groups for other projects, and all of them for the administrators', async () => {
  const world = createFakeWorld();
  for (const command of [require_login, projectAdd('shop'), projectAdd('blog')]) world.apply(command);
  const engine = lead(world, 1);
  function fillTo(total: number): void {
    for (let at = world.state.count('security_groups'); at < total; at++) {
      const group = { uuid: `g${at}`, name: `g${at}`, project: 'shop', description: '', allow: [], drop: [] };
      world.apply({ type: 'security-group-add', time: 1, group });
    }
  }
  const add = async (firewall_name: string, project: string | null) =>
    String(await runOp(world, { OP_ID: 'OP_FIREWALL_ADD', firewall_name, project }));
  fillTo(100);
  assert.match(await add('a', 'shop'), /project shop can have at most 100 security groups/);
  assert.equal(await add('a', 'blog'), 'null');
  fillTo(800);
  assert.match(await add('b', 'blog'), /all projects together can have at most 800/);
  assert.equal(await add('b', null), 'null');
  engine.stop();
});
