/** References by ID, imports, and objects that administrators and members share. */
import assert from 'node:assert/strict';
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { requireProgram } from '../../src/drivers/process/program-path.ts';
import { addToken, tofu_program } from '../../terraform/testing/workspace.ts';
import { suiteLab } from '../cluster/support.ts';
import {
  addTeam,
  addTeamNetwork,
  assertFields,
  assertNoChanges,
  callers,
  converge,
  declare,
  imageFile,
  importsOf,
  skein,
  workspaceOf,
} from './support.ts';

const ref = (type: string, key: string): string => `\${skein_${type}.it.${key}}`;

describe('the provider', () => {
  const lab = suiteLab({ nodes: 1, lease: 'default' });
  const run = (line: string) => skein(lab(), line);
  before(async () => {
    await addTeam(lab());
    await addTeamNetwork(lab(), 'lan');
    await run('cluster modify --enabled-hypervisors fake,kvm');
    await run(`backup target add vault ${lab().dir}/vault --node n1`);
    await run('project modify --backup-targets vault team');
  });

  test('takes an ID wherever it takes the name of another resource', async (t) => {
    if (!lab().master_ip) return t.skip('needs network namespaces');
    const workspace = await workspaceOf(lab(), false);
    workspace.env.SKEIN_API_TOKEN = await addToken(lab(), 'full', 'admin', 'instance:console');
    function referBy(key: string, description = ''): void {
      const [project, network, group] = ['project', 'network', 'security_group'].map((type) =>
        ref(type, key),
      );
      workspace.write(`resource "skein_security_group" "base" { name = "base" }
        resource "skein_security_group" "db" {\n name = "db"\n project = "${project}"\n allow = ["in tcp 22 from group:${group}"]\n}
        data "skein_network" "it" { name = "${network}" }`);
      declare(workspace, {
        realm: { name: 'staff', url: 'ldaps://127.0.0.1:1', base_dn: 'dc=test' },
        network: {
          name: 'private',
          network: '10.10.0.0/24',
          overlay: true,
          nat: true,
          firewall: [`\${skein_security_group.base.${key}}`],
        },
        project: {
          name: 'shop',
          description,
          networks: [network],
          backup_targets: ['vault'],
          backup_min_keep: 2,
          grants: { [`group:${ref('realm', key)}:cn=web`]: 'viewer' },
        },
        security_group: { name: 'web', project },
        image: { name: 'own', project, source: imageFile(workspace), node: 'n1' },
        token: { name: 'shop', project, role: 'viewer' },
        backup_schedule: { name: 'shop', project, target: 'vault', at: 'yearly', all: true, keep_last: 3 },
        instance: {
          name: 'vm',
          description,
          project,
          image: ref('image', key),
          cloud_init: false,
          memory_mib: 64,
          disk_template: 'file',
          disk: [{ name: 'root', size_mib: 16 }],
          nic: [{ name: 'eth0', network, firewall: [group] }],
        },
        port_forward: {
          name: 'tcp:8080',
          network,
          address: ref('instance', 'addresses[0]'),
          target_port: 80,
        },
      });
    }
    referBy('id');
    assert.match(await converge(workspace), /11 added/);
    await assertFields(lab(), 'firewall', 'db', { project: 'shop', allow: ['in tcp 22 from group:web'] });
    assert.match(await run('project info shop'), /min_keep=2.*group:staff:cn=web/s);
    referBy('name');
    await assertNoChanges(workspace);
    referBy('id', 'changed');
    assert.match(await converge(workspace), /0 added, 2 changed, 0 destroyed/);
    assert.match(await workspace.tofu('destroy', '-auto-approve'), /11 destroyed/);
  });

  for (const { caller, is_member } of callers)
    test(`changes no setting that the file does not name after an import with ${caller}`, async () => {
      const [first, second] = [await workspaceOf(lab(), is_member), await workspaceOf(lab(), is_member)];
      const name = is_member ? 'theirs' : 'ours';
      const bare = {
        instance: { name, hypervisor_parameters: { use_localtime: true }, nic: [{ name: 'eth0' }] },
        security_group: { name },
        backup_schedule: { name, target: 'vault', at: 'yearly' },
        token: { name },
      };
      const full = {
        instance: {
          ...bare.instance,
          hypervisor: 'kvm',
          running: false,
          description: 'Old',
          tags: ['a'],
          memory_mib: 128,
          min_memory_mib: 64,
          nic: [{ name: 'eth0', network: 'lan' }],
        },
        security_group: { name, allow: ['in tcp 22'] },
        backup_schedule: { ...bare.backup_schedule, all: true, keep_daily: 7 },
        token: { name, project: 'team', role: 'viewer' },
      };
      declare(first, full);
      await first.tofu('apply', '-auto-approve');
      second.write(importsOf(full));
      declare(second, full);
      assert.match(await second.tofu('plan'), /4 to import, 0 to add, 0 to change, 0 to destroy/);
      declare(second, { ...bare, instance: { name } });
      await assert.rejects(second.tofu('plan'), /imported with the nic eth0, which has no block/);
      declare(second, {
        ...bare,
        instance: { ...bare.instance, description: 'New', hypervisor_parameters: { hyperv: true } },
        backup_schedule: { ...bare.backup_schedule, keep_last: 2 },
      });
      assert.match(await converge(second), /4 imported, 0 added, 2 changed, 0 destroyed/);
      const kept = {
        'hv/sandbox': true,
        'hv/use_localtime': true,
        admin_state: 'down',
        tags: ['a'],
        'be/minmem': 64,
        'nic.networks.names': ['lan'],
      };
      await assertFields(lab(), 'instance', name, { ...kept, description: 'New', 'hv/hyperv': true });
      await assertFields(lab(), 'schedule', name, { keep: 'last=2,daily=7' });
      // A setting that is removed from the file returns to its default.
      declare(second, bare);
      await converge(second);
      await assertFields(lab(), 'instance', name, { ...kept, description: '', 'hv/hyperv': null });
      second.write('');
      assert.match(await second.tofu('destroy', '-auto-approve'), /4 destroyed/);
    });

  test("leaves the tags of an administrator alone, and reads data sources, with a project's token", async () => {
    const workspace = await workspaceOf(lab(), true);
    const name = 'tagged';
    const all = {
      instance: { name, memory_mib: 64, tags: ['silver'] },
      security_group: { name },
      token: { name, role: 'viewer' },
      backup_schedule: { name, target: 'vault', at: 'yearly', tags: ['mine'], keep_last: 1 },
    };
    declare(workspace, all);
    await workspace.tofu('apply', '-auto-approve');
    await run('backup schedule add gold --target vault --at yearly --tags gold,silver');
    await run('tag add instance tagged gold skein:label:web');
    await assertNoChanges(workspace);
    await run(`image add shared ${imageFile(workspace)}`);
    const sources = [
      ...Object.keys(all).map((type) => [type, name]),
      ['network', 'lan'],
      ['image', 'shared'],
      ['project', 'team'],
    ];
    workspace.write(
      `${sources.map(([type, each]) => `data "skein_${type}" "it" { name = "${each}" }\n`).join('')}output "subnet" { value = data.skein_network.it.network }`,
    );
    declare(workspace, { ...all, instance: { ...all.instance, tags: ['silver', 'mine'] } });
    assert.match(await converge(workspace), /1 changed.*subnet = "192.0.2.0.24"/s);
    await assertFields(lab(), 'instance', name, { tags: ['gold', 'mine', 'silver', 'skein:label:web'] });
    workspace.write('data "skein_port_forward" "it" { name = "tcp:1" }');
    await assert.rejects(workspace.tofu('plan'), /the token may not read it/);
  });

  test('says that it needs Node', async () => {
    const workspace = await workspaceOf(lab(), false);
    const bin = join(workspace.dir, 'bin');
    mkdirSync(bin);
    for (const name of ['ip', tofu_program].filter((each) => !each.includes('/')))
      symlinkSync(await requireProgram(name), join(bin, name));
    workspace.env.PATH = bin;
    declare(workspace, { instance: { name: 'vm' } });
    await assert.rejects(workspace.tofu('plan'), /needs\s+Node\s+26/);
  });
});
