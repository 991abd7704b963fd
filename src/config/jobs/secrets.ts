/**
 * Handles the secret parameters of opcodes. In the Raft log and the state, their values are encrypted for the
 * cluster's nodes (src/node/base/secrets/cluster-key.ts). Clients see `<redacted>` instead, as in Ganeti. The
 * functions have no side effects.
 */
import { redacted } from '../../text/redact.ts';
import type { Job, JobOp, OpInput, Params } from '../model.ts';

export { redacted };

type Scalar = Params[string];
/**
 * Transforms a secret value. `name` is the opcode parameter that contains the value, and `key` is the value's
 * key within that parameter.
 */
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
 * Returns the opcode with `change` applied to every secret value, including those of nested opcodes. Returns
 * the same object if it has no secrets.
 */
export function mapSecrets(op: OpInput, change: Change): OpInput {
  const found: Record<string, unknown> = {};
  for (const name of private_names) if (op[name] != null) found[name] = changed(op[name], name, change);
  // In OP_INSTANCE_MULTI_ALLOC, `instances` holds nested opcodes. In other opcodes it holds names.
  const { instances } = op as { readonly instances?: unknown };
  if (Array.isArray(instances)) {
    const inner = instances.map((one: unknown) =>
      typeof one === 'object' && one !== null ? mapSecrets(one as OpInput, change) : one,
    );
    if (inner.some((one, at) => one !== instances[at])) found.instances = inner;
  }
  return Object.keys(found).length === 0 ? op : { ...op, ...found };
}

/**
 * Returns the opcode with its secrets redacted. This form is shown to clients, and is stored once the job has
 * ended.
 */
export const withoutSecrets = (op: OpInput): OpInput => mapSecrets(op, () => redacted);

/** Returns the job with its secrets redacted, or the same object if it has none. */
export function shownJob(job: Job): Job {
  const ops = job.ops.map((op): JobOp => {
    const input = withoutSecrets(op.input);
    return input === op.input ? op : { ...op, input };
  });
  return ops.some((op, at) => op !== job.ops[at]) ? { ...job, ops } : job;
}

/** Returns private parameters with their values redacted, so that only their names are shown. */
export const redactedParams = (params: Params | undefined): Params =>
  Object.fromEntries(Object.keys(params ?? {}).map((key) => [key, redacted]));
