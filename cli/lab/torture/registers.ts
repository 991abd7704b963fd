/**
 * The registers that the torture test reads and writes. Each is a stopped instance with two fields. Both
 * fields are in the replicated state, are changed by a single command, and are read by ordinary queries.
 *
 *     NAME/os   The OS parameter `v`, which is written unconditionally.
 *     NAME/tag  The instance's only tag, `vN`. Replacing a tag fails if the old
 *               tag is missing, so this provides compare-and-set.
 */

import { randomUUID } from 'node:crypto';
import type { Command } from '../../../src/config/commands.ts';
import { template_without_disks } from '../../../src/config/disk-templates.ts';
import type { OpInput } from '../../../src/config/model.ts';
import { hasReason } from '../../../src/errors/error-info.ts';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Lab, LabNode } from '../lab.ts';

export const initial_value = 0;

export interface Register {
  readonly name: string;
  readonly uuid: string;
}

export type QueryParams = ApiMethods['query']['params'];
export type Row = Readonly<Record<string, unknown>>;

export const osKey = (register: Register): string => `${register.name}/os`;
export const tagKey = (register: Register): string => `${register.name}/tag`;

export function writeCommand({ uuid }: Register, value: number, time: number): Command {
  return { type: 'instance-set', time, uuid, if_epoch: null, changes: { osparams: { v: String(value) } } };
}

export function casCommand({ uuid }: Register, expected: number, value: number, time: number): Command {
  return { type: 'tags', time, kind: 'instance', uuid, add: [`v${value}`], remove: [`v${expected}`] };
}

export function readParams({ name }: Register): QueryParams {
  return { resource: 'instance', names: [name], fields: ['osparams', 'tags'] };
}

/**
 * Returns both register values from a query row. A value that no client can have written is returned
 * unchanged, so that the linearizability check rejects it.
 */
export function valuesOf(row: Row): { readonly os: unknown; readonly tag: unknown } {
  const text = (row.osparams as { readonly v?: string } | undefined)?.v;
  const tags = row.tags as readonly string[];
  const [tag = ''] = tags;
  return {
    os: text !== undefined && /^\d+$/.test(text) ? Number(text) : (text ?? null),
    tag: tags.length === 1 && /^v\d+$/.test(tag) ? Number(tag.slice(1)) : tags,
  };
}

/** Submits one job for each opcode and waits for them. Throws unless all succeed. */
async function run(node: LabNode, ops: readonly OpInput[]): Promise<void> {
  const request_id = randomUUID();
  const { jobs } = await node.call('submit', { request_id, jobs: ops.map((op) => ({ ops: [op] })) });
  for (const id of jobs) {
    const job = await node.call('job.watch', { job: id }, { timeout_ms: 120_000, onEvent: () => undefined });
    if (job.status === 'success') continue;
    throw new CliError(
      `job ${id} ended ${job.status}: ${JSON.stringify(job.ops[0]?.result)}`,
      'skein job list',
    );
  }
}

/** Creates `count` instances with ordinary jobs, and sets their registers to {@link initial_value}. */
export async function makeRegisters(lab: Lab, count: number): Promise<readonly Register[]> {
  const [node] = lab.nodes;
  if (!node) throw new CliError('the lab has no nodes', 'skein lab down');
  const run_name = randomUUID().slice(0, 8);
  const names = Array.from({ length: count }, (_, at) => `torture-${run_name}-${at}`);
  await run(
    node,
    names.map((name, at) => ({
      OP_ID: 'OP_INSTANCE_CREATE',
      instance_name: name,
      mode: 'create',
      disk_template: template_without_disks,
      disks: [],
      nics: [],
      pnode: lab.nodes[at % lab.nodes.length]!.name,
      beparams: { maxmem: 64, minmem: 64 },
      start: false,
    })),
  );
  const { rows } = await node.call('query', { resource: 'instance', names, fields: ['name', 'uuid'] });
  const registers = rows.map((row) => ({ name: String(row.name), uuid: String(row.uuid) }));
  const time = Date.now() / 1000;
  for (const register of registers) {
    const { uuid } = register;
    const tags = {
      type: 'tags',
      time,
      kind: 'instance',
      uuid,
      add: [`v${initial_value}`],
      remove: [],
    } as const;
    for (const command of [writeCommand(register, initial_value, time), tags]) await propose(node, command);
  }
  return registers;
}

async function propose(node: LabNode, command: Command): Promise<void> {
  try {
    await node.call('test.propose', { command });
  } catch (error) {
    if (!hasReason(error, 'unknown-method')) throw error;
    throw new CliError(
      'the agents of this lab were not started in test mode',
      'skein lab down, then SKEIN_TEST=1 skein lab up',
    );
  }
}

export async function removeRegisters(lab: Lab, registers: readonly Register[]): Promise<void> {
  const [node] = lab.nodes;
  if (!node) return;
  await run(
    node,
    registers.map(({ name }) => ({ OP_ID: 'OP_INSTANCE_REMOVE', instance_name: name })),
  );
}
