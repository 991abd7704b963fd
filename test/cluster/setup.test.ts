/** `skein setup` on the hosts of a lab that starts without a cluster. The tests build on each other. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { describe, test } from 'node:test';
import { runCommandLine } from '../../cli/command-line.ts';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { hostArgv } from '../../cli/lab/host.ts';
import { poolsDir } from '../../cli/lab/layout.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import { processTerminal } from '../../cli/runtime/terminal.ts';
import { allMembers, cli, cliOk, onClient, statusOf, suiteLab, waitUntil } from './support.ts';

describe('skein setup', { skip: process.getuid?.() !== 0 && 'needs root' }, () => {
  const lab = suiteLab({ hypervisor: 'fake', lease: 'default', init: false });
  const run = (line: string, node = 'n1') => cliOk(lab(), node, line.split(' '));
  const list = async (line: string) => (await run(`${line} --no-headers --separator |`)).trim();
  const at = (name: string) => join(lab().dir, name);
  let join_commands: string[] = [];

  async function refused(line: string, expected: RegExp) {
    const { code, stderr, stdout } = await cli(lab(), 'n1', ['setup', ...line.split(' ')]);
    assert.notEqual(code, 0, line);
    assert.match(stderr, expected);
    return stdout;
  }

  /** Runs the command on a terminal, and types the next answer at each prompt. Then the input ends. */
  async function answering(args: string[], answers: string[]) {
    const stdin = new PassThrough();
    let text = '';
    const print = (more) => {
      text += more;
      if (more.endsWith(': '))
        setImmediate(() => (answers.length > 0 ? stdin.write(`${answers.shift()}\n`) : stdin.end()));
    };
    const own = Object.getOwnPropertyDescriptors({ stdin, stdin_is_tty: true, out: print, err: print });
    const status = await runCommandLine(
      ['--socket', lab().node('n1').socket, 'setup', ...args],
      Object.create(processTerminal(), own),
    );
    assert.deepEqual(answers, [], text);
    return { status, text };
  }

  const everything = () =>
    Promise.all(
      [
        'job list -o id',
        'network list -o name,serial_no',
        'backup target list',
        'backup schedule list -o name,target,when',
        'user list',
      ].map((line) => run(line)),
    );

  test('wrong input and a cancelled dialog create no cluster', async () => {
    await refused('prod', /no terminal.*--yes/s);
    await refused('--yes', /needs a name/);
    await refused(
      '--yes --bridge br9 prod',
      /br9 for guests does not exist, but this host has the bridge br0/,
    );
    await refused(`--yes --file-storage-dir ${at('typo')} prod`, /does not exist.*mkdir -p/s);
    await refused(`--yes --backups ${lab().dir}-outside prod`, /is outside the lab/);
    await refused('--yes --guest-addresses 10.77.0.1-10.77.0.9 prod', /contains 10.77.0.1, which is in use/);
    await refused('--yes --guest-addresses 10.77.0.200-10.77.1.9 prod', /not within the usable addresses/);
    await refused('--yes --alert-mail ops@example.org prod', /--alert-mail needs --smtp/);
    await refused('--yes --admin alice --admin-password-file missing prod', /cannot read missing/);
    assert.match((await answering(['prod'], ['', '', '', ''])).text, /cancelled/);
    assert.equal((await statusOf(lab(), 'n1'))?.in_cluster, false);
  });

  test('the answers create a cluster that needs a login, and a wrong answer is asked again', async () => {
    const answers = [
      '10.77.0.9',
      '',
      '',
      'br9',
      '',
      '10.77.0.50-10.77.0.59',
      '10.77.0.250',
      '',
      'short',
      '',
      at('vault'),
      '',
      '',
    ];
    const { status, text } = await answering(['--guest-dns', '10.77.0.250', 'prod'], answers);
    assert.equal(status, 0, text);
    assert.match(text, /does not have the address 10.77.0.9.*no bridge br9.*at least 8 characters/s);
    join_commands = text.match(/(?<=^skein )join \S+/gm) ?? [];
    assert.equal(new Set(join_commands).size, 2);
    assert.equal(
      await list('network list -o name,free_count,gateway,dns_servers,group_cnt'),
      'default|10|10.77.0.250|10.77.0.250|1',
    );
    const curl = ['curl', '-sk', '--noproxy', '*', '-o', '/dev/null', '-w', '%{http_code}'];
    const get = (...args) =>
      waitUntil(() => onClient(lab(), [...curl, ...args]).catch(() => null), 'the API');
    assert.equal(await get('https://10.77.0.1:5080/2/instances'), '401');
    const login = JSON.stringify({ name: 'admin', password: /only now: (\S+)/.exec(text)![1] });
    assert.equal(await get('--json', login, 'https://10.77.0.1:5080/skein/v1/session'), '200');
  });

  test('a guest gets local disks on a single host, and mirrored ones from the second host on', async () => {
    await run('instance add -o noop -s 16m first');
    await run('instance add -o noop -s 16m -t sharedfile --dry-run shared');
    mkdirSync(join(poolsDir(lab().node('n1').dir), 'extra'));
    const pools = `setup --pool fast=${at('pools/fast')} --pool extra=${at('pools/extra')}/`;
    assert.match(await run(pools), /Added storage pool fast.*Added storage pool extra/s);
    assert.match(await run(pools), /were not changed/);
    await refused(`--pool fast=${at('pools/bulk')}`, /setup cannot change it/);
    const joined = await cli(lab(), 'n2', [...join_commands[0]!.split(' '), '--json']);
    assert.deepEqual([joined.code, JSON.parse(joined.stdout).name], [0, 'n2']);
    assert.deepEqual(
      joined.stderr.match(/run: skein storage pool mark .*/g),
      ['run: skein storage pool mark extra n2'],
      joined.stderr,
    );
    await run('storage pool remove extra');
    assert.match(await run('__complete pool'), /^fast$/m);
    await run('instance add -o noop -s 16m --pool fast --no-wait-for-sync second');
    assert.match(await run(join_commands[1]!, 'n3'), /Next: skein ha protect --all/);
    assert.equal(
      await list('instance list --units m -o name,disk_template,be/maxmem'),
      'first|file|2048\nsecond|mirror|2048',
    );
    assert.equal(await list('backup schedule list -o name,instances'), 'nightly|first,second');
    await allMembers(lab(), 'n1');
  });

  test('a backup and an export record the pool of a disk', async () => {
    await run('backup create second');
    await run('backup restore second -t file --no-nics --as restored');
    await run('backup export -n n3 restored');
    await run('backup import --src-dir restored kept');
    await run('backup import --src-dir restored --pool-map fast=default-dir mapped');
    assert.equal(await list('instance list -o disk.pools kept mapped restored'), 'fast\ndefault-dir\nfast');
    for (const name of ['kept', 'mapped', 'restored']) await run(`instance remove -f ${name}`);
  });

  test('a repeated setup changes nothing, on any host, and keeps what the administrator has changed', async () => {
    await run('cluster modify --require-authentication no -C 3');
    await run('network modify --add-reserved-ips 10.77.0.55 default');
    await run('backup schedule modify nightly --at 04:00');
    const before = await everything();
    const same = `--bridge br0 --file-storage-dir ${at('file')} --guest-addresses 10.77.0.50-10.77.0.59 --backups ${at('vault')}/ --admin admin --hosts 3`;
    assert.doesNotMatch(await run(`setup --yes --primary-ip 10.77.0.1 ${same} prod`), /skein join|only now/);
    await run(`setup ${same}`, 'n2');
    assert.match((await answering([], [''])).text, /for alerts.*were not changed/s);
    await refused('--yes other', /already in cluster prod/);
    await refused('--primary-ip 10.77.0.9', /setup cannot change it/);
    await refused('--guest-addresses 10.77.0.2-10.77.0.9', /contains 10.77.0.2/);
    assert.deepEqual(await everything(), before);
  });

  test('it changes what it is told to, and one failed part does not stop the others', async () => {
    await run(
      `setup -C 5 --guest-addresses 10.77.0.52-10.77.0.71 --backups ${at('other')} --alert-webhook http://127.0.0.1:9/a`,
    );
    const [cluster] = JSON.parse(await run('cluster info --json'));
    assert.deepEqual([cluster.candidate_pool_size, cluster.require_authentication], [5, null]);
    assert.equal(await list('network list -o free_count'), '19');
    assert.match(await list('backup schedule list -o target,when'), /^backups-2\|.*04:00/);
    assert.ok(existsSync(at('vault/_skein-target.txt')));

    writeFileSync(at('a-file'), '');
    const out = await refused(
      `--json --backups ${at('a-file')} --alert-webhook http://127.0.0.2:9/b`,
      /not set up: backups/,
    );
    assert.deepEqual(JSON.parse(out).failed, ['backups']);
    assert.equal(await list('backup schedule list -o target'), 'backups-2');
    assert.deepEqual((await run('alert target list')).match(/127\.0\.0\.\d/g), ['127.0.0.2']);
  });

  test('its targets have format 2, and the backups of the configuration follow the schedule', async () => {
    const targets = () => lab().node('n1').call('backup-target.list', {});
    const saving = async () => (await targets()).flatMap((each) => (each.config_backup ? each.name : []));
    assert.deepEqual(
      (await targets()).map(({ format }) => format),
      [2, 2],
    );
    execFileSync('age-keygen', ['-o', at('key')], { stdio: 'ignore' });
    const key = `--encryption-key-file ${at('key')} --key-saved`;
    await run(`setup --backups ${at('other')} ${key}`);
    await run(`backup target modify backups ${key}`);
    assert.deepEqual(await saving(), ['backups-2']);
    await run(`setup --backups ${at('vault')}`);
    assert.deepEqual(await saving(), ['backups']);
    await run('backup schedule add second --target backups --at 05:00 --all');
    await run(`setup --backups ${at('other')}`);
    assert.deepEqual(await saving(), ['backups', 'backups-2']);
  });

  test('a new bridge also applies to the network, unless instances use that', async () => {
    for (const node of lab().nodes)
      await runTool(hostArgv(node, 'ip link add br1 up type bridge'.split(' ')) as [string, ...string[]]);
    await run('network connect --nic-parameters rate_in=10mbit default');
    await run('setup --bridge br1');
    await run('instance add -o noop -t diskless --no-start --net 0:network=default,ip=pool user');
    assert.match(await list('instance list -o nic.link/0,nic.rate_in/0 user'), /^br1\|10/);
    await refused('--bridge br0', /instances such as user use the network default on br1/);
    await run('instance remove -f user');
    await run('setup --bridge br0');
    assert.match(await list('network list -o group_list'), /br0/);
  });

  test('a guest does not get local disks because the other hosts are unavailable', async () => {
    await run('node modify --drained yes n2');
    await labPowerOff(lab(), 'n3');
    await waitUntil(async () => /^lost/.test(await list('node list -o condition n3')), 'n3 to be lost');
    await assert.rejects(run('instance add -o noop -s 16m --no-start third'), /n2.*drained/s);
  });
});
