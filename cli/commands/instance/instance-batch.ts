/**
 * `skein instance batch-create`: creates several instances from a JSON file. It accepts the formats of
 * gnt-instance and of the remote API.
 */
import type { Command } from 'commander';
import type { Job, OpInput } from '../../../src/config/model.ts';
import { parseJson } from '../../../src/text/decode.ts';
import { input_limits } from '../../../src/text/input-limits.ts';
import { readTextFileSync } from '../../../src/text/read-file.ts';
import { addExamples } from '../../runtime/examples.ts';
import { exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import { addSubmitOptions, childJobs, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

const example =
  '[{"name": "web1", "disk_template": "file", "disks": [{"size": "1g"}], "nics": [{}], "os": "noop"}]';
/** Maps the key names of the remote API to the names of the opcode's parameters. */
const names: Readonly<Record<string, string>> = { name: 'instance_name', os: 'os_type' };

export function batchCreateOp(text: string, file: string): OpInput {
  let given: unknown;
  try {
    given = parseJson(text);
  } catch (error) {
    throw usageError(`${file} is not valid JSON: ${(error as Error).message}`, example);
  }
  const isObject = (each: unknown) => typeof each === 'object' && each !== null && !Array.isArray(each);
  if (!Array.isArray(given) || !given.every(isObject))
    throw usageError(`${file} must contain a list of objects`, example);
  const instances = (given as readonly Record<string, unknown>[]).map((one) =>
    Object.fromEntries(Object.entries(one).map(([key, value]) => [names[key] ?? key, value])),
  );
  return { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances };
}

function readText(file: string): string {
  try {
    return readTextFileSync(file, input_limits.job_file);
  } catch (error) {
    throw usageError(`${file} cannot be read: ${(error as Error).message}`, '');
  }
}

export function registerBatchCreate(parent: Command, wrap: Wrap): void {
  addSubmitOptions(addExamples(parent.command('batch-create'), 'skein instance batch-create instances.json'))
    .description('create several instances from a JSON file, and plan their placement together')
    .argument('<file>', `a JSON list of instances, such as ${example}`)
    .option('-I, --iallocator <name>', 'allocator that chooses the nodes (default: hail)')
    .action(
      wrap(async (session, file: string, options: SubmitOptions & { readonly iallocator?: string }) => {
        const { iallocator } = options;
        const op = {
          ...batchCreateOp(readText(file), file),
          ...(iallocator === undefined ? {} : { iallocator }),
        };
        const failed: string[] = [];
        const left = (job: Job): readonly number[] => {
          failed.push(...((job.ops[0]?.result as { readonly failed?: string[] } | null)?.failed ?? []));
          return childJobs(job);
        };
        const status = await submitJobs(session, [[op]], options, { left });
        if (failed.length === 0) return status;
        session.terminal.err(`Not created because of insufficient capacity: ${failed.join(', ')}\n`);
        return exit_status.failure;
      }),
    );
}
