/**
 * A load test with many concurrent clients of the remote API, more jobs than can run at once, and a leader
 * that is killed meanwhile. Every accepted job must run exactly once, and the response times and the agents'
 * memory must stay within bounds.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { test } from 'node:test';
import { fakeGuests } from './jobs-support.ts';
import {
  agentPid,
  killAgent,
  type Lab,
  leaderOf,
  othersThan,
  patience_ms,
  rows,
  sleep,
  submitAndWait,
  waitUntil,
  withLab,
} from './support.ts';

const clients = 200;
const jobs_of_each = 5;
const instances = 20;
/** The limit for an agent's peak memory, which is twice the measured value. */
const most_rss_mib = 512;
const headers = {
  'content-type': 'application/json',
  authorization: `Basic ${Buffer.from('writer:pw').toString('base64')}`,
};

/** Counts the failed requests that were retried, by their error. */
const troubles = new Map<string, number>();

/**
 * A client with its own source address and connection. It switches to another node if one does not answer.
 */
class Client {
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 1, rejectUnauthorized: false });
  readonly #hosts: readonly string[];
  readonly #number: number;
  #host: number;

  constructor(hosts: readonly string[], number: number) {
    this.#hosts = hosts;
    this.#number = number;
    this.#host = number;
  }

  #once(method: string, path: string, key: string, body: string) {
    const options = {
      agent: this.#agent,
      localAddress: `127.78.0.${this.#number + 1}`,
      host: this.#hosts[this.#host % this.#hosts.length]!,
      port: 5080,
      method,
      path,
      headers: { ...headers, 'idempotency-key': key, 'content-length': body.length },
      signal: AbortSignal.timeout(patience_ms),
    };
    return new Promise<{ readonly status: number; readonly text: string }>((resolve, reject) => {
      const sent = request(options, (response) => {
        let text = '';
        response.setEncoding('utf8').on('data', (part: string) => {
          text += part;
        });
        response.on('end', () => resolve({ status: response.statusCode!, text })).on('error', reject);
      });
      sent.on('error', reject).end(body);
    });
  }

  /** @throws Error when the request is refused for good, or nobody has answered within {@link patience_ms} */
  async ask(method: string, path: string, body = ''): Promise<unknown> {
    const [key, deadline] = [randomUUID(), Date.now() + patience_ms];
    for (;;) {
      const { status, text } = await this.#once(method, path, key, body).catch((error: Error) => ({
        status: 0,
        text: error.message,
      }));
      if (status === 200) return JSON.parse(text);
      const trouble = `${status} ${text.trim()}`;
      if ((status !== 0 && status < 502) || Date.now() > deadline)
        throw new Error(`${method} ${path}: ${trouble}`);
      troubles.set(trouble, (troubles.get(trouble) ?? 0) + 1);
      this.#host += 1;
      await sleep(100);
    }
  }

  /** Status and results of a job that has ended. */
  async untilEnded(job: number): Promise<readonly [string, unknown]> {
    for (let previous_job_info: unknown = null; ;) {
      const body = JSON.stringify({ fields: ['status', 'opresult'], previous_job_info });
      const { job_info } = (await this.ask('GET', `/2/jobs/${job}/wait`, body)) as {
        job_info: [string, unknown];
      };
      if (['success', 'error', 'canceled'].includes(job_info[0])) return job_info;
      previous_job_info = job_info;
    }
  }

  close(): void {
    this.#agent.destroy();
  }
}

/** Peak of the resident memory of a host's agent. */
function peakMib(lab: Lab, name: string): number {
  const status = readFileSync(`/proc/${agentPid(lab, name)}/status`, 'latin1');
  return Math.round(Number(/^VmHWM:\s+(\d+) kB/m.exec(status)![1]) / 1024);
}

test(`${clients * jobs_of_each} jobs of ${clients} clients each run once although the leader is killed`, {
  timeout: 300_000,
}, async (t) => {
  // Use the default leases. On a busy machine the short, scaled ones may expire, and a job for a lost host
  // fails.
  const lab = await withLab(t, { namespaces: false, lease: 'default' });
  for (const { data_dir } of lab.nodes) {
    mkdirSync(join(data_dir, 'rapi'), { recursive: true });
    writeFileSync(join(data_dir, 'rapi', 'users'), 'writer pw write\n');
  }
  const names = Array.from({ length: instances }, (_, at) => `vm${at}`);
  const made = await submitAndWait(
    lab,
    'n1',
    names.map((instance_name, at) => ({
      OP_ID: 'OP_INSTANCE_CREATE',
      instance_name,
      mode: 'create',
      disk_template: 'diskless',
      disks: [],
      nics: [],
      pnode: lab.nodes[at % lab.nodes.length]!.name,
      beparams: { memory: 16, vcpus: 1 },
      start: true,
    })),
  );
  assert.equal(made.status, 'success');

  const hosts = lab.nodes.map(({ address }) => address);
  const accepted: number[] = [];
  let ended = 0;
  async function run(number: number): Promise<void> {
    const client = new Client(hosts, number);
    try {
      const jobs: number[] = [];
      // Each fake guest counts its reboots, so a job that runs twice is detected.
      for (let count = 0; count < jobs_of_each; count++)
        jobs.push(
          (await client.ask('POST', `/2/instances/${names[number % instances]}/reboot?type=soft`)) as number,
        );
      accepted.push(...jobs);
      for (const job of jobs) {
        const [status, results] = await client.untilEnded(job);
        assert.equal(status, 'success', `job ${job}: ${JSON.stringify(results)}`);
        ended += 1;
      }
    } finally {
      client.close();
    }
  }
  const all = Promise.all(Array.from({ length: clients }, (_, number) => run(number)));
  const amid = waitUntil(
    () => accepted.length === clients * jobs_of_each && ended > accepted.length / 10,
    'jobs to end',
  );
  await Promise.race([all, amid]);
  const killed = await leaderOf(lab);
  const peaks = [peakMib(lab, killed)];
  const left = accepted.length - ended;
  await killAgent(lab, killed);
  await all;

  peaks.push(...lab.nodes.map(({ name }) => peakMib(lab, name)));
  t.diagnostic(`killed with ${left} jobs to go; peaks of memory: ${peaks.join(', ')} MiB`);
  t.diagnostic(`asked again after: ${JSON.stringify(Object.fromEntries(troubles))}`);
  assert.ok(left > accepted.length / 4, `only ${left} jobs were left when the leader was killed`);
  assert.ok(Math.max(...peaks) < most_rss_mib, `${peaks.join(', ')} MiB, expected less than ${most_rss_mib}`);

  const jobs = await rows(lab, othersThan(lab, killed)[0]!, 'job');
  assert.deepEqual(
    jobs.map(({ id }) => id).toSorted((a, b) => Number(a) - Number(b)),
    [made.id, ...accepted].toSorted((a, b) => a - b),
  );
  assert.deepEqual(
    jobs.filter(({ end_ts }) => end_ts === null),
    [],
  );
  const each = (clients * jobs_of_each) / instances;
  for (const { name } of lab.nodes) {
    for (const { guest, resets } of fakeGuests(lab, name))
      assert.equal(resets, each, `${guest.name}: ${resets} reboots, ${each} jobs`);
  }
});
