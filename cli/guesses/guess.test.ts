/** What people from Incus, Proxmox, virsh, Docker and Multipass type first. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { allPrograms } from '../command-line.ts';
import { commandOf, unknownWord } from '../runtime/command-words.ts';
import { processTerminal } from '../runtime/terminal.ts';
import { type FakeAgent, runCli, startFakeAgent } from '../testing/fake-agent.ts';
import { resetFakeCluster } from '../testing/fake-rows.ts';
import { markedHint } from './hint.ts';
import { subjects } from './subjects.ts';
import { argument_hints, replacements } from './table.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());

async function run(line: string) {
  resetFakeCluster(agent);
  const result = await runCli(agent.socket, line.split(' '));
  const sent = JSON.stringify(agent.requests, (key, value) =>
    /^(request_id|reason)$/.test(key) ? 0 : value,
  );
  return { ...result, sent };
}

const pairs = (table: string): [string, string][] =>
  table
    .trim()
    .split('\n')
    .map((row) => row.trim().split(/ +=> /) as [string, string]);

const working = `
  start web1                          => instance startup web1
  stop --timeout 0 web1               => instance shutdown --timeout 0 web1
  shutdown web1                       => instance shutdown web1
  reboot web1                         => instance reboot web1
  restart web1                        => instance reboot web1
  console --log web1                  => instance console --log web1
  terminal --log web1                 => instance console --log web1
  info web1                           => instance info web1
  inspect web1                        => instance info web1
  dominfo web1                        => instance info web1
  vm status web1                      => instance info web1
  rm web1                             => instance remove web1
  delete -f web1                      => instance remove -f web1
  clone web1 web9                     => instance clone web1 web9
  set web1 --memory 2G --cpus 2       => instance modify -B memory=2g,vcpus=2 web1
  create a -o noop --disk 20G --cpus 2 => instance add -o noop -s 20g -B vcpus=2 a
  migrate web1 n2                     => instance migrate -n n2 web1
  instance migrate web1 n2 -f         => instance migrate -f -n n2 web1
  instance failover -f web1 n2        => instance failover -f -n n2 web1
  instance move -f web1 n2            => instance move -f -n n2 web1
  network create lan 10.0.0.0/24      => network add --network 10.0.0.0/24 lan
  net new lan 2001:db8::/64           => network add --network6 2001:db8::/64 lan
  ls                                  => list
  ps                                  => list
  --json vm ls web1                   => --json instance list web1
  vms                                 => instance list
  instances -o name                   => instance list -o name
  guests start web1                   => instance startup web1
  nodes                               => node list
  nodes --json list                   => node list --json
  hosts                               => node list
  host list                           => node list
  cluster list                        => node list
  cluster status                      => status
  images                              => image list
  networks ls                         => network list
  net-list                            => network list
  tasks                               => job list
  operation list                      => job list
  snapshot-list web1                  => snapshot list web1
  backup targets                      => backup target list
  backup schedule ls                  => backup schedule list
  pool-list                           => storage pools
  volume ls                           => disk list
  version                             => --version
  help                                => --help
  help help                           => --help
  help node                           => node --help
  help backup target add              => backup target add --help
  help start                          => instance startup --help
  start --help                        => instance startup --help
  help rm -f web1 --reason            => instance remove --help
  help cluster command true           => cluster command --help`;

const refused = `
  destroy web1                        => stop --timeout 0 NAME to power it off, or skein instance remove
  vm destroy -f web1                  => stop --timeout 0
  kill web1                           => stop --timeout 0
  undefine web1                       => also deletes its disks
  reset web1                          => reboot --type soft
  suspend web1                        => cannot suspend
  instance exec web1 -- ls            => skein instance console NAME, or ssh
  shell web1                          => skein instance console
  file push a web1/a                  => scp
  run debian                          => skein launch
  init debian web1                    => skein instance add
  copy web1 web2                      => skein instance clone
  move web1 web2                      => skein instance rename
  config set web1 limits.cpu=2        => --cpus 2
  resize web1 scsi0 +5G               => grow-disk
  rebuild debian web1                 => erases its disks
  status web1                         => skein instance info
  instance logs web1                  => console --log
  snapshot restore web1 old           => skein snapshot rollback
  vzdump web1                         => skein backup create
  snapshot web1                       => skein snapshot create
  backup rm web1                      => skein backup delete
  pull debian                         => skein image add
  cluster create prod                 => skein setup
  cluster add n4                      => skein node add
  cluster halt                        => skein cluster shutdown
  node restart n1                     => skein maintenance run
  ps -a                               => without it
  list --format json                  => --json
  migrate web1 --target n2            => -n NODE
  migrate web1 n2 --online            => live by default
  create web9 --cores 2               => --cpus 2
  network create --subnet 10.0.0.0/8 a => --network 10.
  migrate -f -n n1 web1 n2            => too many arguments
  migrate -f web1 db1 n2              => too many arguments
  instance move web1                  => required option
  rm -f web1 db1                      => too many arguments
  instance removes -f web1            => unknown command
  constructor                         => unknown command
  gnt-instance rm -f web1             => unknown command
  gnt-instance migrate -f web1 n2     => too many arguments`;

test('an accepted guess at a command behaves exactly like the real command', async () => {
  for (const [guess, meant] of pairs(working)) {
    const expected = await run(meant);
    assert.ok(expected.status === 0 || expected.sent !== '[]', `${meant}: ${expected.err}`);
    assert.deepEqual(await run(guess), expected, guess);
  }
});

test('an unclear or dangerous guess at a command sends nothing, and names the real command', async () => {
  for (const [guess, hint] of pairs(refused)) {
    const { status, err, sent } = await run(guess);
    assert.deepEqual([status, sent], [2, '[]'], guess);
    assert.ok(err.includes(hint), `${guess}: ${err}`);
  }
});

test('the table names only commands and options that exist', async () => {
  const program = (await allPrograms(processTerminal()))[0]!.version('0');
  const hinted = argument_hints.flatMap(([, hint]) => hint.split('skein ').slice(1));
  const wrong = [...hinted, ...replacements.map(([, meant]) => meant)].filter((line) => {
    const argv = line.split(/,? /);
    const command = commandOf(program, argv);
    const known = ['--help', ...command.options.flatMap(({ short, long }) => [short, long])];
    return unknownWord(command, argv) || argv.some((arg) => arg.startsWith('-') && !known.includes(arg));
  });
  assert.deepEqual(wrong, []);
});

/** Real commands of the other tools, and the command that each hint must name first. */
const foreign = `
  instance move-disk, move_disk, storage volume move, blockcopy     => disk move
  delsnapshot, snapshot-delete, storage volume snapshot delete      => snapshot delete
  cluster delnode, cluster remove n1, pvecm delnode, remove-node    => node remove
  cluster addnode, cluster join, add node                           => node add
  ha config, ha list, ha-manager status                             => list -o name,protection
  storage create, storage add, pool-define-as, pool-build           => storage pool add
  storage delete, storage remove, pool-undefine                     => storage pool remove
  pvesm status, pool-info, pvesm list                               => storage pool list
  storage volume list, vol-list, domblklist                         => disk list
  storage free, vol-delete, storage volume delete                   => disk remove
  network list-leases, net-dhcp-leases, domifaddr                   => list -o name,known_address
  dumpxml, config 100, config show, pending, domstate, domiflist    => instance info
  vcpucount, config device list, instance config                    => instance info
  attach-disk, storage alloc, vol-create-as, storage volume attach  => instance modify --disk add
  config device add, attach-device                                  => instance modify --disk add
  detach-disk, disk unlink, unlink, config device remove            => instance modify --disk 1:detach
  attach-interface, network attach                                  => instance modify --net add
  detach-interface, network detach                                  => instance modify --net 1:remove
  blockresize, vol-resize, disk resize, instance resize             => instance grow-disk
  setmem, setmaxmem, memtune, config edit                           => instance modify --memory
  setvcpus                                                          => instance modify --cpus
  vcpupin, emulatorpin                                              => instance modify -H cpu_mask
  migrate-setspeed, migrate-setmaxdowntime                          => instance modify -H migration_
  blkdeviotune                                                      => instance modify --disk 0:total-iops
  change-media                                                      => instance modify --iso
  cloudinit update, instance cloud-init                             => instance modify --user-data
  domrename                                                         => instance rename
  importdisk, disk import, vol-upload, image import, iso upload     => image add
  importovf, import web1.tar                                        => instance import
  export web1                                                       => instance export
  template, publish, instance copy                                  => instance clone
  domstats, cpu-stats, domblkstat, nodememstats                     => top
  domjobabort, operation delete                                     => job cancel
  unlock, domjobinfo                                                => job list
  snapshot-revert, qmrestore, instance rollback                     => snapshot rollback
  backup-begin, vzdump, checkpoint-create                           => backup create
  storage prune-backups                                             => backup prune
  ha-manager add                                                    => ha protect
  ha relocate, ha migrate                                           => instance migrate
  ha remove                                                         => repair suspend instance
  cluster evacuate, ha crm-command node-maintenance enable          => node drain
  cluster restore, ha crm-command node-maintenance disable          => node undrain
  node migrateall, migrateall                                       => node migrate
  node stopall                                                      => instance stop --primary
  pvecm nodes                                                       => node list
  nodeinfo, capabilities, nodedev-list                              => node info
  admin init, cluster enable, pvecm create                          => setup
  cluster expected, cluster qdevice setup                           => raft status
  cluster updatecerts, cluster update-certificate                   => cluster renew-crypto
  cluster group create                                              => group add
  config trust add                                                  => token add
  network acl create, nwfilter-define                               => firewall add
  net-define, net-create                                            => network add
  net-destroy                                                       => network disconnect
  net-dumpxml, network forward list                                 => network info
  net-edit, network unset, network forward delete                   => network modify --help
  project edit                                                      => project modify --help
  backup target edit                                                => backup target modify --help
  guest exec, qemu-agent-command, ttyconsole                        => instance console`;

/** These look like a deletion of something that Skein has, but mean something else. */
const no_deletions = `net-port-delete, network zone delete, network peer delete, image alias delete, pool-destroy,
  storage bucket delete, nwfilter-binding-delete, secret-undefine, managedsave-remove, checkpoint-delete,
  config template delete, profile delete, file delete, ha groupremove, cluster role remove, vol-wipe,
  backup config delete, iface-undefine, nodedev-destroy, cluster qdevice remove, network acl rule remove`;

test('a command of Proxmox, Incus or virsh gets a hint with the matching Skein command', async () => {
  for (const [guesses, meant] of pairs(foreign))
    for (const guess of guesses.split(', ')) {
      const { status, err, sent } = await run(guess);
      assert.deepEqual([status, sent], [2, '[]'], guess);
      assert.ok(err.includes(`\nTry: skein ${meant}`), `${guess}: ${err}`);
    }
});

test('a hint never suggests a deletion or a recovery that the user did not ask for', async () => {
  for (const guess of no_deletions.split(/,\s+/)) {
    const { status, err } = await run(guess);
    assert.equal(status, 2, guess);
    assert.doesNotMatch(err, /(skein [a-z ]+|mean) (remove|delete|destroy|recover)\b/, guess);
  }
});

test('a typing error still gets the nearest command', async () => {
  for (const line of ['instnace', 'netwrok', 'instance grow-dsik', 'instance lsit', 'import proxmx'])
    assert.match((await run(line)).err, /Did you mean/, line);
});

test('every command in a hint exists and parses', async () => {
  const program = (await allPrograms(processTerminal()))[0]!;
  const find = async (argv: readonly string[]) => commandOf(program, argv);
  const texts = subjects.flatMap(({ hints = {}, otherwise = [] }) =>
    [Object.values(hints), otherwise].flat(),
  );
  for (const { nouns, group, otherwise } of subjects) {
    assert.ok(group ?? otherwise, `${nouns} has a hint for every verb`);
    for (const verb of group ? ['list', 'info', 'add', 'remove', 'modify', 'rename', 'prune'] : [])
      texts.push((await markedHint(program, [`${nouns.join('-')}-${verb}`], find))!);
  }
  for (const line of new Set(texts.flatMap((text) => text.match(/(?<=^|[ ])`[^`]+`/g) ?? []))) {
    const argv = line.slice(1, -1).split(' ');
    const command = commandOf(program, argv);
    assert.equal(unknownWord(command, argv), undefined, line);
    if (['--help', '--version'].includes(argv.at(-1)!)) continue;
    assert.equal(command.commands.length, 0, line);
    command.action(() => undefined);
    await assert.doesNotReject(program.parseAsync(argv, { from: 'user' }), line);
  }
});

test('storage list also shows the pools, but only on a terminal', async () => {
  const pool = { type: 'file', node: 'n1', location: '/srv/disks', total_mib: 9, free_mib: 1, problem: null };
  agent.handle('storage.pools', () => ({ pools: [pool] }));
  for (const tty of [true, false])
    assert.equal((await runCli(agent.socket, ['storage', 'list'], { tty })).out.includes('/srv/disks'), tty);
});
