/**
 * Tests when `--shutdown` stops a guest, and when it starts the guest again. The cluster is real. The source
 * is a script that answers as virsh does, so that a test can choose how long a shutdown takes.
 */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterEach, before, describe, test } from 'node:test';
import { bios, diskXml, domainXml } from '../../cli/import/libvirt/testing/samples.ts';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { onWorkstation } from '../hosts/workstation/support.ts';
import { installed } from './installation.ts';
import { cli, cliOk, rowOf, rows, suiteLab, waitUntil } from './support.ts';

const virsh = `#!/bin/sh
shift 2; cd "$(dirname "$0")"
case "$*" in
  'list --all --uuid') cat uuid ;;
  'list --uuid') [ -e stopped ] || cat uuid ;;
  dumpxml*) cat web1.xml ;;
  dominfo*) echo >>polls; echo "Name: web1
State: $([ -e stopped ] && echo shut off || echo running)
Persistent: yes
Autostart: $([ -e manual ] && echo disable || echo enable)
Managed save: no" ;;
  *-list*) ;;
  autostart*--disable*) touch manual; echo manual >>changes ;;
  autostart*) rm manual; echo autostart >>changes ;;
  shutdown*) [ -e slow ] || touch stopped; echo shutdown >>changes ;;
  start*) rm stopped && echo start >>changes ;;
  *) exit 1 ;;
esac
`;
const mac = '52:54:00:12:ab:01';
const [stopped, restored] = ['manual shutdown', 'manual shutdown start autostart'];
const skip = process.getuid?.() !== 0 && 'needs root';

describe('an import with --shutdown', { skip }, () => {
  const lab = suiteLab({ hypervisor: 'kvm', disk_mib: 200 });
  const run = (line: string) => cliOk(lab(), 'n1', line.split(' '));
  const names = async (kind: 'instance' | 'image') => (await rows(lab(), 'n1', kind)).map(({ name }) => name);
  const filter = (id: string, action: string) =>
    run(
      `filter add --action ${action} --predicates [["opcode",["&",["=","OP_ID","OP_${id}"],["!",["?","dry_run"]]]]]`,
    );
  const queued = (id: string) =>
    waitUntil(
      async () =>
        new RegExp(`(queued|waiting) +${id}`).test((await cli(lab(), 'n1', ['job', 'list'])).stdout),
      id,
    );
  async function dropFilters(): Promise<void> {
    for (const { uuid } of await rows(lab(), 'n1', 'filter')) await run(`filter delete ${uuid}`);
  }
  before(() => onWorkstation(lab(), 'desk', 'admin'));
  afterEach(async () => {
    if (is_cut) return;
    await dropFilters();
    for (const name of await names('instance')) await run(`instance remove -f --shutdown-timeout 0 ${name}`);
  });
  let is_cut = false;

  /** Defines a running guest with a full disk. */
  function guest(size_mib: number) {
    const dir = fs.mkdtempSync(join(lab().dir, 'source-'));
    const at = (name: string): string => join(dir, name);
    const nic = `<interface type='bridge'><source bridge='br0'/><mac address='${mac}'/><model type='virtio'/></interface>`;
    const uuid = randomUUID();
    fs.writeFileSync(at('virsh'), virsh, { mode: 0o755 });
    fs.writeFileSync(at('uuid'), `${uuid}\n`);
    fs.writeFileSync(at('changes'), '');
    fs.writeFileSync(at('disk.raw'), randomBytes(size_mib << 20));
    fs.writeFileSync(at('web1.xml'), domainXml(diskXml(at('disk.raw')) + nic, `<uuid>${uuid}</uuid>${bios}`));
    const changes = (): string => fs.readFileSync(at('changes'), 'utf8').trim().replaceAll('\n', ' ');
    /** From a workstation, the disks go through the image catalog. */
    function start(line: string, is_remote = false) {
      const remote = { SKEIN_CONFIG_DIR: join(lab().dir, 'workstation'), SKEIN_REMOTE: 'desk' };
      const socket = is_remote ? [] : ['--socket', lab().node('n1').socket];
      const args = `import libvirt local web1 --shutdown --temp-dir ${dir} ${line}`.split(' ');
      const child = spawn(installed('skein'), [...socket, ...args], {
        env: { PATH: `${dir}:${process.env['PATH']}`, ...(is_remote && remote) },
        stdio: ['ignore', 'ignore', 'pipe'],
        timeout: 120_000,
        killSignal: 'SIGKILL',
      });
      let said = '';
      child.stderr.on('data', (text: Buffer) => {
        said += text;
      });
      return { child, said: () => said, ended: once(child, 'close').then(() => said) };
    }
    async function refused(line: string, why: RegExp, is_remote = false): Promise<void> {
      assert.match(await start(line, is_remote).ended, why);
      assert.equal(changes(), '');
    }
    return { at, changes, start, refused };
  }

  test('the import is refused before the shutdown if any storage that it needs lacks space', async () => {
    const { refused } = guest(120);
    await refused('-t file -n n1 --test-boot', /not enough space in .* on node n1.* 240 MiB for disks/);
    const { disk_dir } = lab().node('n2');
    await refused(`-t mirror -n n1:n2 --temp-dir ${disk_dir}`, /the copy may need/);
    await guest(90).refused(
      `-t mirror -n n1:n2 --test-boot --temp-dir ${disk_dir}`,
      /on node n2.*temporary copy and 180 MiB for disks/,
    );
    await run('cluster modify --require-authentication yes');
    await run('project add shop --quota disk=200');
    await refused(
      '-t file -n n2 --project shop --no-nics',
      /quota of project shop.*temporary images and 120 MiB for disks/,
      true,
    );
  });

  test('the import is refused before the shutdown if the catalog would reject its disks', async () => {
    await run('filter add --action REJECT --predicates [["opcode",["=","OP_ID","OP_IMAGE_ADD"]]]');
    await guest(4).refused('-t file -n n2', /cannot import web1/, true);
  });

  test('a failed job starts the guest again', async () => {
    await filter('INSTANCE_CREATE', 'REJECT');
    const { start, changes } = guest(4);
    assert.match(await start('-t file -n n1').ended, /web1 is back on its source.*cannot import web1/s);
    assert.equal(changes(), restored);
  });

  test('Ctrl-C during the shutdown waits for it, and starts the guest again', async () => {
    const { at, start, changes } = guest(4);
    fs.writeFileSync(at('slow'), '');
    const { child, said, ended } = start('-t file -n n1');
    await waitUntil(() => changes() === stopped, 'the request to shut down');
    child.kill('SIGINT');
    await waitUntil(() => said().includes('Waiting up to'), 'the notice');
    const polls = fs.statSync(at('polls')).size;
    await waitUntil(() => fs.statSync(at('polls')).size > polls + 2, 'further questions about the state');
    fs.writeFileSync(at('stopped'), '');
    assert.match(await ended, /was interrupted/);
    assert.equal(changes(), restored);
  });

  test('a signal after the creation removes the instance, and starts the guest again', async () => {
    await filter('INSTANCE_AWAIT_SYNC', 'PAUSE');
    const { start, changes } = guest(4);
    const { child, ended } = start('-t mirror -n n1:n2');
    await queued('INSTANCE_AWAIT_SYNC');
    child.kill('SIGTERM');
    assert.match(await ended, /back on its source.*was interrupted/s);
    assert.deepEqual([changes(), await names('instance')], [restored, []]);
  });

  for (const [what, lines, why] of [
    ['has run', ['start web1', 'stop --timeout 0 web1'], /it may have been used/],
    [
      'was replaced',
      ['remove -f web1', 'add -t diskless --no-install --no-start --no-nics web1'],
      /is not known to have created it/,
    ],
  ] as const)
    test(`if the instance ${what}, it stays and the command to start the guest is printed`, async () => {
      await filter('INSTANCE_AWAIT_SYNC', 'PAUSE');
      const { start, changes } = guest(4);
      const { child, ended } = start('-t mirror -n n1:n2');
      await queued('INSTANCE_AWAIT_SYNC');
      for (const line of lines) await run(`instance ${line}`);
      child.kill('SIGINT');
      assert.match(await ended, why);
      assert.match(await ended, /To put the source back.*\n.* start /);
      assert.deepEqual([changes(), await names('instance')], [stopped, ['web1']]);
    });

  test('an instance that takes the name meanwhile stays, and the guest starts again', async () => {
    await filter('IMAGE_ADD', 'PAUSE');
    const { start, changes } = guest(4);
    const { ended } = start('-t file -n n2', true);
    await queued('IMAGE_ADD');
    await run('instance add -t diskless --no-install --no-start --no-nics web1');
    await dropFilters();
    assert.match(await ended, /already exists/);
    assert.deepEqual([changes(), await names('instance'), await names('image')], [restored, ['web1'], []]);
  });

  test('a guest with local disks is reported as not protected', async () => {
    assert.match(await guest(4).start('-t file -n n1 --start').ended, /web1 is not protected\. Its disks/);
  });

  test('a mirrored guest arrives in both replicas', async () => {
    const { at, start } = guest(40);
    assert.match(await start('-t mirror -n n2:n3').ended, /Both replicas of web1 are in sync/);
    const [replica] = fs.globSync(join(lab().node('n3').disk_dir!, '**', 'web1', '*-*-*-*'));
    assert(fs.readFileSync(replica!).equals(fs.readFileSync(at('disk.raw'))));
  });

  test('a mirrored guest survives the loss of its node as soon as the import has ended', async () => {
    assert.match(await guest(40).start('-t mirror -n n2:n3 --start').ended, /web1 is protected/);
    is_cut = true;
    await labPowerOff(lab(), 'n2');
    await waitUntil(async () => {
      const row = await rowOf(lab(), 'n1', 'instance', 'web1').catch(() => null);
      return row?.pnode === 'n3' && row.status === 'running';
    }, 'the failover');
  });

  test('the guest stays off if the cluster cannot confirm the end of the job', async () => {
    for (const name of await names('instance'))
      await run(`instance remove -f --ignore-failures --shutdown-timeout 0 ${name}`);
    await filter('INSTANCE_CREATE', 'PAUSE');
    const { start, changes } = guest(4);
    const { child, ended } = start('-t file -n n1');
    await queued('INSTANCE_CREATE');
    is_cut = true;
    await labPowerOff(lab(), 'n3');
    await labPowerOff(lab(), 'n1');
    child.kill('SIGINT');
    assert.match(await ended, /may still create instance web1.*To put the source back/s);
    assert.equal(changes(), stopped);
  });
});
