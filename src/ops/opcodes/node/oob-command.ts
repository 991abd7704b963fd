/**
 * Ganeti's OP_OOB_COMMAND: runs the out-of-band program for each node in turn, on the host that is the leader
 * at that moment. The power state after `power-on` or `power-off` is recorded with the step. It never changes
 * the owner of an instance (docs/reference/repair.md, "Power control").
 *
 * The leader never powers off or power-cycles its own host. A failure for one node is a status in the result,
 * and does not fail the job.
 */
import type { StateView } from '../../../config/api.ts';
import type { Node } from '../../../config/model.ts';
import { fillNdParams, oobProgram } from '../../../config/params.ts';
import type { OobCommand, OobPayload } from '../../../drivers/power/types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import {
  flag,
  integer,
  listOf,
  name,
  nullable,
  number,
  oneOf,
  optional,
  parser,
  wrongInput,
} from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf, findNode, groupOfNode, needNode, nodeLock } from '../common/lookup.ts';

const commands = ['health', 'power-cycle', 'power-off', 'power-on', 'power-status'] as const;
const max_nodes = 1_000;

const parse = parser({
  node_names: optional(listOf(name, max_nodes), []),
  node_uuids: nullable(listOf(name, max_nodes)),
  command: oneOf(...commands),
  timeout: optional(integer(1, 600), 60),
  ignore_status: optional(flag, false),
  power_delay: optional(number(0, 600), 2),
});

interface OobParams {
  /** The nodes to run the command for. An empty list means all nodes. */
  readonly nodes: readonly string[];
  readonly command: OobCommand;
  readonly timeout_ms: number;
  readonly ignore_status: boolean;
  readonly power_delay_ms: number;
}

interface Target {
  readonly uuid: string;
  readonly name: string;
  readonly boot: number;
  readonly program: string;
  readonly powered: boolean;
}

/**
 * Ganeti's result statuses: the value is present, it could not be obtained, or the node has no out-of-band
 * program.
 */
const status = { normal: 0, no_data: 2, unavailable: 3 } as const;
type NodeResult = readonly [readonly [number, string], readonly [number, OobPayload]];

const ends: ReadonlySet<OobCommand> = new Set(['power-off', 'power-cycle']);
const only_asks: ReadonlySet<OobCommand> = new Set(['power-status', 'health']);

export const oobCommand: Opcode<OobParams> = {
  id: 'OP_OOB_COMMAND',
  version: 1,
  rights: 'internal',
  parse(input) {
    const { node_names, node_uuids, command, timeout, ignore_status, power_delay } = parse(input);
    return {
      // As in Ganeti, names take precedence. Otherwise an empty UUID list next to the names would select all
      // nodes.
      nodes: node_names.length > 0 ? node_names : (node_uuids ?? []),
      command,
      timeout_ms: timeout * 1_000,
      ignore_status,
      power_delay_ms: power_delay * 1_000,
    };
  },
  summary: ({ command, nodes }) => summary('OP_OOB_COMMAND', [command, ...nodes].join(',')),
  locks: (given, state) => [
    cluster_shared,
    ...(only_asks.has(given.command) ? [] : wanted(state, given.nodes)).map((uuid) => nodeLock(uuid, true)),
  ],
  async run(ctx: RunContext, given) {
    const targets = await ctx.learn('targets', () => findTargets(ctx, given));
    const results: NodeResult[] = [];
    for (const [at, target] of targets.entries()) {
      if (at > 0 && given.command === 'power-on') await ctx.sleep(`delay-${at}`, given.power_delay_ms);
      results.push([[status.normal, target.name], await runFor(ctx, at, target, given)]);
    }
    return results;
  },
};

function wanted(state: StateView, refs: readonly string[]): readonly string[] {
  if (refs.length === 0) return state.list('nodes').map(({ uuid }) => uuid);
  return [...new Set(refs.map((ref) => findNode(state, ref)?.uuid ?? ref))];
}

function findTargets(ctx: RunContext, { nodes, command, ignore_status }: OobParams): readonly Target[] {
  const leader = ctx.ports.leader();
  const found = wanted(ctx.state, nodes).map((ref) => needNode(ctx.state, ref));
  const named = found.find(({ uuid }) => uuid === leader);
  if (nodes.length > 0 && named !== undefined && ends.has(command))
    throw wrongInput(
      `node ${named.name} is the leader and cannot ${command} itself; first run skein raft transfer, or use its BMC or out-of-band script directly`,
    );
  const meant = ends.has(command) ? found.filter(({ uuid }) => uuid !== leader) : found;
  const online = meant.find(({ offline }) => !offline);
  if (command === 'power-off' && !ignore_status && online !== undefined)
    throw new OpError(
      'OpPrereqError',
      `node ${online.name} was not powered off because it is not marked offline; first run skein node modify ${online.name} --offline yes, or use --ignore-status`,
      'wrong_state',
    );
  return [...meant].sort(byName).map((node) => {
    const group = groupOfNode(ctx.state, node.uuid);
    const filled = group === null ? {} : fillNdParams(clusterOf(ctx.state), group, node);
    const { uuid, boot, powered = true } = node;
    return { uuid, name: node.name, boot, powered, program: oobProgram(filled, node) };
  });
}

/** Sorts numbers by value as Ganeti does, so that n2 comes before n10. */
const byName = (a: Node, b: Node): number => a.name.localeCompare(b.name, 'en', { numeric: true });

async function runFor(
  ctx: RunContext,
  at: number,
  { uuid, name: node_name, boot, program, powered }: Target,
  { command, timeout_ms }: OobParams,
): Promise<NodeResult[1]> {
  if (program === '') return [status.unavailable, null];
  const leader = await ctx.learn(`leader-${at}`, () => ctx.ports.leader());
  const failed = async (why: string): Promise<NodeResult[1]> => {
    await ctx.log(`${command} of node ${node_name}: ${why}`, 'warning');
    return [status.no_data, null];
  };
  if (leader === '' || (leader === uuid && ends.has(command)))
    return failed('skipped, because it has become the leader');
  const args = { program, command, node: uuid, boot: ends.has(command) ? boot : null, timeout_ms };
  try {
    const { ran, payload } = await ctx.step(`${command}-${at}`, leader, 'node.oob', args, {
      commit: ({ ran }) =>
        ran && (command === 'power-on' || command === 'power-off')
          ? [{ type: 'node-set', time: ctx.wall(), uuid, changes: { powered: command === 'power-on' } }]
          : [],
    });
    if (!ran && command === 'power-off') return failed('skipped, because it has rebooted in the meantime');
    await report(ctx, node_name, powered, payload);
    return [status.normal, payload];
  } catch (error) {
    if (error instanceof OpError) return failed(error.message);
    throw error;
  }
}

/** Logs warnings for health problems, and for a power state that differs from the recorded one. */
async function report(ctx: RunContext, name: string, powered: boolean, payload: OobPayload): Promise<void> {
  if (payload === null) return;
  if (!('powered' in payload)) {
    for (const [item, state] of payload)
      if (state === 'WARNING' || state === 'CRITICAL')
        await ctx.log(`${item} of node ${name} has the status ${state}`, 'warning');
  } else if (payload.powered !== powered) {
    const words = (on: boolean) => (on ? 'powered on' : 'powered off');
    await ctx.log(
      `node ${name} is ${words(payload.powered)}, but is recorded as ${words(powered)}; to correct the record: skein node modify ${name} --node-powered ${payload.powered ? 'yes' : 'no'}`,
      'warning',
    );
  }
}
