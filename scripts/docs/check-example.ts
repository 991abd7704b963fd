/**
 * Checks whether a command line from the manual or from a message is valid, without a cluster. Most values
 * are parsed only by a command's action or by the agent. The action therefore runs against a fake agent that
 * refuses everything, and the real agent's parsers then check the requests that it received.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, CommanderError } from 'commander';
import { allPrograms, createProgram, firstWord, groups, registerGroups } from '../../cli/command-line.ts';
import { expandOptionPrefixes, ganetiProgram } from '../../cli/ganeti/program.ts';
import type { World } from '../../cli/htools/program.ts';
import { programs as htools } from '../../cli/htools/programs.ts';
import { converterProgram } from '../../cli/ovf/converter.ts';
import { exit_status } from '../../cli/runtime/exit-status.ts';
import type { Wrap } from '../../cli/runtime/register.ts';
import { processTerminal, type Terminal } from '../../cli/runtime/terminal.ts';
import { type FakeAgent, type RunOptions, type RunResult, runCli } from '../../cli/testing/fake-agent.ts';
import { default_ipolicy } from '../../src/config/cluster/ipolicy.ts';
import { default_beparams } from '../../src/config/defaults.ts';
import type { OpInput } from '../../src/config/model.ts';
import { parseAgentOptions } from '../../src/node/base/agent-options.ts';
import { api_methods } from '../../src/node/services/api/api-methods.ts';
import type { ApiMethods } from '../../src/node/services/api/api-types.ts';
import { parseFilter } from '../../src/node/services/query/filter-text.ts';
import { fieldsOf, prepareQuery } from '../../src/node/services/query/query.ts';
import { parseCreate } from '../../src/ops/opcodes/instance/create/create-params.ts';
import { opcodes } from '../../src/ops/opcodes/registry.ts';
import { policySubject, policyViolations } from '../../src/ops/planning/policy-check.ts';
import { within } from '../../src/runtime/within.ts';
import { unknown_value, type Words } from './examples.ts';

const silent: Terminal = { ...processTerminal(), columns: 80, out: () => undefined, err: () => undefined };
/** The input for commands that read a secret. It is valid both as a password and as an age key. */
const secret = `AGE-SECRET-KEY-1${'Q'.repeat(58)}\n`;
const wrap: Wrap = () => async () => undefined;

/** Commander keeps the values that it has parsed, so every line needs a new program. */
async function programFor([name = '', ...argv]: Words): Promise<Command> {
  const program = createProgram(silent);
  if (name !== 'skein') return ganetiProgram(name, { program, groups, wrap, asked: null });
  await registerGroups(program, wrap, firstWord(argv));
  return program;
}

/** The command that a line would run. @throws CommanderError if the line is refused, or only asks for help */
async function commandRunBy(words: Words): Promise<Command> {
  const program = await programFor(words);
  const argv = words[0] === 'skein' ? words.slice(1) : expandOptionPrefixes(program, words.slice(1));
  return new Promise((resolve, reject) => {
    // This hook never resolves, because the later hooks could already have side effects.
    program.hook('preAction', (_program, command) => new Promise(() => resolve(command)));
    program.parseAsync([...argv], { from: 'user' }).catch(reject);
  });
}

const pathOf = (command: Command): string =>
  command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();

const all_programs = allPrograms(silent);

/**
 * Removes the rest of the sentence that follows a command. The sentence resumes at the first plain word that
 * the command does not need.
 */
export async function withoutProse(words: Words): Promise<Words> {
  const program = (await all_programs).find((each) => each.name() === words[0]);
  if (!program) return words;
  let command = program;
  let given = 0;
  for (let at = 1; at < words.length; at++) {
    const word = words[at]!;
    const child = command.commands.find((each) => [each.name(), ...each.aliases()].includes(word));
    const option = [...command.options, ...program.options].find(({ short, long }) =>
      [short, long].includes(word),
    );
    const is_prose =
      /^(a|after|and|as|at|before|first|for|from|here|if|in|on|or|then|there|to|when|with)$/.test(word);
    const needed = command.registeredArguments.filter(({ required }) => required).length;
    if (child) command = child;
    else if (option?.required) at += 1;
    else if (is_prose || (/^[a-z]+$/.test(word) && command.commands.length === 0 && given >= needed))
      if (word !== unknown_value) return words.slice(0, at);
    if (!child && !word.startsWith('-')) given += 1;
  }
  return words;
}

function checkPolicy(op: OpInput): void {
  const { beparams, disks, nics, ignore_ipolicy, commit, data_source } = parseCreate(op);
  if (ignore_ipolicy || commit || data_source.kind === 'import') return;
  const subject = policySubject(
    { ...default_beparams, maxmem: Number(beparams['memory'] ?? default_beparams.maxmem), ...beparams },
    {
      // The size of an adopted volume or of an image is not known yet.
      disks_mib: disks.map(({ size_mib }) => size_mib || default_ipolicy.std['disk-size']),
      nic_count: nics.length,
      disk_template: op['disk_template'] === 'diskless' ? 'diskless' : 'file',
    },
  );
  const policy = { ...default_ipolicy, 'disk-templates': [subject.disk_template] };
  const violations = policyViolations(subject, policy, 'a new cluster');
  if (violations.length > 0) throw new Error(violations.join('; '));
}

function checkRequest({ method, params }: FakeAgent['requests'][number]): void {
  if (Object.hasOwn(api_methods, method))
    api_methods[method as keyof typeof api_methods].params.parse(params);
  if (method === 'query2') {
    const { what, fields = [], filter = null } = params as ApiMethods['query2']['params'];
    prepareQuery(what, fields, typeof filter === 'string' ? parseFilter(filter) : filter);
    const unknown = fieldsOf(what, fields).find(({ kind }) => kind === 'unknown');
    if (unknown) throw new Error(`unknown field ${unknown.name}`);
  }
  if (method !== 'submit') return;
  for (const op of (params as ApiMethods['submit']['params']).jobs.flatMap(({ ops }) => ops)) {
    opcodes.get(op.OP_ID)!.parse(op);
    if (op.OP_ID === 'OP_INSTANCE_CREATE') checkPolicy(op);
  }
}

/**
 * These commands are not run, because their actions would affect this machine or another one, and not only
 * the fake agent.
 */
const acts_without_agent =
  /^(skein (lab|sim|remote|inventory|host|import (proxmox|libvirt|vmware))|gnt-cluster init)\b/;

async function checkValues(words: Words, command: Command, agent: FakeAgent): Promise<void> {
  const { socket, remote, on } = command.optsWithGlobals();
  if (acts_without_agent.test(pathOf(command)) || (socket ?? remote ?? on) !== undefined) return;
  agent.requests.length = 0;
  // Some options read `-` from the standard input of this process, which may never end.
  const secret_file = join(agent.dir, 'secret');
  writeFileSync(secret_file, secret);
  const argv = words.slice(words[0] === 'skein' ? 1 : 0).map((word) => (word === '-' ? secret_file : word));
  const run = (options: RunOptions): Promise<RunResult> =>
    within(
      (ms, late) => clearTimeout.bind(null, setTimeout(late, ms)),
      runCli(agent.socket, argv, { ...options, input_ends: true, cwd: agent.dir }),
      20_000,
      'the command',
    );
  const first = await run({ input: secret });
  const { status, err } =
    first.status === exit_status.declined ? await run({ tty: true, input: 'y\n' }) : first;
  agent.requests.forEach(checkRequest);
  const [message = ''] = /skein: .*/.exec(err) ?? [];
  if (status === exit_status.usage && !/unknown method|ENOENT|does not exist/.test(message))
    throw new Error(message);
}

async function checkHtool(name: string, argv: Words): Promise<void> {
  const errors: string[] = [];
  const refuse = (): never => {
    throw new Error('no input');
  };
  const world: World = {
    readFile: refuse,
    writeFile: refuse,
    get: refuse,
    openAgent: refuse,
    onSignal: refuse,
    out: () => undefined,
    err: (text: string) => errors.push(text),
    now_ms: () => 0,
  };
  if ((await htools[name]!(argv, world).catch(() => 0)) === exit_status.usage)
    throw new Error(errors.join(''));
}

async function check(words: Words, is_whole: boolean, agent: FakeAgent): Promise<unknown> {
  const [name = '', ...argv] = words;
  if (name === 'burnin') return check(['skein', 'cluster', ...words], is_whole, agent);
  if (name === 'skein' && argv[0] === 'htools' && argv.length > 1)
    return check(argv.slice(1), is_whole, agent);
  if (name in htools) return checkHtool(name, argv);
  if (name === 'skeind') return parseAgentOptions(argv, {});
  if (name === 'ovfconverter')
    return converterProgram()
      .exitOverride()
      .configureOutput({ writeOut: silent.out, writeErr: silent.err })
      .parse(argv, { from: 'user' });
  const command = await commandRunBy(words);
  const given = words.slice(pathOf(command).split(' ').length);
  const has_values = given.some((word) => word !== unknown_value && !/^-[\w-]+$/.test(word));
  return is_whole || has_values ? checkValues(words, command, agent) : null;
}

/** Whether an error names a placeholder, or the option whose value has one. */
function blamesPlaceholder(message: string, words: Words): boolean {
  const placeholder = new RegExp(String.raw`${unknown_value}|\b[A-Z][A-Z_]+\b|…|-\*$|\$\w+`, 'g');
  return words.some((word, at) =>
    (word.match(placeholder) ?? []).some(
      (each) => message.includes(each) || message.startsWith(`skein: ${words[at - 1]}:`),
    ),
  );
}

/**
 * Returns what is wrong with a command line, or null if it is valid. A placeholder, such as `TOKEN`, is
 * accepted as any value.
 * @param is_whole False if the command is part of a sentence, where it may omit arguments and required
 * options.
 */
export async function problemOf(words: Words, is_whole: boolean, agent: FakeAgent): Promise<string | null> {
  try {
    await check(words, is_whole, agent);
    return null;
  } catch (error) {
    const { message } = error as Error;
    if (error instanceof CommanderError) {
      if (error.exitCode === 0 || (!is_whole && error.code === 'commander.help')) return null;
      const option = /^error: required option '(-[\w-]+)/.exec(message)?.[1];
      if (!is_whole && (option || /issingArgument$/.test(error.code)))
        return problemOf([...words, ...(option ? [option] : []), unknown_value], false, agent);
    }
    if (!is_whole && /no (instance|disk) was given/.test(message)) return null;
    return blamesPlaceholder(message, words) ? null : message;
  }
}
