/** Checks that each host's BMC answers, belongs to that host, and reports healthy hardware. */
import { bmc_identity_item } from '../../../src/text/terms.ts';
import type { Host } from '../plan.ts';
import type { Run } from '../run.ts';

const max_listed = 8;

interface Answers {
  readonly 'power-status': { readonly powered: boolean };
  readonly health: readonly (readonly [item: string, state: string])[];
}

async function ask<C extends keyof Answers>(run: Run, name: string, command: C): Promise<Answers[C]> {
  const { id, ops } = await run.job({ OP_ID: 'OP_OOB_COMMAND', node_names: [name], command });
  const [[, [status, payload]]] = ops[0]!.result as [[unknown, [number, Answers[C]]]];
  if (status === 0) return payload;
  const warning = ops[0]!.log.findLast(([, , kind]) => kind === 'warning')?.[3];
  throw new Error(`${warning ?? 'there is no answer'} (job ${id})`);
}

/** A part that was failing has not been repaired just because it cannot be read now. */
async function refuseKnownFault(run: Run, name: string): Promise<void> {
  const { problems } = await run.ask((session) => session.call('alert.list', {}));
  const known = problems.filter(({ kind, subject }) => kind === 'hardware-failing' && subject.name === name);
  if (known.length > 0) throw new Error(known.map(({ text }) => text).join(' '));
}

/** Resolves with whether the BMC has proved that it belongs to the host. */
async function testBmc(run: Run, name: string): Promise<boolean> {
  if (!(await ask(run, name, 'power-status')).powered)
    throw new Error('the BMC reports that the host is off, so it belongs to another host');
  const items = await ask(run, name, 'health');
  const failing = items.filter(([, state]) => state === 'WARNING' || state === 'CRITICAL');
  if (failing.length > 0)
    throw new Error(`the BMC reports ${failing.map(([item, state]) => `${item}=${state}`).join(', ')}`);
  const unknown = items.filter(([item, state]) => state === 'UNKNOWN' && item !== bmc_identity_item);
  if (unknown.length > 0) {
    await refuseKnownFault(run, name);
    const listed = unknown.slice(0, max_listed).map(([item]) => item);
    const more = unknown.length > max_listed ? ` and ${unknown.length - max_listed} more` : '';
    run.skipped.push(`${listed.join(', ')}${more} on ${name}, because its BMC gives no status for them`);
  }
  return items.some(([item, state]) => item === bmc_identity_item && state === 'OK');
}

export async function testBmcs(run: Run, hosts: readonly Host[]): Promise<void> {
  const names = hosts.map(({ name }) => name);
  const rows = await run.query('node', names, ['name', 'bmc']);
  const having = names.filter((name) => rows.some((row) => row['name'] === name && row['bmc']));
  const lacking = names.filter((name) => !having.includes(name));
  if (lacking.length > 0)
    run.skipped.push(`the BMC of ${lacking.join(', ')}, because none is set (skein node bmc set)`);
  const unconfirmed: string[] = [];
  for (const name of having)
    await run.step({ subject: 'hardware', step: 'BMC', nodes: [name] }, async () => {
      if (!(await testBmc(run, name))) unconfirmed.push(name);
    });
  if (unconfirmed.length > 0)
    run.skipped.push(
      `whether the BMC of ${unconfirmed.join(', ')} belongs to its host, because it has no matching system UUID or serial number`,
    );
  if (having.length > 0)
    run.skipped.push(
      'switching the power, because that stops a host; drain one and run skein node power cycle NODE',
    );
}
