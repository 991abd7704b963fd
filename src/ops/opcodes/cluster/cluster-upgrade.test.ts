import assert from 'node:assert/strict';
import { test } from 'node:test';
import { known_levels } from '../../../config/levels.ts';
import { createReports } from '../../testing/fake-node.ts';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

test('lowering the level below 5 names the running guests with mirrored disks', async () => {
  const world = createFakeWorld();
  lead(world, 1, { live: (uuid) => ({ ...createReports(world)(uuid), levels: known_levels }) });
  const run = (op, more) => runOp(world, { OP_ID: `OP_${op}`, ...more });
  await run('CLUSTER_UPGRADE', { level: 5 });
  await run('CLUSTER_SET_PARAMS', { enabled_disk_templates: ['file', 'mirror'] });
  const usual = {
    mode: 'create',
    disks: [{ size: 128 }],
    nics: [],
    start: false,
    no_install: true,
    ignore_ipolicy: true,
  };
  for (const [instance_name, disk_template] of Object.entries({ web: 'mirror', off: 'mirror', db: 'file' })) {
    await run('INSTANCE_CREATE', { ...usual, instance_name, disk_template });
    if (instance_name !== 'off') await run('INSTANCE_STARTUP', { instance_name });
  }
  await run('CLUSTER_UPGRADE', { level: 4 });
  assert.match(JSON.stringify(world.state.list('jobs').at(-1).ops[0]), /could hang otherwise: web"/);
});
