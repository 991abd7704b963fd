/** `gnt-debug`: those of Ganeti's debugging commands that make sense for Skein. */
import type { Command } from 'commander';
import type { OpInput } from '../../src/config/model.ts';
import { collect } from '../options/collect.ts';
import { parseWhole } from '../options/key-values.ts';
import { type OsParameterOptions, osParametersOf } from '../options/os-parameters.ts';
import { addListOptions, type ListOptions, printList } from '../output/list.ts';
import { usageError } from '../runtime/exit-status.ts';
import type { Wrap } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../runtime/submit.ts';
import { addAllocatorCommand } from './allocator.ts';
import { readJsonList } from './json-file.ts';
import { repeatEvery } from './repeat.ts';
import { testJobQueue } from './test-jobqueue.ts';

interface DelayOptions extends SubmitOptions {
  readonly master: boolean;
  readonly node?: readonly string[];
  readonly repeat?: string;
  readonly locks: boolean;
}

function delayOp(text: string, { master, node, repeat, locks }: DelayOptions): OpInput {
  const duration = /^\d+(\.\d+)?$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isFinite(duration))
    throw usageError(`invalid duration "${text}": expected a number of seconds`, 'gnt-debug delay 1.5');
  return {
    OP_ID: 'OP_TEST_DELAY',
    duration,
    on_master: master,
    on_nodes: node ?? [],
    repeat: repeat === undefined ? 0 : parseWhole(repeat, '--repeat'),
    no_locks: !locks,
  };
}

const example = '[{"OP_ID": "OP_TEST_DELAY", "duration": 1}]';

async function opcodesIn(path: string): Promise<readonly OpInput[]> {
  const ops = readJsonList(path, example);
  const isOp = (op: unknown): op is OpInput => typeof (op as Partial<OpInput>).OP_ID === 'string';
  if (ops.every(isOp)) return ops;
  throw usageError(`${path}: an opcode has no OP_ID`, example);
}

interface FileOptions extends SubmitOptions {
  readonly opRepeat: string;
  readonly jobRepeat: string;
}

async function submitFiles(session: Session, paths: readonly string[], options: FileOptions) {
  const [ops, jobs] = [options.opRepeat, options.jobRepeat].map((text) => parseWhole(text, '--…-repeat', 1));
  const times = <T>(list: readonly T[], count = 1) => Array.from({ length: count }, () => list).flat();
  const wanted: (readonly OpInput[])[] = [];
  for (const path of paths) wanted.push(times(await opcodesIn(path), ops));
  return submitJobs(session, times(wanted, jobs), options);
}

export function addDebugCommands(debug: Command, wrap: Wrap): void {
  debug.description('test and debug the cluster');
  addAllocatorCommand(debug, wrap);
  addSubmitOptions(debug.command('delay'))
    .description('run a job that only waits')
    .argument('<seconds>')
    .option('--no-master', 'do not wait on the leader')
    .option('-n, --node <node>', 'also wait on this node; can be repeated', collect)
    .option('-r, --repeat <n>', 'number of repetitions')
    .option('-i, --interruptible', 'accepted for compatibility with Ganeti; has no effect')
    .option('-l, --no-locks', 'do not lock the nodes')
    .action(
      wrap((session, text: string, options: DelayOptions) =>
        submitJobs(session, [[delayOp(text, options)]], options),
      ),
    );
  addListOptions(debug.command('locks'))
    .description('list the locks that jobs hold')
    .option('--interval <seconds>', 'repeat at this interval until Ctrl-C')
    .action(
      wrap((session, options: ListOptions & { readonly interval?: string }) => {
        const print = () => printList(session, 'lock', [], options);
        return options.interval === undefined ? print() : repeatEvery(session, options.interval, print);
      }),
    );
  debug
    .command('test-jobqueue')
    .description('test the job queue; leaves a few finished jobs')
    .action(wrap((session) => testJobQueue(session)));
  addSubmitOptions(debug.command('test-osparams'))
    .description('test that secret OS parameters reach a node that can read them')
    .option('--os-parameters-secret <params>', 'key=value,… or @FILE')
    .action(
      wrap((session, options: SubmitOptions & OsParameterOptions) => {
        const { osparams_secret } = osParametersOf(options);
        return submitJobs(session, [[{ OP_ID: 'OP_TEST_OS_PARAMS', osparams_secret }]], options);
      }),
    );
  addSubmitOptions(debug.command('submit-job'))
    .description('submit the opcodes in files, one job per file')
    .argument('<files...>')
    .option('--op-repeat <n>', 'repeat the opcodes of each file this many times', '1')
    .option('--job-repeat <n>', 'submit all files this many times', '1')
    .option('--each', 'accepted for compatibility with Ganeti; has no effect')
    .action(wrap((session, paths: string[], options: FileOptions) => submitFiles(session, paths, options)));
}
