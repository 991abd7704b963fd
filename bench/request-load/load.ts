/**
 * Sends the cases of the request load to the leader of a lab. All callers send each case at once. The
 * costliest cases are also sent together as a mix.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import type { Lab, LabNode } from '../../cli/lab/lab.ts';
import { query_kinds } from '../../src/node/services/query/fields/index.ts';
import { resources } from '../../src/node/services/rapi/resources.ts';
import { sleep, until } from '../clock.ts';
import { runJob } from '../fake-guests.ts';
import { type Caller, callMethod, type Outcome, sendRequest } from './callers.ts';
import type { Traits, Turn } from './case.ts';
import { times } from './case.ts';
import { addCallers, addProject, anonymousCallers, fillJobHistory, newestJob } from './large-cluster.ts';
import { method_cases } from './method-cases.ts';
import type { Period } from './probe-records.ts';
import { route_cases } from './route-cases.ts';

const answer_timeout_ms = 120_000;
const endless_ms = 1_000;
/** The jobs of a case may run for this long. Those that are left are canceled. */
const job_time_ms = 3_000;

export interface Case extends Traits {
  /** The method or the route. */
  readonly name: string;
  readonly is_route: boolean;
  send(leader: LabNode, caller: Caller, turn: Turn, signal: AbortSignal): Promise<Outcome>;
}

export interface CaseResult extends Period {
  readonly title: string;
  readonly expect: readonly string[];
  readonly outcomes: readonly Outcome[];
}

const methods: readonly Case[] = Object.entries(method_cases).flatMap(([name, cases]) =>
  cases.map((each) => ({
    ...each,
    name,
    is_route: false,
    send: (leader, caller, turn, signal) => callMethod(leader, caller, name, each.params(turn), signal),
  })),
);

const routes: readonly Case[] = Object.entries(route_cases).flatMap(([name, cases]) =>
  cases.map((each) => ({
    ...each,
    name,
    is_route: true,
    send(leader, caller, turn, signal) {
      const values = [...(each.path?.(turn) ?? [])];
      const line = name.replace(/\{#?\w+\}/g, () => String(values.shift()));
      return sendRequest(leader, caller, `${line}?${each.query?.(turn) ?? ''}`, each.body?.(turn), signal);
    },
  })),
);

const open_routes: ReadonlySet<string> = new Set(
  resources.filter(({ access }) => access === 'any').map(({ method, path }) => `${method} ${path}`),
);

export const titleOf = ({ name, label }: Case): string => (label ? `${name} (${label})` : name);

/** Sends the requests of the load, and provides the server and the files that they refer to. */
export class Load {
  readonly results: CaseResult[] = [];
  readonly #leader: LabNode;
  readonly #dir: string;
  readonly #server = createServer((socket) => socket.destroy()).unref();
  readonly #fields = new Map<string, readonly string[]>();
  readonly #answers = new Map<string, string>();
  #job = 0;
  /** Is called with the result of each case when the case has ended. */
  onResult: (result: CaseResult) => void = () => undefined;

  private constructor(lab: Lab, leader: LabNode) {
    this.#leader = leader;
    this.#dir = join(lab.dir, 'load');
  }

  /** The lab must already have its instances. */
  static async open(lab: Lab, leader: LabNode): Promise<Load> {
    const load = new Load(lab, leader);
    await once(load.#server.listen(0, '127.0.0.1'), 'listening');
    for (const what of query_kinds) {
      const { fields } = await leader.call('query.fields', { what });
      load.#fields.set(
        what,
        fields.map(({ name }) => name),
      );
    }
    const location = join(load.#dir, 'vault');
    mkdirSync(location, { recursive: true });
    writeFileSync(join(load.#dir, 'large-file'), Buffer.alloc(16 << 20));
    await runJob(leader, { OP_ID: 'OP_BACKUP_TARGET_ADD', target: 'vault', kind: 'shared', location });
    return load;
  }

  /**
   * Sends every case. The anonymous requests come first, because a cluster with projects refuses them.
   * @param mix Runs while the job history is still full. It gets a function that sends the mix until its
   * signal is aborted.
   */
  async run(mix: (send: (signal: AbortSignal) => Promise<void>) => Promise<void>): Promise<void> {
    await this.#refill();
    for (const each of routes.filter(({ name }) => open_routes.has(name)))
      await this.#sendCase(
        { ...each, label: `${each.label ?? ''} anonymous`.trim(), callers: ['anonymous0', 'anonymous1'] },
        anonymousCallers(2),
      );
    const owner = await addProject(this.#leader);
    const callers = await addCallers(this.#leader);
    await this.#refill(owner);
    await mix((signal) => this.#sendMix(callers, [...methods, ...routes], signal));
    for (const each of methods) await this.#sendCase(each, callers);
    await this.#refill(owner);
    for (const each of routes) await this.#sendCase(each, callers);
  }

  close(): void {
    this.#server.close();
  }

  #note(result: CaseResult): void {
    this.results.push(result);
    this.onResult(result);
  }

  async #refill(owner?: string): Promise<void> {
    await fillJobHistory(this.#leader, owner);
    this.#job = (await newestJob(this.#leader)) - 1;
  }

  async #send(each: Case, caller: Caller, signal?: AbortSignal): Promise<Outcome> {
    const turn: Turn = {
      own: `load-${caller.name}`,
      unique: randomUUID(),
      leader: this.#leader.name,
      job: this.#job,
      port: (this.#server.address() as AddressInfo).port,
      dir: this.#dir,
      fields: (kind) => this.#fields.get(kind)!,
      earlier: (name, key) =>
        new RegExp(`"${key}": ?"([^"]+)"`).exec(this.#answers.get(`${caller.name} ${name}`) ?? '')?.[1] ??
        'none',
    };
    const timeout = AbortSignal.timeout(each.endless ? endless_ms : answer_timeout_ms);
    const outcome = await each.send(
      this.#leader,
      caller,
      turn,
      AbortSignal.any([timeout, signal ?? timeout]),
    );
    this.#answers.set(`${caller.name} ${each.name}`, outcome.text);
    return outcome;
  }

  async #sendCase(each: Case, callers: readonly Caller[]): Promise<void> {
    const from_ms = Date.now();
    const senders = callers
      .filter(({ name }) => each.callers?.includes(name) ?? true)
      .filter(({ remote }) => remote || !(each.is_route || each.remote_only));
    const outcomes = await Promise.all(
      senders.flatMap((caller) => times(each.copies ?? 1, () => this.#send(each, caller))),
    );
    await this.#endJobs();
    const { expect = ['ok'] } = each;
    this.#note({ title: titleOf(each), expect, outcomes, from_ms, to_ms: Date.now() });
  }

  /**
   * Sends the mix. Each remote caller keeps several requests open, and each starts at a different position in
   * the list. Root sends nothing.
   */
  async #sendMix(callers: readonly Caller[], cases: readonly Case[], signal: AbortSignal): Promise<void> {
    const mixed = cases.filter((each) => each.mixed);
    const lanes = callers.filter(({ remote }) => remote).flatMap((caller) => times(4, () => caller));
    const from_ms = Date.now();
    const outcomes: Outcome[] = [];
    await Promise.all(
      lanes.map(async (caller, lane) => {
        for (let at = lane * 7; !signal.aborted && mixed.length > 0; at++) {
          const outcome = await this.#send(mixed[at % mixed.length]!, caller, signal);
          outcomes.push(outcome);
          // Pause after a refusal. Callers that are refused at once would otherwise use up the processors
          // that they share with the agents.
          if (outcome.code !== 'ok') await sleep(100);
        }
      }),
    );
    this.#note({ title: 'the mix', expect: ['ok'], outcomes, from_ms, to_ms: Date.now() });
  }

  async #endJobs(): Promise<void> {
    const cancel_at_ms = Date.now() + job_time_ms;
    await until('the jobs of a case to end', answer_timeout_ms, 50, async () => {
      const { running, waiting } = await this.#leader.call('queue.info', {});
      if (waiting > 0 && Date.now() > cancel_at_ms) await this.#cancelWaitingJobs();
      return running + waiting === 0 || null;
    });
  }

  async #cancelWaitingJobs(): Promise<void> {
    const { rows } = await this.#leader.call('query', { resource: 'job', fields: ['id', 'status'] });
    const time = Date.now() / 1000;
    const commands = rows
      .filter(({ status }) => status === 'queued' || status === 'waiting')
      .map(({ id }) => ({ type: 'job-cancel', time, job: Number(id), or_ended: true }) as const);
    while (commands.length > 0)
      await this.#leader.call('test.propose', {
        command: { type: 'batch', time, commands: commands.splice(0, 50) },
      });
  }
}
