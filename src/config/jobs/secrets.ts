/**
 * Parameters of opcodes that nobody is to read: in the log and in the state their values are sealed for the
 * cluster's nodes (src/node/base/secrets/cluster-key.ts), and whoever asks is shown `<redacted>`, as by
 * Ganeti. Pure.
 */
import { redacted } from '../../text/redact.ts';
import type { Job, JobOp, OpInput, Params } from '../model.ts';

export { redacted };

type Scalar = Params[string];
/** `name` is the parameter of the opcode that the value is in, and `key` is the value's own name there. */
type Change = (value: NonNullable<Scalar>, name: string, key: string) => Scalar;

const private_names = [
  'osparams_private',
  'osparams_secret',
  'osparams_private_cluster',
  'cluster_domain_secret',
  'rapi_pem_secret',
  's3_key_secret',
  'encryption_key_secret',
] as const;

function changed(value: unknown, name: string, change: Change, own_key = ''): unknown {
  if (value === null || value === undefined) return value;
  if (typeof value !== 'object') return change(value as NonNullable<Scalar>, name, own_key);
  return Object.fromEntries(
    Object.entries(value).map(([key, one]) => [key, changed(one, name, change, key)]),
  );
}

/**
 * An opcode with every such value replaced, those of the opcodes within it too. The same object where there
 * is none.
 */
export function mapSecrets(op: OpInput, change: Change): OpInput {
  const found: Record<string, unknown> = {};
  for (const name of private_names) if (op[name] != null) found[name] = changed(op[name], name, change);
  // Of OP_INSTANCE_MULTI_ALLOC; elsewhere they are names.
  const { instances } = op as { readonly instances?: unknown };
  if (Array.isArray(instances)) {
    const inner = instances.map((one: unknown) =>
      typeof one === 'object' && one !== null ? mapSecrets(one as OpInput, change) : one,
    );
    if (inner.some((one, at) => one !== instances[at])) found.instances = inner;
  }
  return Object.keys(found).length === 0 ? op : { ...op, ...found };
}

/** As it may be shown, and as it is kept once its job has ended. */
export const withoutSecrets = (op: OpInput): OpInput => mapSecrets(op, () => redacted);

/** A job as it may be shown. The same object where nothing is secret. */
export function shownJob(job: Job): Job {
  const ops = job.ops.map((op): JobOp => {
    const input = withoutSecrets(op.input);
    return input === op.input ? op : { ...op, input };
  });
  return ops.some((op, at) => op !== job.ops[at]) ? { ...job, ops } : job;
}

/** A set of private parameters as it may be shown: only their names. */
export const redactedParams = (params: Params | undefined): Params =>
  Object.fromEntries(Object.keys(params ?? {}).map((key) => [key, redacted]));
