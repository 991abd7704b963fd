/** The random walk's client for the cluster. It sends each call to whichever agent answers. */
import { randomUUID } from 'node:crypto';
import type { Job, OpInput } from '../../src/config/model.ts';
import { ApiCallError, connectApi } from '../../src/node/services/api/api-client.ts';
import type { ApiMethods, QueryKind } from '../../src/node/services/api/api-types.ts';
import { sleep } from '../cluster/support.ts';
import type { Site } from './site.ts';

/** Anything that should take seconds ends within this time, also on a busy machine. */
export const patience_ms = 240_000;

export interface InstanceRow {
  readonly name: string;
  readonly status: string;
  readonly admin_up: boolean;
  readonly epoch: number;
  readonly os: string;
  readonly project: string;
  readonly disk_template: string;
  readonly pnode: string;
  readonly snodes: readonly string[];
  readonly mirror: string | null;
  readonly 'disk.uuids': readonly string[];
  readonly 'disk.pools': readonly string[];
  readonly 'disk.sizes': readonly number[];
  readonly 'nic.macs': readonly string[];
}

interface Rows {
  readonly instance: InstanceRow;
  readonly node: { name: string; health: string; health_since: number; drained: boolean; master: boolean };
  readonly snapshot: { instance: string; name: string; status: string; nodes: readonly string[] };
  readonly disk: {
    uuid: string;
    detached: boolean;
    dev_type: string;
    node: string | null;
    project: string;
    pool: string;
  };
  readonly project: { name: string; quota: { disk?: number }; grants: readonly object[] };
  readonly image: { name: string };
  readonly firewall: { allow: readonly string[] };
}

const fields: { readonly [K in keyof Rows]: readonly (keyof Rows[K] & string)[] } = {
  instance: [
    ...(['name', 'status', 'admin_up', 'epoch', 'os', 'disk_template', 'pnode', 'snodes', 'mirror'] as const),
    ...(['disk.uuids', 'disk.sizes', 'disk.pools', 'nic.macs', 'project'] as const),
  ],
  node: ['name', 'health', 'health_since', 'drained', 'master'],
  snapshot: ['instance', 'name', 'status', 'nodes'],
  disk: ['uuid', 'detached', 'dev_type', 'node', 'project', 'pool'],
  project: ['name', 'quota', 'grants'],
  image: ['name'],
  firewall: ['allow'],
};

/** The cluster's objects, as its queries report them. */
export type View = { readonly [K in keyof Rows]: readonly Rows[K][] };

const passing_errors = ['no-quorum', 'no-cluster', 'unavailable', 'unknown-outcome', 'timeout'];

export class Cluster {
  readonly #site: Site;
  #turn = 0;

  constructor(site: Site) {
    this.#site = site;
  }

  async callOn<M extends keyof ApiMethods>(
    node: string,
    method: M,
    params: ApiMethods[M]['params'],
  ): Promise<ApiMethods[M]['result']> {
    const client = await connectApi(this.#site.socket(node));
    try {
      return await client.call(method, params, { timeout_ms: 60_000, onEvent: () => undefined });
    } finally {
      client.close();
    }
  }

  async call<M extends keyof ApiMethods>(
    method: M,
    params: ApiMethods[M]['params'],
  ): Promise<ApiMethods[M]['result']> {
    const { nodes } = this.#site;
    for (const deadline = Date.now() + patience_ms; ; this.#turn += 1) {
      try {
        return await this.callOn(nodes[this.#turn % nodes.length]!, method, params);
      } catch (error) {
        if (!(error instanceof ApiCallError) || !passing_errors.includes(error.code)) throw error;
        if (Date.now() > deadline) throw new Error(`${method} ${JSON.stringify(params)}: ${error.message}`);
        await sleep(100);
      }
    }
  }

  async rows<K extends keyof Rows & QueryKind>(resource: K): Promise<readonly Rows[K][]> {
    const { rows } = await this.call('query', { resource, fields: fields[resource] });
    return rows as unknown as readonly Rows[K][];
  }

  async view(): Promise<View> {
    const kinds = Object.keys(fields) as (keyof Rows)[];
    const entries = await Promise.all(kinds.map(async (kind) => [kind, await this.rows(kind)]));
    return Object.fromEntries(entries);
  }

  async submit(op: OpInput): Promise<number> {
    return (await this.call('submit', { request_id: randomUUID(), jobs: [{ ops: [op] }] })).jobs[0]!;
  }

  async run(op: OpInput): Promise<Job> {
    return this.call('job.watch', { job: await this.submit(op) });
  }

  async must(op: OpInput): Promise<unknown> {
    const { status, ops } = await this.run(op);
    if (status !== 'success') throw new Error(`${op.OP_ID} failed: ${JSON.stringify(ops[0]!.result)}`);
    return ops[0]!.result;
  }
}

/** Repeats a check until it passes. When the time is over, its last error is the failure. */
export async function eventually<T>(check: () => Promise<T>, timeout_ms = patience_ms): Promise<T> {
  const started = Date.now();
  for (let is_reported = false; ;) {
    try {
      return await check();
    } catch (error) {
      const waited_ms = Date.now() - started;
      if (waited_ms > timeout_ms) throw error;
      if (waited_ms > 20_000 && !is_reported) {
        is_reported = true;
        console.error(`still waiting after 20 s: ${(error as Error).message}`);
      }
      await sleep(Math.min(1_000, 40 + waited_ms / 8));
    }
  }
}
