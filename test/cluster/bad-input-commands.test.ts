/**
 * Runs every command with wrong names, types, sizes and states. The error must name the value and what was
 * expected, the exit status must be the documented one, and nothing may change on any node. A request that is
 * invalid by itself leaves the state hash unchanged. A request that only conflicts with the state leaves a
 * failed job and has no other effect.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { logFile } from '../../cli/lab/host.ts';
import { cleanUpOf, mustSucceed, observe, withHookedLab } from './jobs-support.ts';
import { type CliResult, cli, type Lab, rows, sameState, statusOf, waitUntil } from './support.ts';

const long = 'x'.repeat(300);

interface Case {
  readonly args: readonly string[];
  readonly exit: number;
  /** The expected message on standard error. */
  readonly says: RegExp;
  /** Set if a job refuses the command. The failed job in the queue is then the only change. */
  readonly job?: true;
}

const refused = (exit: number, says: RegExp, ...args: readonly string[]): Case => ({ args, exit, says });
const failed = (says: RegExp, ...args: readonly string[]): Case => ({ args, exit: 1, says, job: true });

const add = (name: string, ...more: readonly string[]): readonly string[] => [
  'instance',
  'add',
  '-t',
  'sharedfile',
  '--disk',
  '0:size=4m',
  '-o',
  'noop',
  '--no-install',
  '-n',
  'n2',
  ...more,
  '--',
  name,
];
const disk = (spec: string): readonly string[] => [
  'instance',
  'add',
  'new',
  '-t',
  'sharedfile',
  '--disk',
  spec,
  '-o',
  'noop',
  '--no-install',
  '-n',
  'n2',
];

const groups: Readonly<Record<string, readonly Case[]>> = {
  'names of instances': [
    ...['a b', 'a/b', '../x', '..', '.', 'é', 'É', 'a;rm', 'a\nb', '*', '-x', 'a..', '$(id)', '"'].map(
      (name) => refused(2, /is not a valid host name: expected labels/, ...add(name)),
    ),
    refused(2, /"x{20,}.*expected a non-empty string of at most 255/, ...add(long)),
    refused(2, /"x{254}|"x{20,}.*(is not a valid host name|253)/, ...add('x'.repeat(254))),
    refused(2, /invalid instance name "": expected a non-empty string/, ...add('')),
    refused(2, /missing required argument 'new-name'/, 'instance', 'add'),
    failed(/instance web already exists/, ...add('web')),
  ],
  'sizes of disks and memory': [
    refused(2, /disk 0: invalid size 0: expected a size/, ...disk('0:size=0')),
    refused(2, /invalid size "-5"/, ...disk('0:size=-5')),
    refused(2, /invalid size "abc"/, ...disk('0:size=abc')),
    refused(2, /invalid size ""|has no size/, ...disk('0:size=')),
    refused(2, /invalid size "99999999999t"/, ...disk('0:size=99999999999t')),
    refused(2, /size 2097152000 is too large: the maximum is 1073741824 MiB/, ...disk('0:size=2000t')),
    refused(2, /"x:size=4m" does not begin with an index/, ...disk('x:size=4m')),
    refused(2, /index 3 is given but 0 is not/, ...disk('3:size=4m')),
    refused(2, /unknown field "colour"|colour/, ...disk('0:size=4m,colour=red')),
    refused(2, /memory is 0: expected a size such as/, ...add('new', '-B', 'memory=0')),
    refused(2, /memory: invalid size "-1"/, ...add('new', '-B', 'memory=-1')),
    refused(2, /memory: invalid size "lots"/, ...add('new', '-B', 'memory=lots')),
    refused(2, /vcpus is 0: expected an integer from 1/, ...add('new', '-B', 'vcpus=0')),
    refused(2, /vcpus is 1000000: expected an integer/, ...add('new', '-B', 'vcpus=1000000')),
    refused(2, /unknown backend parameter "colour"/, ...add('new', '-B', 'colour=red')),
    refused(2, /memory has no value/, ...add('new', '-B', 'memory')),
  ],
  'other parameters of a new instance': [
    refused(2, /no disk was given/, 'instance', 'add', 'new', '-t', 'sharedfile', '-o', 'noop'),
    refused(2, /drbd is called mirror in Skein/, ...add('new', '-t', 'drbd')),
    refused(2, /diskless has no disks/, 'instance', 'add', 'new', '-t', 'diskless', '--disk', '0:size=4m'),
    refused(2, /no operating system was given/, 'instance', 'add', 'new', '-t', 'sharedfile', '-s', '4m'),
    failed(
      /OS "nosuch" is not installed on this node; available: .*noop/,
      'instance',
      'add',
      'new',
      '-t',
      'sharedfile',
      '-s',
      '4m',
      '-o',
      'nosuch',
    ),
    failed(
      /has no variant "nosuch"; available: default/,
      'instance',
      'add',
      'new',
      '-t',
      'sharedfile',
      '-s',
      '4m',
      '-o',
      'skein-busybox+nosuch',
    ),
    failed(/there is no node "nosuch"/, ...add('new', '-n', 'nosuch')),
    failed(
      /there is no node group "nosuch"/,
      'instance',
      'add',
      'new',
      '-t',
      'sharedfile',
      '-s',
      '4m',
      '-o',
      'noop',
      '-g',
      'nosuch',
    ),
    refused(2, /invalid hypervisor "nosuch": expected one of kvm, fake/, ...add('new', '-H', 'nosuch:x=1')),
    failed(/unknown fake hypervisor parameter "x"/, ...add('new', '-H', 'fake:x=1')),
    failed(/bridge "nosuch" does not exist/, ...add('new', '--net', '0:link=nosuch')),
    refused(2, /nic 0: "zz" is not a valid MAC address/, ...add('new', '--net', '0:mac=zz')),
    refused(2, /nic 0: "02:00:00:00:00" is not a valid MAC/, ...add('new', '--net', '0:mac=02:00:00:00:00')),
    refused(2, /nic 0: "1.2.3.999" is not a valid IP address/, ...add('new', '--net', '0:ip=1.2.3.999')),
    refused(2, /mode is "teleport": expected one of/, ...add('new', '--net', '0:mode=teleport')),
    refused(2, /"a b" is not a valid tag/, ...add('new', '--tags', 'a b')),
    refused(2, /"x{20,}.*is not a valid tag: expected 1 to 128/, ...add('new', '--tags', `a,${long}`)),
    refused(2, /--priority: invalid value "urgent"/, ...add('new', '--priority', 'urgent')),
    refused(2, /unknown option '--nosuch'/, ...add('new', '--nosuch')),
  ],
  'instances that are there': [
    refused(2, /no instance was given/, 'instance', 'startup'),
    ...['startup', 'shutdown', 'reboot'].map((verb) =>
      failed(/there is no instance "nosuch"/, 'instance', verb, 'nosuch'),
    ),
    failed(/there is no instance "nosuch"/, 'instance', 'failover', '-f', 'nosuch'),
    failed(/there is no instance "nosuch"/, 'instance', 'remove', '-f', 'nosuch'),
    failed(/there is no instance "nosuch"/, 'instance', 'modify', 'nosuch', '-B', 'memory=128m'),
    refused(2, /--timeout: invalid duration "soon"/, 'instance', 'shutdown', 'web', '--timeout', 'soon'),
    refused(2, /invalid reboot type "warm"/, 'instance', 'reboot', '-t', 'warm', 'web'),
    failed(/cannot access disks of template file/, 'instance', 'failover', '-f', 'local'),
    failed(/there is no node "nosuch"/, 'instance', 'failover', '-f', '-n', 'nosuch', 'web'),
    failed(/instance web is already on node n2/, 'instance', 'failover', '-f', '-n', 'n2', 'web'),
    refused(
      13,
      /will stop and restart instance web from n2 .*no terminal to ask for confirmation/,
      'instance',
      'failover',
      'web',
    ),
    refused(13, /will remove instance web.*disks will be deleted/, 'instance', 'remove', 'web'),
    refused(2, /nothing to change on web/, 'instance', 'modify', 'web'),
    refused(2, /memory is 0: expected a size/, 'instance', 'modify', 'web', '-B', 'memory=0'),
    failed(/instance web is up, not offline/, 'instance', 'modify', 'web', '--online'),
    failed(/instance web is running; stop it/, 'instance', 'modify', 'web', '--offline'),
    ...['info', 'list', 'console', 'why'].map((verb) =>
      refused(1, /instance "nosuch" does not exist/, 'instance', verb, 'nosuch'),
    ),
    refused(14, /unknown instance field: "nosuch"/, 'instance', 'list', '-o', 'nosuch'),
  ],
  nodes: [
    ...['info', 'list'].map((verb) => refused(1, /node "nosuch" does not exist/, 'node', verb, 'nosuch')),
    failed(/there is no node "nosuch"/, 'node', 'modify', 'nosuch', '-D', 'yes'),
    refused(2, /no changes were given for node n2/, 'node', 'modify', 'n2'),
    refused(2, /"maybe" is neither yes nor no/, 'node', 'modify', 'n2', '-D', 'maybe'),
    refused(
      2,
      /offline and drained cannot be set together/,
      'node',
      'modify',
      'n2',
      '-D',
      'yes',
      '-O',
      'yes',
    ),
    refused(
      2,
      /secondary_ip: "300.1.1.1" is not a valid IP address/,
      'node',
      'modify',
      'n2',
      '-s',
      '300.1.1.1',
    ),
    refused(
      2,
      /unknown node parameter "x": expected one of/,
      'node',
      'modify',
      'n2',
      '--node-parameters',
      'x=1',
    ),
    failed(/node n2 still has instances \(.*web/, 'node', 'modify', 'n2', '--vm-capable', 'no'),
    failed(/node n2 has instances that should be running/, 'node', 'modify', 'n2', '-O', 'yes'),
    failed(/there is no node "nosuch"/, 'node', 'remove', '-f', 'nosuch'),
    failed(/node n2 still has 2 instances \(.*move or remove them first/, 'node', 'remove', '-f', 'n2'),
    refused(1, /cannot remove node n3: it is the primary node of idle/, 'node', 'remove', 'n3'),
    refused(13, /will remove node n1 .*no terminal/, 'node', 'remove', 'n1'),
    refused(2, /--expires: invalid duration "never"/, 'node', 'add', '--expires', 'never'),
    refused(1, /node group "nosuch" does not exist/, 'node', 'add', '--node-group', 'nosuch'),
    refused(1, /there is no join token nosuch/, 'node', 'revoke-token', 'nosuch'),
  ],
  'the cluster': [
    refused(2, /nothing to change: no parameter was given/, 'cluster', 'modify'),
    refused(2, /-C: invalid number "0"/, 'cluster', 'modify', '-C', '0'),
    refused(2, /-C: invalid number "many"/, 'cluster', 'modify', '-C', 'many'),
    refused(2, /invalid number "1e9"/, 'cluster', 'modify', '--max-running-jobs', '1e9'),
    refused(
      2,
      /invalid max running jobs 1000000: expected an integer from 1 to 1000/,
      'cluster',
      'modify',
      '--max-running-jobs',
      '1000000',
    ),
    refused(2, /\["xen"\]: expected .*one of kvm, fake/, 'cluster', 'modify', '--enabled-hypervisors', 'xen'),
    refused(
      2,
      /\["nosuch"\]: expected .*one of diskless/,
      'cluster',
      'modify',
      '--enabled-disk-templates',
      'nosuch',
    ),
    failed(
      /sharedfile cannot be disabled: instance/,
      'cluster',
      'modify',
      '--enabled-disk-templates',
      'file',
    ),
    failed(/fake cannot be disabled: instance/, 'cluster', 'modify', '--enabled-hypervisors', 'kvm'),
    failed(/"zz:zz:zz" is not a valid MAC prefix/, 'cluster', 'modify', '-m', 'zz:zz:zz'),
    failed(/"relative" is not a valid directory/, 'cluster', 'modify', '--file-storage-dir', 'relative'),
    failed(
      /"\/a\/..\/b" is not a valid directory/,
      'cluster',
      'modify',
      '--shared-file-storage-dir',
      '/a/../b',
    ),
    failed(
      /master_netmask is 99: expected a prefix length from 1 to 32/,
      'cluster',
      'modify',
      '--master-netmask',
      '99',
    ),
    refused(
      2,
      /invalid master netdev "eth0; reboot": expected the name/,
      'cluster',
      'modify',
      '--master-netdev',
      'eth0; reboot',
    ),
    refused(2, /unknown HA parameter "nosuch": expected one of/, 'cluster', 'modify', '--ha', 'nosuch=1'),
    refused(2, /HA parameter lease_ms is -1: expected|lease_ms/, 'cluster', 'modify', '--ha', 'lease_ms=-1'),
    failed(/lease_ms must be at least three times renew_ms/, 'cluster', 'modify', '--ha', 'lease_ms=1'),
    refused(2, /memory is 0: expected/, 'cluster', 'modify', '-B', 'memory=0'),
    refused(2, /unknown fake hypervisor parameter "x"/, 'cluster', 'modify', '-H', 'fake:x=1'),
    refused(2, /unknown hypervisor "nosuch"/, 'cluster', 'modify', '-H', 'nosuch:x=1'),
    refused(13, /will destroy cluster lab/, 'cluster', 'destroy'),
    failed(/the cluster still has 3 instances/, 'cluster', 'destroy', '-f'),
    refused(1, /is already a member of cluster lab/, 'cluster', 'init', 'again'),
    refused(1, /is already a member of cluster lab/, 'join', 'garbage'),
    refused(1, /node "nosuch" does not exist/, 'raft', 'transfer', 'nosuch'),
  ],
  jobs: [
    ...['0', '-1', 'abc', '1.5', '99999999999999999999', ''].map((id) =>
      refused(2, /expected a whole number of at least 1/, 'job', 'info', '--', id),
    ),
    refused(1, /job "99999" does not exist/, 'job', 'info', '99999'),
    ...['watch', 'cancel', 'archive', 'why'].map((verb) =>
      refused(1, /job 99999 does not exist/, 'job', verb, '99999'),
    ),
    refused(2, /no job was given/, 'job', 'cancel'),
    refused(1, /job 99999 does not exist/, 'job', 'change-priority', '--priority', 'high', '99999'),
    refused(2, /--priority <priority>' not specified/, 'job', 'change-priority', '1'),
    refused(2, /--priority: invalid value "soon"/, 'job', 'change-priority', '--priority', 'soon', '1'),
    refused(1, /job "abc" does not exist/, 'job', 'list', 'abc'),
  ],
  'tags, groups, OS definitions and the rest': [
    failed(/there is no instance "nosuch"/, 'tag', 'add', 'instance', 'nosuch', 'x'),
    refused(2, /invalid object type "planet"/, 'tag', 'add', 'planet', 'web', 'x'),
    refused(2, /"a b" is not a valid tag/, 'tag', 'add', 'instance', 'web', 'a b'),
    refused(2, /"x{20,}.*is not a valid tag/, 'tag', 'add', 'instance', 'web', long),
    refused(2, /no tag was given/, 'tag', 'add', 'instance', 'web'),
    failed(/instance web has no tag absent/, 'tag', 'remove', 'instance', 'web', 'absent'),
    refused(1, /instance "nosuch" does not exist/, 'tag', 'list', 'instance', 'nosuch'),
    refused(2, /invalid regular expression "\("/, 'tag', 'search', '('),
    refused(1, /os "nosuch" does not exist/, 'os', 'info', 'nosuch'),
    refused(1, /group "nosuch" does not exist/, 'group', 'list', 'nosuch'),
    refused(2, /--since: invalid number "x"/, 'watch', '--since', 'x'),
    refused(2, /invalid --seconds "0"/, 'watch', '--seconds', '0'),
    refused(2, /unknown command 'nosuch'/, 'nosuch'),
    refused(2, /unknown command 'nosuch'/, 'instance', 'nosuch'),
    refused(2, /unknown option '--nosuch'/, '--nosuch', 'status'),
    refused(
      1,
      /cannot connect to the agent at \/nonexistent\/x\.sock: ENOENT/,
      '--socket',
      '/nonexistent/x.sock',
      'status',
    ),
  ],
};

describe('bad input: commands', () => {
  const cleaning = cleanUpOf(after);
  let lab: Lab;
  let pids: readonly (number | undefined)[] = [];
  const agents = async () => Promise.all(lab.nodes.map(async ({ name }) => (await statusOf(lab, name))?.pid));

  before(async () => {
    // With short leases, a slow moment would make a node suspect, which changes the state.
    lab = await withHookedLab(cleaning, { lease: 'default' });
    const instance = (name: string, node: string, template: string, start: boolean) => ({
      OP_ID: 'OP_INSTANCE_CREATE',
      instance_name: name,
      mode: 'create',
      disk_template: template,
      disks: [{ size: 4 }],
      nics: [],
      os_type: 'noop',
      no_install: true,
      beparams: { maxmem: 128, minmem: 128 },
      pnode: node,
      start,
    });
    await mustSucceed(lab, 'n3', [
      instance('web', 'n2', 'sharedfile', true),
      instance('local', 'n2', 'file', true),
      instance('idle', 'n3', 'sharedfile', false),
    ]);
    // The nodes record their markers in the background, which would change the state during some case.
    for (const [node, pool] of [
      ['n2', 'default-dir'],
      ...lab.nodes.map(({ name }) => [name, 'default-shared-dir']),
    ])
      await waitUntil(
        () => new RegExp(`needs its marker.*${pool}`).test(readFileSync(logFile(lab.node(node)), 'utf8')),
        `${node} to record the marker of ${pool}`,
      );
    pids = await agents();
  });

  function check(answer: CliResult, wanted: Case): void {
    const text = `skein ${wanted.args.join(' ').slice(0, 120)}: status ${answer.code}\n${answer.stderr}${answer.stdout}`;
    assert.equal(answer.code, wanted.exit, text);
    assert.match(answer.stderr, wanted.says, text);
    assert.doesNotMatch(answer.stderr, /^Try: *$|same command with --help/m, `useless advice: ${text}`);
    assert.doesNotMatch(answer.stderr, /^\s+at .*:\d+:\d+|undefined|\[object Object\]/m, text);
    assert.doesNotMatch(answer.stderr, /OP_\w+: OP_\w+:/, text);
  }

  for (const [name, cases] of Object.entries(groups)) {
    test(name, { timeout: 120_000 }, async () => {
      for (const [at, wanted] of cases.entries()) {
        const before_hash = (await sameState(lab)).split(':')[1];
        const looks = await observe(lab, 'n1');
        const jobs = (await rows(lab, 'n1', 'job')).length;
        const asked = lab.nodes[at % lab.nodes.length]?.name ?? 'n1';
        const answer = await cli(lab, asked, wanted.args);
        check(answer, wanted);
        const context = `skein ${wanted.args.join(' ').slice(0, 120)}`;
        const hash = (await sameState(lab)).split(':')[1];
        if (!wanted.job) assert.equal(hash, before_hash, `${context} changed the state`);
        assert.deepEqual(await observe(lab, 'n1'), looks, `${context} changed something`);
        assert.equal((await rows(lab, 'n1', 'job')).length - jobs, wanted.job ? 1 : 0, context);
      }
      assert.deepEqual(await agents(), pids, 'an agent has ended');
    });
  }

  test('what is so already is no error: start of a running one, stop of a stopped one, cancel of an ended job', async () => {
    const looks = await observe(lab, 'n1');
    assert.equal((await cli(lab, 'n1', ['instance', 'startup', 'web'])).code, 0);
    assert.equal((await cli(lab, 'n2', ['instance', 'shutdown', 'idle'])).code, 0);
    const canceled = await cli(lab, 'n3', ['job', 'cancel', '-f', '1']);
    assert.equal(canceled.code, 1);
    assert.match(canceled.stdout, /job 1 has already finished \(success\)/);
    assert.deepEqual(await observe(lab, 'n1'), looks);
  });
});
