/**
 * Measures how long `skein instance list` takes on a follower with a hundred instances, including the start
 * of the process.
 */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { hostArgv, packageRoot } from '../cli/lab/host.ts';
import type { Lab, LabNode } from '../cli/lab/lab.ts';
import { connectApi } from '../src/node/services/api/api-client.ts';
import { nowMs } from './clock.ts';
import type { BenchContext, Figure, Goal } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const instances = 100;

async function addInstances(node: LabNode, nodes: readonly LabNode[]): Promise<void> {
  const client = await connectApi(node.socket);
  try {
    const { jobs } = await client.call('submit', {
      request_id: randomUUID(),
      jobs: Array.from({ length: instances }, (_, at) => ({
        ops: [
          {
            OP_ID: 'OP_INSTANCE_CREATE',
            instance_name: `web${String(at).padStart(3, '0')}`,
            mode: 'create',
            disk_template: 'diskless',
            disks: [],
            nics: [],
            pnode: nodes[at % nodes.length]?.name ?? '',
            hypervisor: 'fake',
            beparams: { memory: 16, vcpus: 1 },
            start: true,
          },
        ],
      })),
    });
    for (const job of jobs) {
      const ended = await client.call('job.watch', { job }, { timeout_ms: 300_000 });
      if (ended.status !== 'success')
        throw new Error(`job ${job}: ${ended.status} ${JSON.stringify(ended.ops.map((op) => op.result))}`);
    }
  } finally {
    client.close();
  }
}

/**
 * Runs a command and returns its wall time in milliseconds and its standard output. Rejects unless it exits
 * with status 0.
 */
export function timed(
  argv: readonly string[],
  env: NodeJS.ProcessEnv,
  limit_ms = 30_000,
): Promise<readonly [number, string]> {
  const [program = '', ...args] = argv;
  return new Promise((resolve, reject) => {
    const begun_ms = nowMs();
    const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'inherit'] });
    const timer = setTimeout(() => child.kill('SIGKILL'), limit_ms);
    let text = '';
    child.stdout.on('data', (bytes: Buffer) => {
      text += bytes.toString('utf8');
    });
    child.on('error', reject);
    child.on('close', (code, signal) => {
      clearTimeout(timer);
      if (code === 0) resolve([nowMs() - begun_ms, text]);
      else reject(new Error(`${argv.join(' ')}: ended with ${signal ?? code}`));
    });
  });
}

interface Case {
  readonly name: string;
  readonly argv: readonly string[];
  /** The minimum number of lines that the command must print. */
  readonly lines: number;
  readonly goal: Goal | null;
}

async function measure(context: BenchContext, lab: Lab, node: LabNode): Promise<void> {
  const skein = join(packageRoot(), 'bin', 'skein');
  // Both commands enter the network namespace of the client, so that neither has a head start.
  const onClient = (...words: string[]): readonly string[] =>
    lab.client ? hostArgv(lab.client, [skein, ...words]) : [skein, ...words];
  const cases: readonly Case[] = [
    {
      name: 'list/skein instance list',
      argv: [skein, 'instance', 'list'],
      lines: instances + 1,
      goal: { kind: 'below', value: 100 },
    },
    { name: 'list/through the socket', argv: onClient('instance', 'list'), lines: instances + 1, goal: null },
    {
      name: 'list/through a remote',
      argv: onClient('--remote', 'lab', 'instance', 'list'),
      lines: instances + 1,
      goal: null,
    },
    { name: 'list/skein node list', argv: [skein, 'node', 'list'], lines: 4, goal: null },
    { name: 'list/node -e 0', argv: [process.execPath, '-e', '0'], lines: 0, goal: null },
    { name: 'list/python3 -c 0', argv: ['python3', '-c', '0'], lines: 0, goal: null },
  ];
  // Use a minimal environment, so that the variables of this process do not influence the result.
  const env = {
    PATH: process.env.PATH,
    HOME: process.env.HOME,
    SKEIN_SOCKET: node.socket,
    SKEIN_CONFIG_DIR: lab.dir,
  };
  const token_file = join(lab.dir, 'token');
  writeFileSync(
    token_file,
    (await node.call('api-token.add', { name: 'bench', rights: ['operator'] })).token,
  );
  const [, fingerprint] = await timed(onClient('remote', 'fingerprint'), env);
  await timed(
    onClient('remote', 'add', 'lab', node.address, '--fingerprint', fingerprint, '--token-file', token_file),
    env,
  );
  const runs = cases.map((one) => ({ one, times: measureSeries(context, one.name, 'ms', one.goal) }));
  for (const { one } of runs) for (let warm = 0; warm < 3; warm++) await timed(one.argv, env);
  // Run the cases alternately, so that a load peak affects all of them alike.
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    for (const { one, times } of runs) {
      const [time_ms, text] = await timed(one.argv, env);
      const lines = text.split('\n').length - 1;
      if (lines < one.lines) throw new Error(`${one.name}: ${lines} lines, at least ${one.lines} expected`);
      times.add(time_ms);
    }
  }
  const [, local_ms = 0, remote_ms = 0] = runs.map(({ times }) =>
    times.emit('wall time, process start included'),
  );
  emitRatio(context, 'list/remote ÷ local', remote_ms / local_ms, { kind: 'below', value: 1.5 });
}

export const list: Figure = {
  name: 'list',
  summary: `skein instance list on a node that does not lead, ${instances} instances`,
  root: false,
  needs: [['python3', 'python3-minimal']],
  run: (context) =>
    withLab(async (lab) => {
      const { leader, followers } = await settled(lab);
      const begun_ms = nowMs();
      await addInstances(leader, lab.nodes);
      context.say(`${instances} instances added in ${((nowMs() - begun_ms) / 1000).toFixed(1)} s`);
      const [follower] = followers;
      if (!follower) throw new Error('a lab without followers');
      await measure(context, lab, follower);
    }),
};
