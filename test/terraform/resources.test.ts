/** OpenTofu manages images, networks, security groups, port forwards, backup schedules, tokens and pools. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { addToken, createWorkspace } from '../../terraform/testing/workspace.ts';
import { cliOk, onClient, rows, waitForJob, withLab } from '../cluster/support.ts';
import { addFakeDevices } from '../cluster/support-devices.ts';
import { assertFields, assertNoChanges, converge, declare, imageFile, importsOf, skein } from './support.ts';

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

test('security groups, a private network, a guest and a port forward are managed together', async (t) => {
  const lab = await withLab(t, { nodes: 1 });
  if (!lab.master_ip) return t.skip('needs network namespaces');
  const [first, second] = [await createWorkspace(lab), await createWorkspace(lab)];
  const ref = (path: string): string => `\${skein_${path}}`;
  const admin = ref('security_group.admin.name');
  const admin_block =
    'resource "skein_security_group" "admin" {\n name = "admin"\n lifecycle { create_before_destroy = true }\n}\n';
  const plain_nic = { name: 'eth0', network: ref('network.it.name') };
  const plain_network = { name: 'private', network: '10.10.0.0/24', network6: 'fd00:10::/64', overlay: true };
  const services = { dhcp: true, nat: true, dns_servers: ['10.10.0.53'], dns_domain: 'shop.test' };
  const filter = {
    firewall: [ref('security_group.it.name')],
    source_check: false,
    extra_sources: ['FD00:0::9', '10.10.0.99'],
    max_connections: 1000,
  };
  const all = {
    security_group: {
      name: 'web',
      allow: ['IN tcp 443, 80', `in 6 22 from group:${admin}`],
      drop: ['out tcp 25'],
    },
    network: { ...plain_network, ...services, firewall: [admin] },
    instance: { name: 'vm', memory_mib: 64, nic: [{ ...plain_nic, ...filter }] },
    port_forward: {
      name: 'tcp:8080',
      network: plain_nic.network,
      address: ref('instance.it.addresses[0]'),
      target_port: 80,
    },
  };
  const withNic = (more: object) => ({
    ...all,
    instance: { ...all.instance, nic: [{ ...plain_nic, ...more }] },
  });
  first.write(admin_block);
  declare(first, all);
  assert.match(await converge(first), /5 added/);
  const forwards = ['tcp:8080:10.10.0.2:80'];
  await assertFields(lab, 'network', 'private', {
    ...services,
    firewall: ['admin'],
    source_check: true,
    mtu: 1450,
    forwards,
  });
  await assertFields(lab, 'instance', 'vm', {
    custom_nicparams: [{ ...filter, firewall: 'web', extra_sources: '10.10.0.99+fd00::9' }],
  });

  await t.test('an import changes nothing, whatever the spelling of the rules', async () => {
    declare(second, all);
    const imports = Object.entries(all).map(
      ([type, { name }]) => `import {\n to = skein_${type}.it\n id = "${name}"\n}`,
    );
    second.write(`${admin_block}${imports.join('\n')}
      import {\n to = skein_security_group.admin\n id = "admin"\n}
      data "skein_network" "it" { name = "private" }
      data "skein_security_group" "it" { name = "web" }
      output "seen" { value = "\${data.skein_network.it.gateway} \${data.skein_security_group.it.instances[0]}" }`);
    assert.match(
      await second.tofu('plan'),
      /5 to import, 0 to add, 0 to change, 0 to destroy.*"10.10.0.1 vm"/s,
    );
  });

  await t.test('a configuration that leaves the filters out does not remove them', async () => {
    declare(first, { ...withNic({}), network: plain_network });
    await assertNoChanges(first);
    const lost = /NIC eth0 of vm has firewall = \["web"\]/;
    await assert.rejects(first.tofu('plan', '-replace=skein_instance.it'), lost);
    await assert.rejects(first.tofu('plan', '-replace=skein_network.it'), /network private has firewall/);
    // The MAC address is unknown during the plan, so no dry run sees this NIC.
    declare(first, withNic({ name: 'eth1', mac: `aa:00:00:00:00:\${substr(uuid(), 0, 2)}` }));
    await assert.rejects(first.tofu('plan'), lost);
  });

  await t.test('the plan reports mistakes, and rules that were added by hand', async () => {
    declare(first, withNic({ firewall: ['wbe'] }));
    await assert.rejects(first.tofu('plan'), /no security group "wbe"/);
    declare(first, { ...all, security_group: { name: 'web', allow: ['in tcp 99999'] } });
    await assert.rejects(first.tofu('plan'), /invalid rule "in tcp 99999"/);
    declare(first, all);
    await cliOk(lab, 'n1', ['firewall', 'modify', 'web', '--allow', 'in udp 69']);
    await assert.rejects(assertNoChanges(first), /- "in udp 69"/);
  });

  await t.test('a replaced guest gets its port forward again', async () => {
    declare(first, all);
    await first.tofu('apply', '-auto-approve', '-replace=skein_instance.it');
    await assertFields(lab, 'network', 'private', { forwards });
  });

  await t.test('settings change in place, while a group is removed', async () => {
    const changed = { firewall: [], nat: false, dns_servers: [], mtu: 1400, network6: 'fd00:11::/64' };
    first.write('');
    declare(first, {
      ...withNic({ ...filter, source_check: 'default', extra_sources: [], max_connections: 0 }),
      security_group: { name: 'web', allow: ['in icmp'] },
      network: { ...plain_network, ...changed, dns_domain: '' },
      port_forward: { ...all.port_forward, target_port: 81 },
    });
    assert.match(await converge(first), /0 added, 4 changed, 1 destroyed/);
    await assertFields(lab, 'firewall', 'web', { allow: ['in icmp'], drop: [] });
    await assertFields(lab, 'instance', 'vm', { custom_nicparams: [{ firewall: 'web' }] });
    await assertFields(lab, 'network', 'private', {
      ...changed,
      dhcp: true,
      dns_domain: null,
      gateway6: 'fd00:11::1',
      forwards: ['tcp:8080:10.10.0.2:81'],
    });
  });

  assert.match(await first.tofu('destroy', '-auto-approve'), /4 destroyed/);
  for (const kind of ['firewall', 'network', 'instance'] as const)
    assert.deepEqual(await rows(lab, 'n1', kind), []);
});

test('an administrator manages a realm and a project, and the token of the project manages its own objects', async (t) => {
  const lab = await withLab(t, { namespaces: false, nodes: 1 });
  const [admin, team] = [await createWorkspace(lab), await createWorkspace(lab)];
  await skein(lab, 'cluster modify --require-authentication yes');
  admin.env.SKEIN_API_TOKEN = await addToken(lab, 'full', 'admin', 'instance:console');
  const nameOf = (type: string): string => `\${skein_${type}.it.name}`;
  const member = (group: string): string => `group:${nameOf('realm')}:cn=${group}`;
  const project = nameOf('project');
  const all = {
    realm: {
      name: 'staff',
      url: 'ldaps://127.0.0.1:1',
      base_dn: 'dc=test',
      bind_dn: 'cn=skein',
      group_base_dn: 'ou=groups,dc=test',
      secret: 'secret',
      group: [{ name: 'cn=ops', rights: ['operator'] }],
    },
    network: {
      name: 'lan',
      network: '192.0.2.0/24',
      group: [{ name: 'default', mode: 'routed', link: '100' }],
    },
    project: {
      name: 'shop',
      max_instances: 2,
      max_memory_mib: 256,
      networks: [nameOf('network')],
      grants: { [member('web')]: 'viewer' },
    },
    image: { name: 'base', project, source: imageFile(admin), node: 'n1' },
    token: { name: 'team', project, role: 'admin' },
    instance: { name: 'old', project, memory_mib: 64, running: false },
  };
  declare(admin, { project: { name: 'shop', grants: { 'user:nobody': 'viewer' } } });
  await assert.rejects(admin.tofu('apply', '-auto-approve'), /Error: .*nobody/);
  declare(admin, all);
  admin.write('output "secret" { value = nonsensitive(skein_token.it.token) }');
  assert.match(await converge(admin), /6 added/);
  await assertFields(lab, 'image', 'base', { project: 'shop' });

  await t.test("the project's token creates, replaces and destroys within the quota", async () => {
    team.env.SKEIN_API_TOKEN = await admin.tofu('output', '-raw', 'secret');
    const nic = [{ name: 'eth0', network: 'lan', firewall: [nameOf('security_group')] }];
    const disk = [{ name: 'root', size_mib: 16 }];
    const own = {
      security_group: { name: 'web', allow: ['in tcp 80'] },
      instance: {
        name: 'vm',
        image: 'base',
        cloud_init: false,
        memory_mib: 64,
        disk_template: 'file',
        disk,
        nic,
      },
      token: { name: 'watch', role: 'viewer' },
    };
    declare(team, own);
    team.write(
      'data "skein_project" "it" { name = "shop" }\noutput "limit" { value = data.skein_project.it.max_instances }',
    );
    assert.match(await converge(team), /3 added.*limit = 2/s);
    await assertFields(lab, 'instance', 'vm', { project: 'shop' });
    assert.match(await team.tofu('apply', '-auto-approve', '-replace=skein_instance.it'), /1 added/);
    declare(team, { ...own, instance: { ...own.instance, memory_mib: 256 } });
    await assert.rejects(team.tofu('plan'), /quota/);
    declare(team, own);
    team.write(
      'resource "skein_instance" "more" {\n count = 2\n name = format("more%d", count.index)\n memory_mib = 64\n}',
    );
    await skein(lab, 'project modify shop --quota instances=3');
    await assert.rejects(team.tofu('plan'), /quota/);
    await skein(lab, 'project modify shop --quota instances=4');
    assert.match(await team.tofu('plan'), /2 to add/);
    await skein(lab, 'project modify shop --quota instances=2');
    team.write('');
    assert.match(await team.tofu('destroy', '-auto-approve'), /3 destroyed/);
  });

  await t.test('a configuration that leaves the project out never takes an object from it', async () => {
    declare(admin, { ...all, image: { ...all.image, project: null } });
    await assertNoChanges(admin);
    await assert.rejects(admin.tofu('plan', '-replace=skein_image.it'), /belongs to the project shop/);
  });

  await t.test('grants, limits and the project of an instance change in place', async () => {
    declare(admin, {
      ...all,
      realm: {
        ...all.realm,
        valid_s: 60,
        group_base_dn: '',
        groups_attribute: 'memberOf',
        group: [{ name: 'cn=ops', rights: ['node:read'] }],
      },
      project: { ...all.project, max_memory_mib: null, grants: { [member('db')]: 'admin' } },
      instance: { ...all.instance, project: '' },
    });
    assert.match(await converge(admin), /0 added, 3 changed, 0 destroyed/);
    assert.match(await skein(lab, 'realm list'), /cn=ops +node:read$/m);
    const realms = await skein(lab, 'realm list --json');
    assert.match(realms, /"groups_attribute": ?"memberOf"/);
    assert.doesNotMatch(realms, /group_base_dn/);
    await assertFields(lab, 'instance', 'old', { project: '' });
    await assertFields(lab, 'project', 'shop', {
      quota: { instances: 2 },
      grants: [{ member: 'group:staff:cn=db', role: 'admin' }],
    });
  });

  assert.match(await admin.tofu('destroy', '-auto-approve'), /6 destroyed/);
});

test('a pool is created and granted, and a disk moves into it and out again with its data', async (t) => {
  const lab = await withLab(t, { namespaces: false, nodes: 1 });
  const workspace = await createWorkspace(lab);
  await skein(lab, 'cluster modify --require-authentication yes');
  const location = join(lab.dir, 'pools', 'fast');
  mkdirSync(location, { recursive: true });
  const fast = `\${skein_storage_pool.it.name}`;
  const vm = (pool, disk_template = 'file') => ({
    name: 'vm',
    project: `\${skein_project.it.name}`,
    memory_mib: 64,
    running: false,
    disk_template,
    disk: [{ name: 'root', size_mib: 16, pool }],
  });
  const path = async () => (await skein(lab, 'instance list --no-headers -o disk.paths vm')).trim();
  declare(workspace, { project: { name: 'team' }, instance: vm(null) });
  await converge(workspace);
  writeFileSync(await path(), 'precious', { flag: 'r+' });

  const granted = {
    storage_pool: { name: 'fast', kind: 'dir', location },
    project: { name: 'team', pools: { [fast]: 16 } },
  };
  declare(workspace, { ...granted, instance: vm(fast) });
  assert.match(await converge(workspace), /1 added, 2 changed, 0 destroyed/);
  await assertFields(lab, 'project', 'team', { pools: { fast: 16 }, pool_usage: { fast: 16 } });

  declare(workspace, { ...granted, instance: vm('default-shared-dir', 'sharedfile') });
  assert.match(await converge(workspace), /0 added, 1 changed, 0 destroyed/);
  assert.equal(readFileSync(await path(), 'latin1').slice(0, 8), 'precious');
  assert.match(await workspace.tofu('destroy', '-auto-approve'), /3 destroyed/);
});

test('device pools are created and granted, and instances get and lose their devices', async (t) => {
  const lab = await withLab(t, { nodes: 1 });
  if (!lab.master_ip) return t.skip('needs network namespaces');
  await addFakeDevices(lab, 'n1');
  const [admin, other] = [await createWorkspace(lab), await createWorkspace(lab)];
  await skein(lab, 'cluster modify --require-authentication yes');
  const [l4, nvme] = [`\${skein_device_pool.it.name}`, `\${skein_device_pool.nvme.id}`];
  const [gpu1, gpu2, gpu3] = ['n1:0000:41:00.0', 'n1:0000:42:00.0', 'n1:0000:43:00.0'];
  const [disk1, disk2] = ['n1:0000:02:00.0', 'n1:0000:03:00.0'];
  const nvme_block = `resource "skein_device_pool" "nvme" {\n name = "nvme"\n devices = ["${disk1}", "${disk2}"]\n}\n`;
  const vm = { name: 'vm', project: `\${skein_project.it.name}`, memory_mib: 64 };
  const all = {
    device_pool: { name: 'l4', devices: ['n1:41:00.0', gpu2] },
    project: { name: 'team', device_pools: { [l4]: 2, [nvme]: 'none' } },
    instance: { ...vm, device: [{ name: l4 }, { name: nvme, addresses: [disk2] }] },
  };
  const gpu = { pool: 'l4', address: null };
  declare(admin, { device_pool: { name: 'l4', devices: ['n1:0000:51:00.0'] } });
  await assert.rejects(admin.tofu('plan'), /shares its IOMMU group/);
  declare(admin, all);
  admin.write(nvme_block);
  assert.match(await converge(admin), /cannot be migrated live.*4 added/s);
  await assertFields(lab, 'instance', 'vm', {
    status: 'running',
    devices: [gpu, { pool: 'nvme', address: disk2 }],
  });
  await assertFields(lab, 'project', 'team', { device_pools: { l4: 2, nvme: null } });

  await t.test('an import changes nothing, and a data source counts the free devices', async () => {
    declare(other, all);
    other.write(`${nvme_block}${importsOf(all)}
      import {\n to = skein_device_pool.nvme\n id = "nvme"\n}
      data "skein_device_pool" "it" { name = "l4" }
      output "seen" { value = "\${data.skein_device_pool.it.free} \${data.skein_device_pool.it.instances[0]}" }`);
    assert.match(await other.tofu('plan'), /4 to import, 0 to add, 0 to change, 0 to destroy.*"1 vm"/s);
  });

  await t.test('a replaced instance gets the same tied device', async () => {
    await admin.tofu('apply', '-auto-approve', '-replace=skein_instance.it');
    await assertFields(lab, 'instance', 'vm', { devices: [gpu, { pool: 'nvme', address: disk2 }] });
  });

  await t.test("a project's token gets devices within the quota", async () => {
    const team = await createWorkspace(lab);
    const added = await lab
      .node('n1')
      .call('api-token.add', { name: 'team', project: 'team', role: 'operator' });
    team.env.SKEIN_API_TOKEN = added.token;
    const own = (count: number) => ({
      instance: { name: 'own', memory_mib: 64, device: [{ name: 'l4', count }] },
    });
    await skein(lab, 'project modify --device-pools l4=1 team');
    declare(team, own(1));
    await assert.rejects(team.tofu('plan'), /quota/);
    await skein(lab, 'project modify --device-pools l4=2 team');
    await converge(team);
    await assertFields(lab, 'project', 'team', { device_usage: { l4: 2, nvme: 1 } });
    await team.tofu('destroy', '-auto-approve');
    await skein(lab, 'token remove team');
  });

  await t.test('a pool, its grant and the devices of an instance change in place', async () => {
    declare(admin, {
      device_pool: { name: 'l4', devices: [gpu1, gpu2, gpu3] },
      project: { name: 'team', device_pools: { [l4]: 3 } },
      instance: { ...vm, device: [{ name: l4, count: 3 }] },
    });
    assert.match(await converge(admin), /at the next start.*0 added, 3 changed, 0 destroyed/s);
    await assertFields(lab, 'instance', 'vm', { devices: [gpu, gpu, gpu] });
    await assertFields(lab, 'project', 'team', { device_pools: { l4: 3 } });
  });

  await t.test('a device that was added by hand stays', async () => {
    await skein(lab, 'project modify --device-pools nvme team');
    await skein(lab, 'instance modify --device add:pool=nvme vm');
    await skein(lab, 'project modify --revoke-device-pools nvme team');
    await assertNoChanges(admin);
    await skein(lab, 'instance modify --device nvme:remove vm');
  });

  await t.test('the plan shows what the routes of the remote API have changed', async () => {
    async function request(method: string, path: string, body: object = {}): Promise<void> {
      const job = await onClient(lab, [
        ...['curl', '-sS', '--noproxy', '*', '--cacert', admin.env.SKEIN_CA_FILE, '-X', method],
        ...['-H', `authorization: Bearer ${admin.env.SKEIN_API_TOKEN}`, '--json', JSON.stringify(body)],
        `https://${lab.node('n1').address}:5080/skein/v1/device-pools${path}`,
      ]);
      assert.match(job, /^\d+\s*$/);
      assert.equal((await waitForJob(lab, 'n1', Number(job))).status, 'success');
    }
    // The guest still runs with the device that it was tied to.
    await skein(lab, 'instance reboot vm');
    await request('DELETE', '/nvme');
    await request('POST', '', { name: 'nvme', devices: [disk1, disk2] });
    await request('PUT', '/nvme', { remove_devices: [disk1] });
    await assert.rejects(assertNoChanges(admin), /\+ "n1:0000:02:00.0".*0 to add, 1 to change/s);
  });

  assert.match(await admin.tofu('destroy', '-auto-approve'), /4 destroyed/);
  assert.deepEqual(await rows(lab, 'n1', 'device_pool'), []);
});
