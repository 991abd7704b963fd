/**
 * Checks that Skein knows every command, option, opcode, field and API resource in the tables of a real
 * Ganeti. It does not check their behavior.
 */
import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { Command } from 'commander';
import { createProgram, groups } from '../../../cli/command-line.ts';
import { ganetiProgram } from '../../../cli/ganeti/program.ts';
import { processTerminal } from '../../../cli/runtime/terminal.ts';
import { default_beparams, default_ndparams, default_nicparams } from '../../../src/config/defaults.ts';
import { default_hvparams } from '../../../src/config/hypervisors/index.ts';
import type { Params } from '../../../src/config/model.ts';
import type { QueryKind } from '../../../src/node/services/query/fields/index.ts';
import { resources as queried } from '../../../src/node/services/query/fields/index.ts';
import { resources } from '../../../src/node/services/rapi/resources.ts';
import { opcodes } from '../../../src/ops/opcodes/registry.ts';
import { type Param, paramsOf } from '../../../src/ops/params.ts';
import type { RealGaneti } from './real-ganeti.ts';

interface TheirCommand {
  readonly program: string;
  readonly verb: string;
  readonly least_args: number;
  readonly most_args: number | null;
  /** For each option, whether it takes a value. */
  readonly options: Readonly<Record<string, boolean>>;
}

interface TheirParam {
  readonly name: string;
  readonly required: boolean;
  readonly fallback: unknown;
  /** The possible values, if the parameter is a flag or an enumeration. */
  readonly choices: readonly unknown[];
}

/** Ganeti's tables, as tables.py prints them. */
export interface Tables {
  readonly commands: readonly TheirCommand[];
  readonly opcodes: Readonly<Record<string, readonly TheirParam[]>>;
  readonly fields: Readonly<Record<string, readonly string[]>>;
  readonly resources: readonly { method: string; path: string; renamed: readonly string[] }[];
  readonly defaults: Readonly<Record<string, Params>>;
}

/** One item of Ganeti's tables, and the ways in which Skein's differs. */
export type Finding = readonly [kind: string, name: string, unlike: readonly string[]];

/** Reads the tables by running tables.py with Ganeti's Python modules. */
export async function tablesOf(real: RealGaneti): Promise<Tables> {
  const program = readFileSync(new URL('tables.py', import.meta.url), 'utf8');
  const { code, stdout, stderr } = await real.run(['python3', '-c', program]);
  if (code !== 0) throw new Error(`tables.py ended with ${code}: ${stderr}`);
  return JSON.parse(stdout) as Tables;
}

const unless = (holds: boolean, text: string): readonly string[] => (holds ? [] : [text]);
const sameDefault = (theirs: unknown, ours: unknown): readonly string[] =>
  unless(isDeepStrictEqual(theirs, ours), `default ${JSON.stringify(theirs)}, ours ${JSON.stringify(ours)}`);

function contrastArguments({ least_args, most_args }: TheirCommand, { registeredArguments: ours }: Command) {
  const most = ours.at(-1)?.variadic ? Infinity : ours.length;
  return [
    ...unless(ours.filter(({ required }) => required).length <= least_args, 'needs more arguments'),
    ...unless(most >= (most_args ?? Infinity), 'takes fewer arguments'),
  ];
}

async function findCommand(theirs: TheirCommand): Promise<readonly Finding[]> {
  const { verb } = theirs;
  const name = `${theirs.program} ${verb}`;
  const wrap = () => async () => undefined;
  const called = { program: createProgram(processTerminal()), groups, wrap, asked: verb };
  const program = await ganetiProgram(theirs.program, called);
  const ours = program.commands.find((one) => [one.name(), ...one.aliases()].includes(verb));
  if (!ours) return [['command', name, ['missing']]];
  if (ours.description().startsWith('not supported')) return [['command', name, ['refused']]];
  return [
    ['command', name, contrastArguments(theirs, ours)],
    ...Object.entries(theirs.options).map(([flag, has_value]): Finding => {
      const option = ours.options.find(({ short, long }) => short === flag || long === flag);
      const unlike = option
        ? unless(option.required === has_value, 'differs in taking a value')
        : ['missing'];
      return ['option', `${name} ${flag}`, unlike];
    }),
  ];
}

function contrastParam(theirs: TheirParam, ours: Param<unknown> | undefined): readonly string[] {
  if (!ours) return ['missing'];
  // A parameter that has no effect in Skein (`unused`) needs to accept only its default.
  const values = new Set([
    ...(theirs.required ? [] : [theirs.fallback]),
    ...(ours.unused ? [] : theirs.choices),
  ]);
  const refused = [...values].filter((value) => ours.read(value) === undefined);
  return [
    ...refused.map((value) => `refuses ${JSON.stringify(value)}`),
    ...unless(theirs.required || !ours.required, 'required'),
    ...(theirs.required || ours.required || ours.unused ? [] : sameDefault(theirs.fallback, ours.fallback)),
  ];
}

function findOpcode(id: string, params: readonly TheirParam[]): readonly Finding[] {
  const opcode = opcodes.get(id);
  if (!opcode) return [['opcode', id, ['missing']]];
  // Skein's parser for this opcode has no parameter table, and refuses everything.
  if (id === 'OP_NODE_ADD') return [['opcode', id, ['refused']]];
  const ours = paramsOf(opcode);
  return [
    ['opcode', id, []],
    ...params.map((one): Finding => ['parameter', `${id} ${one.name}`, contrastParam(one, ours[one.name])]),
  ];
}

function findResource({ method, path, renamed }: Tables['resources'][number]): Finding {
  const example = (pattern: string) => pattern.replace(/\{#\w+\}/g, '1').replace(/\{\w+\}/g, 'x');
  const ours = resources.find((one) => one.method === method && example(one.path) === path);
  const { properties = {} } = (ours?.schema?.() ?? {}) as { properties?: object };
  const unlike = ours
    ? renamed.flatMap((name) => unless(name in properties, `takes no ${name}`))
    : ['missing'];
  return ['resource', `${method} ${path}`, unlike];
}

const defaults: Tables['defaults'] = {
  ...default_hvparams,
  be: { ...default_beparams },
  nic: { ...default_nicparams },
  nd: default_ndparams,
};

/** Returns one finding for each item in the tables. */
export async function findAll(tables: Tables): Promise<readonly Finding[]> {
  return [
    ...(await Promise.all(tables.commands.map(findCommand))).flat(),
    ...Object.entries(tables.opcodes).flatMap(([id, params]) => findOpcode(id, params)),
    ...Object.entries(tables.fields).flatMap(([what, names]) =>
      names.map(
        (name): Finding => [
          'field',
          `${what} ${name}`,
          unless(queried[what as QueryKind].fields.has(name), 'missing'),
        ],
      ),
    ),
    ...tables.resources.map(findResource),
    ...Object.entries(tables.defaults).flatMap(([set, values]) =>
      Object.entries(values).map(
        ([key, value]): Finding => ['setting', `${set} ${key}`, sameDefault(value, defaults[set]?.[key])],
      ),
    ),
  ];
}
