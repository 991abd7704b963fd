/**
 * Debian's Prometheus, configured as the guide says, scrapes a lab with a real guest, and Debian's hbal reads
 * its monitoring agents. Both run in the namespace of the lab's client.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { hostArgv, packageRoot } from '../../cli/lab/host.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import type { History, Usage } from '../../src/node/services/monitor/usage-types.ts';
import { cliOk, type Lab, patience_ms, suiteLab, waitUntil } from '../cluster/support.ts';

const shipped = (file: string): string => join(packageRoot(), 'monitoring', file);
const slow = { timeout_ms: 3 * patience_ms };

test('promtool accepts the alert rules, and their tests pass', async () => {
  await runTool(['promtool', 'check', 'rules', shipped('prometheus-rules.yml')]);
  await runTool(['promtool', 'test', 'rules', shipped('prometheus-rules.test.yml')]);
});

describe('monitoring', { timeout: 900_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  let lab: Lab;
  let dir: string;
  let prometheus: ChildProcess | undefined;

  const skein = (line: string) => cliOk(lab, 'n1', line.split(' '), slow);
  const onClient = (...argv: string[]) => runTool(hostArgv(lab.client!, argv) as [string, ...string[]]);
  const curl = (...args: string[]) => onClient('curl', '-sS', '--fail-with-body', '--noproxy', '*', ...args);
  const api = (node: string, path: string) =>
    curl(
      '--cacert',
      join(dir, 'skein-ca.pem'),
      '-H',
      `@${join(dir, 'header')}`,
      `https://${lab.node(node).address}:5080/skein/v1/${path}`,
    );
  const mond = async (node: string, path: string) =>
    JSON.parse(await curl(`http://${lab.node(node).address}:1815/1/${path}`));

  /** The number of series in the result. */
  async function query(expression: string): Promise<number> {
    const answer = await curl(
      '--data-urlencode',
      `query=${expression}`,
      'http://127.0.0.1:9090/api/v1/query',
    );
    return JSON.parse(answer).data.result.length;
  }
  const holds = (expression: string, series = 1) =>
    waitUntil(async () => (await query(expression).catch(() => 0)) === series, expression);

  async function startPrometheus(): Promise<void> {
    const [token] = /skein_prometheus_\w+/.exec(
      await skein('token add prometheus cluster:read node:read instance:read job:read'),
    )!;
    writeFileSync(join(dir, 'skein-token'), token);
    writeFileSync(join(dir, 'header'), `Authorization: Bearer ${token}`);
    const chain = await onClient(
      'openssl',
      's_client',
      '-showcerts',
      '-connect',
      `${lab.node('n1').address}:5080`,
    );
    writeFileSync(join(dir, 'skein-ca.pem'), chain.match(/-+BEGIN CERT.*?END CERTIFICATE-+\n/gs)!.join(''));
    copyFileSync(shipped('prometheus-rules.yml'), join(dir, 'prometheus-rules.yml'));
    const guide = readFileSync(join(packageRoot(), 'docs/guide/monitoring.md'), 'utf8');
    const config = /```yaml\n([^`]+)/
      .exec(guide)![1]!
      .replace(/host(\d)/g, (_, n) => lab.node(`n${n}`).address);
    writeFileSync(
      join(dir, 'prometheus.yml'),
      `global: { scrape_interval: 5s, evaluation_interval: 5s }\n${config}`,
    );
    const options = [
      '--config.file=prometheus.yml',
      '--storage.tsdb.path=data',
      '--web.listen-address=127.0.0.1:9090',
    ];
    const [program = '', ...args] = hostArgv(lab.client!, ['prometheus', ...options, '--log.level=error']);
    prometheus = spawn(program, args, { cwd: dir, stdio: ['ignore', 'ignore', 'inherit'] });
  }

  before(async () => {
    lab = started();
    dir = mkdtempSync(join(tmpdir(), 'skein-prometheus-'));
    await skein('instance add -t mirror -s 64m -o skein-busybox+default -B memory=128m -n n1:n2 web1');
    await startPrometheus();
    mkdirSync(join(dir, 'vault'));
    await skein(`backup target add vault ${join(dir, 'vault')} --shared`);
    await skein('backup create web1 --target vault');
    await skein('backup schedule add nightly --target vault --at 02:30 --all');
    await skein('tag add instance web1 skein:misspelt');
  });

  after(async () => {
    if (prometheus?.kill('SIGKILL')) await once(prometheus, 'exit');
    rmSync(dir, { recursive: true, force: true });
  });

  test('Prometheus gets the figures of the hosts and of a real guest', async () => {
    await holds('up == 1', 6);
    await holds('skein_raft_is_leader == 1');
    await holds('skein_lease_stage{stage="ok"} == 1', 3);
    await holds('rate(skein_guest_cpu_seconds_total{name="web1",node="n1"}[1m]) > 0');
    await holds('rate(skein_guest_disk_written_bytes_total{disk="0"}[1m]) > 0');
    await holds('skein_guest_disk_write_seconds_total > 0');
    await holds('skein_guest_steal_seconds_total > 0');
    await holds('skein_guest_memory_used_bytes > 1e7 <= skein_guest_memory_size_bytes');
    await holds('skein_guest_network_transmit_packets_total{nic="0"}');
    await holds('skein_replica_in_sync{name="web1"} == 1');
    await holds('skein_problems{kind="tag-ignored",name="web1"} == 1', 3);
  });

  test('each agent reports its background tasks, and only the leader those of a leader', async () => {
    async function nodesWith(task: string): Promise<number> {
      const texts = await Promise.all(['n1', 'n2', 'n3'].map((node) => api(node, 'metrics/node')));
      const success = new RegExp(`^skein_task_last_success_timestamp_seconds.*task="${task}"} \\d{10}`, 'm');
      const failures = new RegExp(`^skein_task_consecutive_failures.*task="${task}"} 0$`, 'm');
      return texts.filter((text) => success.test(text) && failures.test(text)).length;
    }
    const expected = { 'usage-history': 3, 'host-addresses': 3, 'remote-api': 3, ha: 1, voters: 1 };
    for (const [task, count] of Object.entries(expected))
      await waitUntil(async () => (await nodesWith(task)) === count, `${count} nodes with the task ${task}`);
  });

  test('promtool finds no fault in either endpoint', async () => {
    for (const path of ['metrics', 'metrics/node'])
      await runTool(['promtool', 'check', 'metrics'], { input: await api('n1', path) });
  });

  test('every metric of the rules and the dashboard exists, and every panel’s query is valid', async () => {
    const dashboard = readFileSync(shipped('grafana-dashboard.json'), 'utf8');
    const rules = readFileSync(shipped('prometheus-rules.yml'), 'utf8');
    for (const name of new Set(`${dashboard}${rules}`.match(/\bskein_\w+/g))) await holds(`count(${name})`);
    const { panels } = JSON.parse(dashboard) as { panels: { targets?: { expr: string }[] }[] };
    for (const { expr } of panels.flatMap(({ targets = [] }) => targets))
      await query(expr.replaceAll('$__rate_interval', '1m').replace(/\$(node|name)/g, '.*'));
  });

  test('Debian’s hbal reads the load of the hosts and of the guest', async () => {
    await waitUntil(
      async () => (await mond('n1', 'report/default/xen-cpu-avg-load')).data.web1 > 0,
      'a load',
    );
    const saved = join(dir, 'cluster');
    await skein(`htools hbal -L -S ${saved}`);
    // hbal finds a monitoring agent by the name of its node, and knows only Ganeti's disk templates.
    const text = readFileSync(`${saved}.original`, 'utf8').replace(
      /\bn\d\b/g,
      (name) => lab.node(name).address,
    );
    writeFileSync(saved, text.replace(/\bmirror\b/g, 'drbd'));
    async function loads(...options: string[]): Promise<readonly number[]> {
      const argv = ['/usr/bin/hbal', '-t', saved, '--print-nodes=name,cload', '--exit-on-missing-mond-data'];
      // The table of nodes goes to the standard error.
      const output = await onClient('sh', '-c', 'no_proxy=* exec "$@" 2>&1', 'sh', ...argv, ...options);
      return [...output.matchAll(/^ *[\d.]+ +(\d+\.\d+)$/gm)].slice(0, 3).map(([, load]) => Number(load));
    }
    assert.deepEqual((await loads()).toSorted(), [0, 0, 1]);
    assert.deepEqual(
      (await loads('--mond=yes')).map((load) => load > 0),
      [true, true, true],
    );
    const guest_load = Math.max(...(await loads('--mond=yes', '--mond-xen')));
    assert.ok(guest_load > 0 && guest_load !== 1, `${guest_load}`);
  });

  test('the monitoring agent reports the KVM guest, and follows the cluster’s settings', async () => {
    assert.partialDeepStrictEqual((await mond('n1', 'report/instance/inst-status-kvm')).data, {
      status: { code: 0 },
      instances: [{ name: 'web1', actualState: 'running', usage: { memory_total_bytes: 128 * 2 ** 20 } }],
    });
    await skein('cluster modify --enabled-data-collectors inst-status-kvm=no,lv=no');
    const names = async () => `${(await mond('n1', 'report/all')).map(({ name }: { name: string }) => name)}`;
    await waitUntil(
      async () => (await names()) === 'cpu-avg-load,xen-cpu-avg-load,diskstats,drbd',
      'two fewer',
    );
  });

  test('a guest keeps its history when it migrates, and the balancer can then get its load', async () => {
    const history = async (): Promise<History> =>
      JSON.parse(await api('n3', 'instances/web1/history?seconds=900'));
    await waitUntil(
      async () => (await history()).series['cpu_cores']!.some((value) => value !== null),
      'a sample',
    );
    const earlier = await history();
    const at = earlier.series['cpu_cores']!.findIndex((value) => value !== null);
    assert.ok(at >= 0);
    await skein('instance migrate -f web1');
    await waitUntil(async () => {
      const { instances }: Usage = JSON.parse(await skein('top --json'));
      return (
        instances.length === 1 && instances[0]!.node === 'n2' && instances[0]!.disk_writes_per_s !== null
      );
    }, 'top to show the guest on n2');
    const later = await history();
    assert.equal(
      later.series['cpu_cores']![later.time.indexOf(earlier.time[at]!)],
      earlier.series['cpu_cores']![at],
    );
    await skein('cluster balance --run --measured-load');
  });

  test('without a leader, the last node still answers, says how old its state is, and raises the alert', async () => {
    await Promise.all(['n1', 'n2'].map((name) => labPowerOff(lab, name)));
    await holds('skein_cluster_quorum == 0');
    await holds('skein_cluster_state_age_seconds > 0');
    await holds('skein_state_age_seconds{node="n3"} > 0 and skein_raft_reachable_voters == 1');
    await holds('skein_node_voter', 3);
    await holds('up == 1', 2);
    await holds('ALERTS{alertname="SkeinNoQuorum"}');
    assert.partialDeepStrictEqual(JSON.parse(await api('n3', 'usage')), {
      unreachable: ['n1', 'n2'],
      nodes: [{ name: 'n3' }],
    });
  });
});
