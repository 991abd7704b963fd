/** OpenTofu changes, imports and protects instances. */
import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import { addToken } from '../../terraform/testing/workspace.ts';
import { rowOf, suiteLab, waitUntil } from '../cluster/support.ts';
import {
  addTeam,
  addTeamNetwork,
  assertFields,
  assertNoChanges,
  callers,
  converge,
  declare,
  imageFile,
  skein,
  teamToken,
  workspaceOf,
} from './support.ts';

const root = { name: 'root', size_mib: 16 };
const data = { name: 'data', size_mib: 8 };

for (const { caller, is_member } of callers)
  describe(`skein_instance with ${caller}`, () => {
    const lab = suiteLab({ namespaces: false, nodes: 1 });
    const run = (line) => skein(lab(), line);
    const field = async (name, key) => (await run(`instance list --no-headers -o ${key} ${name}`)).trim();

    // Members use neither OS definitions, nor placement rules, nor NICs without a network.
    const os = is_member ? null : 'noop';
    const placement_rules = is_member ? [] : ['label:web'];
    const rule_tags = placement_rules.map((rule) => `skein:${rule}`);
    const add = `instance add${is_member ? ' --project team' : ''} -t sharedfile -s 16M`;
    before(async () => {
      if (!is_member) return;
      await addTeam(lab());
      await addTeamNetwork(lab(), 'home', '--network 203.0.113.0/24');
    });

    async function manage(name, settings = {}) {
      const workspace = await workspaceOf(lab(), is_member);
      const instance = { name, os, memory_mib: 64, disk_template: 'sharedfile', disk: [root] };
      const set = (changes) => declare(workspace, { instance: Object.assign(instance, changes) });
      set(settings);
      async function refuses(changes, message) {
        declare(workspace, { instance: { ...instance, ...changes } });
        await assert.rejects(workspace.tofu('plan'), message);
        set({});
      }
      return { ...workspace, instance, set, refuses };
    }

    test('every kind of change is made in place, and the second plan is empty', async () => {
      for (const [name, subnet] of [
        ['lan', '192.0.2.0/24'],
        ['dmz', '198.51.100.0/24'],
      ]) {
        await run(`network add --network ${subnet} ${name}`);
        await run(`network connect --nic-parameters mode=routed,link=100 ${name}`);
      }
      if (is_member) await run('project modify --networks home,lan,dmz team');
      const vm = await manage('web');
      await converge(vm);
      const [uuid, root_uuid] = [await field('web', 'uuid'), await field('web', 'disk.uuid/0')];
      const steps = [
        [
          { memory_mib: 128, vcpus: 2, description: 'Shop', tags: ['a'], placement_rules },
          {
            'be/maxmem': 128,
            'be/minmem': 128,
            'be/vcpus': 2,
            description: 'Shop',
            tags: ['a', ...rule_tags],
          },
        ],
        [
          { disk: [data, root], nic: [{ name: 'eth0', network: 'lan' }] },
          { 'disk.names': ['root', 'data'], addresses: ['192.0.2.1'] },
        ],
        [
          {
            disk: [data, { name: 'system', previous_name: 'root', size_mib: 32 }],
            nic: [
              { name: 'eth1', network: 'lan', ip: '192.0.2.9' },
              { name: 'eth0', network: 'dmz' },
            ],
          },
          {
            'disk.names': ['system', 'data'],
            'disk.sizes': [32, 8],
            addresses: ['198.51.100.1', '192.0.2.9'],
          },
        ],
        [
          {
            disk: [{ name: 'system', size_mib: 32 }],
            delete_disks: ['data'],
            nic: [{ name: 'eth1', ...(is_member ? { network: 'lan', ip: 'none' } : { mode: 'user' }) }],
            tags: [],
            description: null,
          },
          {
            'disk.uuids': [root_uuid],
            'nic.modes': [is_member ? 'routed' : 'user'],
            addresses: [],
            tags: rule_tags,
            description: '',
          },
        ],
        [
          { running: false, name: 'shop', disk_template: 'file' },
          { admin_state: 'down', disk_template: 'file' },
        ],
        [
          { running: true, min_memory_mib: 64 },
          { admin_state: 'up', 'be/minmem': 64 },
        ],
      ];
      for (const [changes, expected] of steps) {
        vm.set(changes);
        assert.match(await converge(vm), /0 added, 1 changed, 0 destroyed/);
        await assertFields(lab(), 'instance', vm.instance.name, { uuid, ...expected });
      }
    });

    test('the plan refuses lost data, missing capacity and missing rights', async () => {
      const vm = await manage('db.shop', { description: 'password=hidden from this token' });
      const { mtotal } = await rowOf(lab(), 'n1', 'node', 'n1');
      const bounds = (memory, most) =>
        `memory-size=${memory},cpu-count=${most || 1},disk-count=${most},disk-size=${memory},nic-count=${most},spindle-use=${most}`;
      await run(`cluster modify --ipolicy-bounds-specs min:${bounds(1, 0)}/max:${bounds(2 * mtotal, 8)}`);
      const huge = { memory_mib: mtotal + 1 };
      await vm.refuses(huge, /lacks capacity/);
      const big = { name: `big\${count.index}`, memory_mib: Math.round(mtotal * 0.4) };
      declare(vm, { instance: { ...vm.instance, ...big, count: 2 } });
      assert.match(await vm.tofu('plan'), /2 to add/);
      await vm.refuses(
        { ...big, count: 3 },
        is_member ? /lacks capacity: no node/ : /lacks capacity: instance big/,
      );
      await vm.refuses({ os: 'missing' }, is_member ? /only a cluster administrator/ : /Error: .*missing/);
      if (!is_member) {
        vm.env.SKEIN_API_TOKEN = await addToken(lab(), 'shop', 'instance:read,create,modify:*.shop');
        await vm.refuses({ tags: ['a'] }, /lacks instance:tag/);
      }
      await converge(vm);
      await vm.refuses({ disk: [{ ...root, size_mib: 8 }] }, /cannot shrink from 16 MiB to 8 MiB/);
      await vm.refuses({ disk: [data] }, /disk root of db.shop has no disk block/);
      await vm.refuses(huge, /lacks capacity/);
      if (is_member) vm.env.SKEIN_API_TOKEN = await teamToken(lab(), 'viewer');
      await vm.refuses({ running: false }, is_member ? /needs the role operator/ : /lacks instance:power/);
      await assert.rejects(vm.tofu('plan', '-destroy'), /lacks instance:remove/);
      vm.env.SKEIN_API_TOKEN = await addToken(lab(), 'other', 'instance:*:*.other');
      await vm.refuses({}, /db.shop was not found, but it may be hidden/);
    });

    test('a changed image replaces an instance, unless it was just imported or is protected', async () => {
      const vm = await manage('old', {
        os: null,
        image: 'one',
        cloud_init: false,
        disk: [{ ...root, name: 'disk0' }],
        nic: [{ name: 'nic0', network: is_member ? 'home' : null }],
      });
      for (const name of ['one', 'two']) await run(`image add ${name} ${imageFile(vm)}`);
      await run(`${add} -B memory=64M --image one --no-cloud-init old`);
      const uuid = await field('old', 'uuid');
      await vm.refuses({}, /old already exists; import it/);
      await vm.tofu('import', 'skein_instance.it', 'old');
      await assertNoChanges(vm);
      vm.set({ image: 'two', deletion_protection: true });
      assert.match(await converge(vm), /image is only recorded/);
      await vm.refuses({ image: 'one', deletion_protection: false }, /old is protected/);
      await assert.rejects(vm.tofu('plan', '-destroy'), /old is protected/);
      await assert.rejects(
        vm.tofu('apply', '-auto-approve', '-replace=skein_instance.it'),
        /old is protected/,
      );
      vm.set({ deletion_protection: false });
      await converge(vm);
      await vm.refuses({ image: 'typo' }, is_member ? /has no image .?typo/ : /there is no image .?typo/);
      assert.equal(await field('old', 'uuid'), uuid);
      vm.set({ image: 'one' });
      assert.match(await converge(vm), /1 added, 0 changed, 1 destroyed/);
      assert.notEqual(await field('old', 'uuid'), uuid);
    });

    test('the resource tracks its instance by UUID when others rename, remove or re-create it', async () => {
      const vm = await manage('app');
      await converge(vm);
      vm.set({ vcpus: 2 });
      await vm.tofu('plan', '-out=saved');
      await run('instance shutdown app');
      await run('instance rename app renamed');
      await assert.rejects(vm.tofu('apply', 'saved'), /was changed after the plan was made/);
      assert.match(await converge(vm), /"renamed" -> "app"/);
      await run('instance remove --force app');
      assert.match(await vm.tofu('plan'), /1 to add/);
      await run(`${add} -o noop app`);
      await vm.refuses({}, /app already exists; import it/);
      vm.set({ count: 0 });
      assert.match(await converge(vm), /0 destroyed/);
      assert.equal(await field('app', 'name'), 'app');
    });

    test('each device keeps its identity when another one is removed, in the file or by hand', async () => {
      const network = is_member ? 'home' : null;
      const nic = (name) => ({ name, network });
      const disk = (name) => ({ name, size_mib: 16 });
      const devices = async (name) => {
        const [disks, macs] = [await field(name, 'disk.uuids'), await field(name, 'nic.macs')];
        return { disks: disks.split(','), macs: macs.split(',') };
      };
      const vm = await manage('three', { disk: ['a', 'b', 'c'].map(disk), nic: ['x', 'y', 'z'].map(nic) });
      await converge(vm);
      const all = await devices('three');
      vm.set({ disk: ['b', 'c'].map(disk), delete_disks: ['a'], nic: ['z', 'y'].map(nic) });
      await converge(vm);
      const rest = { disks: all.disks.slice(1), macs: all.macs.slice(1) };
      assert.deepEqual(await devices('three'), rest);
      await run('instance modify --net y:modify,name=wan three');
      await converge(vm);
      assert.deepEqual(await devices('three'), rest);

      const options = [0, 1, 2].map(
        (at) => `--disk ${at}:size=16M --net ${at}${network ? `:network=${network}` : ''}`,
      );
      await run(`${add.replace(' -s 16M', '')} -B memory=64M --no-install ${options.join(' ')} unnamed`);
      const before = await devices('unnamed');
      const other = await manage('unnamed', {
        os: null,
        running: false,
        disk: ['disk0', 'disk1', 'disk2'].map(disk),
        nic: ['nic0', 'nic1', 'nic2'].map(nic),
      });
      await other.tofu('import', 'skein_instance.it', 'unnamed');
      await run('instance shutdown unnamed');
      await run('instance modify --force --disk 1:remove --net 0:remove unnamed');
      other.set({
        disk: ['disk0', 'disk2'].map(disk),
        delete_disks: ['disk1'],
        nic: ['nic1', 'nic2'].map(nic),
      });
      await converge(other);
      assert.deepEqual(await devices('unnamed'), {
        disks: before.disks.toSpliced(1, 1),
        macs: before.macs.slice(1),
      });
      await assertFields(lab(), 'instance', 'unnamed', { 'disk.names': ['disk0', 'disk2'] });
      // The later tests need these instances' share of the node's CPUs.
      for (const name of ['three', 'unnamed']) await run(`instance remove --force ${name}`);
    });

    test('the plan and the apply show the warnings of their jobs', async () => {
      await run('cluster modify --enabled-hypervisors fake,kvm');
      const hypervisor_parameters = { vnc_bind_address: '0.0.0.0' };
      const vm = await manage('open', { hypervisor: 'kvm', hypervisor_parameters, running: false });
      if (is_member) return vm.refuses({}, /only a cluster administrator can use .*vnc_bind_address/);
      const warning = /Warning: VNC on 0.0.0.0 has no authentication/;
      assert.match(await vm.tofu('plan', '-out=saved'), warning);
      assert.match(await vm.tofu('apply', 'saved'), warning);
    });

    test('a failed wait leaves no tainted resource for the next apply to destroy', async () => {
      const vm = await manage('slow', { disk: [], disk_template: null });
      vm.write('provider "skein" { job_timeout_s = 0 }');
      const predicates = [['opcode', ['&', ['=', 'OP_ID', 'OP_INSTANCE_CREATE'], ['!', ['?', 'dry_run']]]]];
      const [filter] = /[\w-]{36}/.exec(
        await run(`filter add --action PAUSE --predicates ${JSON.stringify(predicates)}`),
      );
      await assert.rejects(vm.tofu('apply', '-auto-approve'), /may still be running.*import it/);
      await run(`filter remove ${filter}`);
      await waitUntil(async () => /slow +running/.test(await run('instance list -o name,status')), 'the job');
      await vm.refuses({}, /slow already exists; import it/);
    });
  });
