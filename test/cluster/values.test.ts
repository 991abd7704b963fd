/**
 * Tests names, addresses, sizes and options in the forms that Ganeti's users type, and that incomplete lists
 * say so.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { installed } from './installation.ts';
import { cli, cliOk, suiteLab, waitUntil } from './support.ts';

describe('values as Ganeti reads them', { timeout: 300_000 }, () => {
  const lab = suiteLab({ lease: 'default' });
  const ok = (line: string, ...more: string[]) => cliOk(lab(), 'n1', [...line.split(' '), ...more]);
  const refusal = async (line: string) => {
    const { code, stderr } = await cli(lab(), 'n1', line.split(' '));
    assert.notEqual(code, 0, line);
    return stderr;
  };
  const add = 'instance add -o skein-busybox+default --no-install --no-start -t diskless -B memory=32m';
  const names = async (...words: string[]) =>
    (await ok('instance list --no-headers -o name', ...words)).trim();

  test('names are stored in lower case and found in any case', async () => {
    await ok(`${add} -n N2 Web1.Example.COM.`);
    assert.equal(await names('WEB1'), 'web1.example.com');
    assert.equal(await names('name == "Web1.Example.COM"'), 'web1.example.com');
    assert.match(await refusal(`${add} WEB1.example.com`), /web1\.example\.com already/);
    await ok('instance startup WEB1.example.com');
    await ok('instance shutdown WEB1');
    await ok('instance rename Web1 Web2.Example.com');
    assert.equal(await names('pnode == "N2"'), 'web2.example.com');
  });

  test('an underscore in a name needs feature level 3', async () => {
    await ok(`${add} db_old`);
    assert.match(await refusal('cluster upgrade --to 2'), /does not support underscores in instance names/);
    await ok('instance rename db_old db');
    await ok('cluster upgrade --to 2');
    assert.match(await refusal('instance rename db db_old'), /needs feature level 3/);
    assert.match(await refusal(`${add} db_new`), /needs feature level 3/);
    await ok('cluster upgrade');
  });

  test('addresses match in any spelling', async () => {
    await ok(`${add} --net 0:ip=2001:db8::a,mac=AA:00:00:AB:CD:EF mail`);
    assert.equal(await names('"2001:DB8:0::A" in addresses'), 'mail');
    assert.equal(await names('"AA:00:00:AB:CD:EF" in nic.macs'), 'mail');
    assert.equal(await names('mac == "AA:00:00:AB:CD:EF"'), 'mail');
  });

  test('bytes are not MiB, and startup checks its parameters like add', async () => {
    assert.match(await refusal('instance modify -B maxmem=2048B mail'), /invalid size "2048B"/);
    assert.match(await refusal('instance startup -H nonsense=1 mail'), /unknown fake hypervisor parameter/);
  });

  test('gnt-* takes prefixes of long options, and leaves values alone', () => {
    const env = { ...process.env, SKEIN_SOCKET: join(lab().node('n1').run_dir, 'api.sock') };
    const gnt = (line: string) =>
      spawnSync(installed('skein'), line.split(' '), { env, encoding: 'utf8', timeout: 60_000 });
    assert.equal(gnt('gnt-node list --no-header --sep=: --out name,offline n2').stdout, 'n2:N\n');
    assert.equal(gnt('gnt-node list --no-h --sep --out -o name,offline n2').stdout, 'n2--outN\n');
    assert.match(gnt('gnt-instance add --no- x').stderr, /ambiguous option: --no-/);
  });

  test('node list shows flags, and backup list names a node that did not answer', async () => {
    await ok('node modify -f --drained yes n2');
    assert.match(
      await ok('node list -o +group'),
      /Condition +Flags +Version +Group\n.*\nn2 .* (leader,)?drained +\d\S+ +default/,
    );
    assert.match(await ok('node list'), / leader/);
    await labPowerOff(lab(), 'n3');
    await waitUntil(
      async () => /incomplete: no answer from n3$/m.test((await cli(lab(), 'n1', ['backup', 'list'])).stderr),
      'backup list to name n3',
      120_000,
      1_000,
    );
  });
});
