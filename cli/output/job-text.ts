/** Formats the errors and log lines of jobs, using only the job object. */

import type { JobOp, OpInput, OpStatus } from '../../src/config/model.ts';
import { hintFor } from '../../src/errors/advice.ts';
import { opErrorInfo } from '../../src/errors/received.ts';
import { namesCommand } from '../../src/errors/released-messages.ts';

const final_states: ReadonlySet<OpStatus> = new Set(['success', 'error', 'canceled']);

export function isFinal(status: OpStatus): boolean {
  return final_states.has(status);
}

/**
 * Returns the message and Ganeti's error code of a failed opcode (one operation of a job), from its result
 * `[class, [message, code]]`.
 */
export function opFailure({ result }: JobOp): { readonly message: string; readonly code: string } {
  if (!Array.isArray(result)) return { message: String(result ?? 'no reason given'), code: '' };
  const parts: unknown = result[1];
  if (!Array.isArray(parts)) return { message: String(parts ?? result[0]), code: '' };
  return { message: String(parts[0]), code: String(parts[1] ?? '') };
}

/** Returns `message (code)`. It is used by the `gnt-*` programs, whose users know Ganeti's error codes. */
export function opError(op: JobOp): string {
  const { message, code } = opFailure(op);
  return code === '' ? message : `${message} (${code})`;
}

/**
 * Returns a hint on what to try after an opcode has failed, or '' if its error message says all there is to
 * say.
 */
export function opAdvice(op: JobOp, job: number): string {
  const { message, code } = opFailure(op);
  if (namesCommand(message)) return '';
  const info = opErrorInfo(op);
  // An agent of an earlier release does not say which instance must be stopped, so take the name from the
  // opcode.
  const instance = String(op.input['instance_name'] ?? '');
  const hint = hintFor(
    info.reason === 'instance-running' ? { ...info, fields: { instance, ...info.fields } } : info,
  );
  if (hint !== undefined) return hint;
  switch (code) {
    case 'insufficient_resources':
    case 'temp_insufficient_resources':
      if (op.input['skein_devices'] !== undefined)
        return 'skein device pool list to see the free devices, or skein node list for the free memory';
      return 'skein node list to see the free memory, or skein storage pool list for the disk space';
    case 'unknown_entity':
    case 'already_exists':
    case 'resource_not_unique':
    case 'wrong_input':
      return '';
    case 'wrong_state':
      return stateAdvice(op.input);
    default:
      return `skein job info ${job}`;
  }
}

function stateAdvice({ OP_ID, instance_name, node_name }: OpInput): string {
  if (OP_ID === 'OP_INSTANCE_CREATE') return '';
  if (typeof instance_name !== 'string')
    return typeof node_name === 'string' ? `skein node info ${node_name}` : '';
  // `skein instance why` explains only why an instance is not running, so it is suggested only after a failed
  // start.
  const starts = OP_ID === 'OP_INSTANCE_STARTUP' || OP_ID === 'OP_INSTANCE_REBOOT';
  return `skein instance ${starts ? 'why' : 'info'} ${instance_name}`;
}

/** Returns the text of a job log entry, which may be a string or structured data. */
export function logText(text: unknown): string {
  if (typeof text === 'string') return text;
  const { disks } = (text ?? {}) as { readonly disks?: unknown };
  // This entry belongs to the import of an instance from another cluster. Its other fields are only for the
  // program that moves the instance.
  if (Array.isArray(disks))
    return `disks are expected at ${disks.map(([host, port]: unknown[]) => `${host}:${port}`).join(', ')}`;
  return JSON.stringify(text);
}
