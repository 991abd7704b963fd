/** Tests that OpenTofu applies the shipped example, with real QEMU guests. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { packageRoot } from '../../cli/lab/host.ts';
import { rows, waitUntil, withLab } from '../cluster/support.ts';
import {
  addTeam,
  addTeamNetwork,
  assertFields,
  assertNoChanges,
  callers,
  converge,
  imageFile,
  skein,
  workspaceOf,
} from './support.ts';

/**
 * Adapts the example for a project member, who looks up the image and the network instead of creating them,
 * and sets no placement rules.
 */
const forMember = (example: string): string =>
  example
    .replace(/^resource ("skein_(?:image|network)" .*?\n.*?\n).*?^}/gms, 'data $1}')
    .replace(/skein_(image|network)\./g, 'data.$&')
    .replace(/placement_rules.*/, '');

for (const { caller, is_member } of callers)
  test(`with ${caller}, the example creates three guests, plans no change after a host is lost, and destroys them`, {
    timeout: 300_000,
  }, async (t) => {
    const lab = await withLab(t, { hypervisor: 'kvm' });
    if (is_member) {
      await addTeam(lab);
      await addTeamNetwork(
        lab,
        'web',
        '--network 192.0.2.0/24 --gateway 192.0.2.1 --add-reserved-ips 192.0.2.2-192.0.2.9',
      );
      await skein(lab, `image add web-base ${imageFile(lab)}`);
    }
    const [count, parameter] = is_member ? [3, 'use_localtime'] : [5, 'acpi'];
    const workspace = await workspaceOf(lab, is_member);
    const { dir, tofu } = workspace;
    const save = (name, value) => writeFileSync(join(dir, name), JSON.stringify(value));
    const example = readFileSync(join(packageRoot(), 'terraform/example/main.tf'), 'utf8');
    writeFileSync(join(dir, 'main.tf'), is_member ? forMember(example) : example);
    save('terraform.tfvars.json', {
      image_source: imageFile(workspace),
      image_node: 'n1',
      ssh_key: 'ssh-ed25519 AAAA ann\n',
      memory_mib: 64,
      disk_mib: 16,
    });
    assert.match(await converge(workspace), RegExp(`${count} added`));
    const addresses = Object.values(JSON.parse(await tofu('output', '-json', 'addresses')));
    assert.deepEqual(addresses.sort(), ['192.0.2.10', '192.0.2.11', '192.0.2.12']);

    const web = {
      // These guests ignore the power button.
      shutdown_timeout_s: 0,
      user_data: '#cloud-config\npassword: hidden\n',
      dns_servers: ['192.0.2.2'],
      hypervisor_parameters: { [parameter]: is_member },
    };
    save('override.tf.json', { resource: { skein_instance: { web } } });
    assert.match(await converge(workspace), /0 added, 3 changed, 0 destroyed/);
    await assertFields(lab, 'instance', 'web1', {
      [`hv/${parameter}`]: is_member,
      'hv/sandbox': true,
      osparams_private: { 'cloud-init-user-data': '<redacted>' },
      custom_osparams: {
        'os-image': 'web-base',
        'cloud-init': 'yes',
        'cloud-init-network': 'every-boot',
        'cloud-init-dns': '192.0.2.2',
        'cloud-init-ssh-keys': 'ssh-ed25519 AAAA ann',
      },
    });

    const places = () => skein(lab, 'instance list --no-headers -o pnode,status', 'n2');
    assert.match(await places(), /n1 +running/);
    await labPowerOff(lab, 'n1');
    await assertNoChanges(workspace);
    await waitUntil(async () => (await places()).match(/n[23] +running/g)?.length === 3, 'the failover');
    await assertNoChanges(workspace, '-refresh-only');
    await assertNoChanges(workspace);

    assert.match(await tofu('destroy', '-auto-approve'), RegExp(`${count} destroyed`));
    for (const kind of is_member ? ['instance'] : ['instance', 'network'])
      assert.deepEqual(await rows(lab, 'n2', kind), []);
  });
