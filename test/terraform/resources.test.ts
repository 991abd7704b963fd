/** OpenTofu manages images, networks, backup schedules and tokens. */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { addToken, createWorkspace } from '../../terraform/testing/workspace.ts';
import { rows, withLab } from '../cluster/support.ts';
import { assertFields, assertNoChanges, converge, declare, imageFile, skein } from './support.ts';

test('each resource is created, imported, read as a data source, changed and destroyed', async (t) => {
  const lab = await withLab(t, { namespaces: false, nodes: 1 });
  const [first, second] = [await createWorkspace(lab), await createWorkspace(lab)];
  mkdirSync(join(first.dir, 'vault'));
  await skein(lab, `backup target add vault ${first.dir}/vault --node n1`);
  const group = { name: 'default', mode: 'routed', link: '100' };
  const all = {
    image: { name: 'base', source: imageFile(first), node: 'n1' },
    network: {
      name: 'lan',
      network: '192.0.2.0/24',
      gateway: '192.0.2.1',
      reserved: ['192.0.2.7'],
      group: [group],
    },
    backup_schedule: { name: 'nightly', target: 'vault', at: '02:30', all: true, keep_daily: 7 },
    token: { name: 'ci', rights: ['operator'] },
    // The description is unknown during the plan, apart from its prefix.
    instance: {
      name: 'vm',
      description: `In \${skein_network.it.id}`,
      memory_mib: 64,
      disk: [{ name: 'root', size_mib: 16 }],
      disk_template: 'file',
    },
  };
  declare(first, { network: { ...all.network, group: [group, { ...group, name: 'missing' }] } });
  await assert.rejects(first.tofu('apply', '-auto-approve'), /Error: .*missing/);
  assert.deepEqual(await rows(lab, 'n1', 'network'), []);
  declare(first, all);
  first.write('output "secret" { value = nonsensitive(skein_token.it.token) }');
  assert.match(await converge(first), /5 added/);

  const each = (block) =>
    Object.entries(all)
      .map(([type, { name }]) => block(`skein_${type}`, name))
      .join('\n');
  declare(second, { ...all, image: { ...all.image, node: null } });
  second.write(each((type, name) => `import {\n to = ${type}.it\n id = "${name}"\n}`));
  assert.match(await converge(second), /5 imported, 0 added, 0 changed, 0 destroyed/);
  second.write(
    each(
      (type, name) =>
        `data "${type}" "it" { name = "${name}" }\noutput "${type}" { value = data.${type}.it }`,
    ),
  );
  await second.tofu('apply', '-auto-approve');
  const outputs = JSON.parse(await second.tofu('output', '-json'));
  assert.equal(outputs.skein_instance.value.node, 'n1');
  assert.equal(outputs.skein_image.value.disk_size_mib, 1);
  assert.deepEqual(outputs.skein_network.value.group, [{ ...group, vlan: '' }]);
  assert.deepEqual(outputs.skein_backup_schedule.value.instances, ['vm']);
  second.env.SKEIN_API_TOKEN = await first.tofu('output', '-raw', 'secret');
  await assert.rejects(second.tofu('plan'), /the token ci lacks cluster:modify/);
  second.env.SKEIN_API_TOKEN = await addToken(lab, 'limited', 'cluster:modify', '*:read');
  declare(second, { ...all, token: { name: 'ci', rights: ['admin'] } });
  await assert.rejects(second.tofu('plan'), /cannot grant it/);

  Object.assign(all.network, {
    name: 'dmz',
    gateway: null,
    network6: '2001:DB8:0::/64',
    reserved: ['192.0.2.8', '192.0.2.9'],
    tags: ['a'],
    group: [{ ...group, link: '101' }],
  });
  Object.assign(all.backup_schedule, {
    at: 'hourly',
    all: false,
    tags: ['db'],
    keep_daily: null,
    keep_last: 3,
  });
  all.token.lifetime_days = 7;
  declare(first, all);
  assert.match(await converge(first), /1 added, 2 changed, 1 destroyed/);
  await assertFields(lab, 'network', 'dmz', {
    gateway: null,
    network6: '2001:db8::/64',
    reserved_ranges: ['192.0.2.0', '192.0.2.8-192.0.2.9', '192.0.2.255'],
    group_list: [['default', 'routed', '101', '']],
    tags: ['a'],
  });
  await assertFields(lab, 'schedule', 'nightly', { at: '0 * * * *', tags: ['db'], keep: 'last=3' });
  await skein(lab, 'network modify --gateway 192.0.2.1 dmz');
  await assert.rejects(assertNoChanges(first), /gateway += "192.0.2.1" -> null/);
  assert.match(await first.tofu('destroy', '-auto-approve'), /5 destroyed/);
  for (const kind of ['image', 'network', 'backup schedule', 'token'])
    assert.doesNotMatch(await skein(lab, `${kind} list`), /^(base|dmz|nightly|ci) /m);
});
