/**
 * The clients of the consistency test `skein lab torture`. Each reads and writes registers (single values in
 * the replicated state) through the agents' API, with many concurrent operations and one connection to each
 * agent. Every operation is recorded in the history with only the outcome that the API guarantees. A change
 * that may have reached an agent but got no definite answer is `unknown`.
 */
import { ApiCallError, type ApiClient, connectApi } from '../../../src/node/services/api/api-client.ts';
import type { LabNode } from '../lab.ts';
import type { Pause } from './nemesis.ts';
import type { HistoryRecord, Outcome } from './oracle.ts';
import {
  casCommand,
  initial_value,
  osKey,
  type Register,
  readParams,
  tagKey,
  valuesOf,
  writeCommand,
} from './registers.ts';

/**
 * The number of concurrent operations of a client. It is far below the 64 calls that an agent allows on one
 * connection.
 */
export const in_flight = 8;
/** The client gives up after this time, although the agent may still be processing the call. */
const call_timeout_ms = 5_000;
const connect_timeout_ms = 1_000;
/**
 * A client moves on to the next agent after a failure. It returns to its original agent every this many
 * operations.
 */
const home_every = 200;

const write_share = 0.6;
const cas_share = 0.25;

/** What all clients of a run share. */
export interface RunContext {
  readonly nodes: readonly LabNode[];
  readonly registers: readonly Register[];
  readonly random: () => number;
  readonly now_us: () => number;
  readonly pause: Pause;
  readonly ended: () => boolean;
  readonly record: (record: HistoryRecord) => void;
  readonly onError: (code: string) => void;
  /** Returns a value to write. No value is returned twice. */
  readonly nextValue: () => number;
  /** Returns a new, unused client ID. */
  readonly nextClient: () => number;
  /**
   * The last known value of each register's tag, which is the part of a register that is changed by
   * compare-and-set. It is the expected value of the next compare-and-set.
   */
  readonly seen: Map<Register, number>;
}

/**
 * The API's error codes that guarantee that nothing was changed. They are documented in
 * src/node/cluster/leader/leader-client.ts and api-server.ts.
 */
const not_done: ReadonlySet<string> = new Set(['no-quorum', 'no-cluster', 'refused']);

/** A client's connections, one for each agent. Each is opened on first use and dropped after a failure. */
class Connections {
  readonly #by_node = new Map<LabNode, Promise<ApiClient>>();

  get(node: LabNode): Promise<ApiClient> {
    const known = this.#by_node.get(node);
    if (known) return known;
    const made = connectApi(node.socket, connect_timeout_ms);
    this.#by_node.set(node, made);
    return made;
  }

  /**
   * Closes the connection, unless it has already been replaced. Other calls on it end with an unknown
   * outcome.
   */
  drop(node: LabNode, connection: Promise<ApiClient>): void {
    if (this.#by_node.get(node) !== connection) return;
    this.#by_node.delete(node);
    closeWhenOpen(connection);
  }

  closeAll(): void {
    for (const connection of this.#by_node.values()) closeWhenOpen(connection);
    this.#by_node.clear();
  }
}

function closeWhenOpen(connection: Promise<ApiClient>): void {
  connection.then(
    (client) => client.close(),
    // The connection was never established, and the callers that waited for it have received the error.
    () => undefined,
  );
}

type Answer =
  | { readonly outcome: 'ok'; readonly value: unknown }
  | { readonly outcome: Exclude<Outcome, 'ok'> | 'refused' };

/**
 * Runs {@link in_flight} operations at a time until the run ends and each operation has been answered or has
 * timed out.
 */
export async function runClient(context: RunContext, index: number): Promise<void> {
  const connections = new Connections();
  try {
    await Promise.all(Array.from({ length: in_flight }, () => lane(context, connections, index)));
  } finally {
    connections.closeAll();
  }
}

async function lane(context: RunContext, connections: Connections, index: number): Promise<void> {
  const { nodes, random } = context;
  let client = context.nextClient();
  let at = index;
  for (let count = 1; !context.ended(); count++) {
    if (count % home_every === 0) at = index;
    const outcome = await operate(context, connections, client, nodes[at % nodes.length]!);
    if (outcome === 'ok') continue;
    if (outcome === 'unknown') client = context.nextClient();
    at++;
    await context.pause(20 + 80 * random());
  }
}

async function operate(
  context: RunContext,
  connections: Connections,
  client: number,
  node: LabNode,
): Promise<Outcome> {
  const { random, registers, seen } = context;
  const register = registers[Math.floor(random() * registers.length)]!;
  const chance = random();
  const call_us = context.now_us();
  const time = Date.now() / 1000;
  const common = { client, call_us };

  if (chance < write_share) {
    const value = context.nextValue();
    const answer = await change(context, connections, node, writeCommand(register, value, time));
    const outcome = answer.outcome === 'refused' ? 'fail' : answer.outcome;
    context.record({ ...common, op: 'write', key: osKey(register), value, ...ending(context, outcome) });
    return outcome;
  }
  if (chance < write_share + cas_share) {
    const value = context.nextValue();
    const expected = seen.get(register) ?? initial_value;
    const answer = await change(context, connections, node, casCommand(register, expected, value, time));
    const done = answer.outcome === 'ok';
    if (done) seen.set(register, value);
    const outcome = answer.outcome === 'refused' ? 'ok' : answer.outcome;
    const cas = { ...common, op: 'cas', key: tagKey(register), value, expected } as const;
    context.record({ ...cas, ...(outcome === 'ok' ? { result: done } : {}), ...ending(context, outcome) });
    // If the compare-and-set found another value, read the register to learn its current value.
    return outcome === 'ok' && !done ? read(context, connections, client, node, register) : outcome;
  }
  return read(context, connections, client, node, register);
}

function ending(context: RunContext, outcome: Outcome): Pick<HistoryRecord, 'return_us' | 'outcome'> {
  return { return_us: outcome === 'unknown' ? null : context.now_us(), outcome };
}

async function read(
  context: RunContext,
  connections: Connections,
  client: number,
  node: LabNode,
  register: Register,
): Promise<Outcome> {
  const call_us = context.now_us();
  const answer = await call(context, connections, node, (api) =>
    api.call('query', readParams(register), { timeout_ms: call_timeout_ms }),
  );
  const both = { client, op: 'read', call_us } as const;
  if (answer.outcome !== 'ok') {
    // A read has no effect, so it is recorded as failed even if its outcome is unknown.
    for (const key of [osKey(register), tagKey(register)])
      context.record({ ...both, key, return_us: context.now_us(), outcome: 'fail' });
    return 'fail';
  }
  const { rows } = answer.value as { readonly rows: readonly Record<string, unknown>[] };
  const { os, tag } = valuesOf(rows[0]!);
  if (typeof tag === 'number') context.seen.set(register, tag);
  const end = ending(context, 'ok');
  context.record({ ...both, key: osKey(register), result: os, ...end });
  context.record({ ...both, key: tagKey(register), result: tag, ...end });
  return 'ok';
}

/** Reads a register through `node` and records the read. It retries for up to 60 s. */
export async function readSurely(context: RunContext, node: LabNode, register: Register): Promise<void> {
  const connections = new Connections();
  const deadline_us = context.now_us() + 60_000_000;
  try {
    const client = context.nextClient();
    while ((await read(context, connections, client, node, register)) !== 'ok') {
      if (context.now_us() > deadline_us)
        throw new Error(`${node.name} still does not answer reads 60 s after all faults were removed`);
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
  } finally {
    connections.closeAll();
  }
}

function change(
  context: RunContext,
  connections: Connections,
  node: LabNode,
  command: ReturnType<typeof writeCommand>,
): Promise<Answer> {
  return call(context, connections, node, (api) =>
    api.call('test.propose', { command }, { timeout_ms: call_timeout_ms }),
  );
}

async function call(
  context: RunContext,
  connections: Connections,
  node: LabNode,
  act: (api: ApiClient) => Promise<unknown>,
): Promise<Answer> {
  const connection = connections.get(node);
  let api: ApiClient;
  try {
    api = await connection;
  } catch (error) {
    if (!(error instanceof ApiCallError)) throw error;
    connections.drop(node, connection);
    context.onError('no connection');
    return { outcome: 'fail' };
  }
  try {
    return { outcome: 'ok', value: await act(api) };
  } catch (error) {
    if (!(error instanceof ApiCallError)) throw error;
    // The only expected refusal is that of a compare-and-set, whose old tag does not exist.
    if (error.code === 'not-found') return { outcome: 'refused' };
    context.onError(error.code);
    if (not_done.has(error.code)) return { outcome: 'fail' };
    if (error.code === 'invalid' || error.code === 'exists')
      throw new Error(`${node.name} rejected a valid operation: ${error.message}`, {
        cause: error,
      });
    connections.drop(node, connection);
    return { outcome: 'unknown' };
  }
}
