import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../testing/fake-world.ts';
import { lead, runOp } from '../testing/harness.ts';

for (const odd of [1, 2, 3, 4])
  test(`no replica is shared with node ${odd}, whose sectors are larger`, async () => {
    const world = createFakeWorld(4);
    const { live } = world.ports();
    const space = { total_disk_mib: 100_000, free_disk_mib: 100_000 };
    lead(world, 1, {
      live: (uuid) => ({
        ...live(uuid),
        volume_group: { ...space, sector_bytes: uuid === node_uuid(odd) ? 4096 : 512 },
      }),
    });
    const run = async (op, more) => JSON.stringify(await runOp(world, { OP_ID: `OP_${op}`, ...more }));
    await run('CLUSTER_SET_PARAMS', { vg_name: 'vg', enabled_disk_templates: ['mirror', 'plain'] });
    const web = { instance_name: 'web' };
    const create = { ...web, mode: 'create', nics: [], no_install: true, start: false, wait_for_sync: false };
    const on_lvm = { ...create, disks: [{ size: 128, storage: 'lvm' }] };
    const pair = { pnode: `n${(odd % 4) + 1}`, snode: `n${odd}` };
    const nodes = () => world.state.list('disks')[0].mirror.nodes;
    const refusal = /has sectors of 4096 bytes, but node n\d has 512/;

    assert.match(await run('INSTANCE_CREATE', { ...on_lvm, ...pair }), refusal);
    await run('INSTANCE_CREATE', on_lvm);
    const first = nodes();
    const replace = { ...web, mode: 'replace_new_secondary' };
    assert.match(await run('INSTANCE_REPLACE_DISKS', { ...replace, remote_node: pair.snode }), refusal);
    await run('INSTANCE_REPLACE_DISKS', replace);
    assert.notDeepEqual(nodes(), first);
    assert.ok(![...first, ...nodes()].includes(node_uuid(odd)));

    await run('INSTANCE_CREATE', { ...create, ...pair, instance_name: 'files', disks: [{ size: 128 }] });
    assert.equal(world.state.count('instances'), 2);
  });
