/**
 * The rows of the table of remedies, and how one of them is tried in a lab with a real cluster's defaults.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { LabOptions } from '../../../../cli/lab/lab.ts';
import { withoutProse } from '../../../../scripts/docs/check-example.ts';
import { commandsInMessage, type Words } from '../../../../scripts/docs/examples.ts';
import type { Problem } from '../../../../src/node/services/health/health-types.ts';
import { type Lab, patience_ms, waitUntil } from '../../support.ts';
import { prepare, readersLab, type } from '../reader.ts';

/** A command without the leading `skein`, or a function. */
export type Step = string | ((lab: Lab) => unknown);

/** One way to cause a problem and to end it. The problem's own command is always run. */
export interface Trial {
  readonly when: string;
  readonly lab?: LabOptions;
  readonly cause: readonly Step[];
  /** What `cluster verify` must print. */
  readonly verify: RegExp;
  /** Picks a further command from the problem's sentences, or from the output of its command. */
  readonly advice?: RegExp;
  /** What the problem asks for in words, such as starting a host. */
  readonly action?: readonly Step[];
}

export type Row =
  | readonly Trial[]
  /** Another test causes the fault and ends it. The path begins at the project's root. */
  | { readonly tested_in: string }
  /** Says why no test in a lab causes the problem and ends it. */
  | { readonly untested: string };

/** These commands exit with status 1 if they find a problem. */
const diagnoses = /^(cluster (verify|capacity)|instance (why|verify-disks)|status)/;

async function perform(lab: Lab, steps: readonly Step[]): Promise<void> {
  for (const step of steps) await (typeof step === 'string' ? prepare(lab, step) : step(lab));
}

/** Runs a recommended command, and returns all that it prints. */
async function follow(lab: Lab, [program, ...args]: Words): Promise<string> {
  assert.equal(program, 'skein', "Ganeti's programs are not on the PATH of a host");
  const { code, stdout, stderr } = await type(lab, args);
  const is_diagnosis =
    code === 1 && diagnoses.test(args.join(' ')) && (stdout !== '' || / differ/.test(stderr));
  assert.ok(code === 0 || is_diagnosis, `skein ${args.join(' ')} exits with ${code}: ${stdout}${stderr}`);
  return stdout + stderr;
}

async function remedy(lab: Lab, { text, next, command }: Problem, trial: Trial): Promise<void> {
  const said = [text, next];
  for (const words of commandsInMessage(command ?? '')) said.push(await follow(lab, words));
  if (trial.advice !== undefined) {
    const commands = await Promise.all(commandsInMessage(said.join('\n')).map(withoutProse));
    const advised = commands.find((words) => trial.advice!.test(words.join(' ')));
    assert.ok(advised, `nothing recommends ${trial.advice}: ${said.join('\n')}`);
    await follow(lab, advised);
  }
  await perform(lab, trial.action ?? []);
}

export async function tryRemedy(t: TestContext, kind: string, trial: Trial): Promise<void> {
  const lab = await readersLab(t, trial.lab);
  let listed: readonly Problem[] = [];
  async function find(): Promise<Problem | undefined> {
    listed = (await lab.node('n1').call('health', {})).problems;
    return listed.find((problem) => problem.kind === kind);
  }
  // A node without a leader lists nothing else, which does not mean that the problem has ended.
  const hasEnded = async () => !(await find()) && !listed.some((one) => one.kind === 'quorum-lost');
  try {
    await perform(lab, trial.cause);
    await waitUntil(find, 'the problem', 2 * patience_ms, 1_000);
    const { stdout, stderr } = await type(lab, ['cluster', 'verify']);
    assert.match(stdout + stderr, trial.verify);
    const problem = await find();
    assert.ok(problem, 'the problem has ended without its remedy');
    t.diagnostic(`${problem.text} ${problem.next} ${problem.command ?? ''}`);
    await remedy(lab, problem, trial);
    await waitUntil(hasEnded, 'the end of the problem', 2 * patience_ms, 1_000);
  } catch (error) {
    for (const { id, text } of listed) t.diagnostic(`listed: ${id}: ${text}`);
    throw error;
  }
}
