/** The jobs of each step of `ha protect`, and their preview. */
import { templatesWhere, usesDiskGate } from '../../../../config/disk-templates.ts';
import type { OpInput } from '../../../../config/model.ts';
import { needNode } from '../../../../ops/opcodes/common/lookup.ts';
import { toPower } from '../../../../ops/preview/intentions.ts';
import type { Effect, Preview } from '../../../../ops/preview/preview-types.ts';
import { OpError } from '../../../../ops/types.ts';
import type { Named } from '../../../../placement/maintenance/maintenance-plan.ts';
import type { ProtectStep, ProtectStepKind } from './protect-types.ts';

export interface StepSettings {
  readonly shutdown_timeout_s: number;
  /** Whether the job of a conversion names the secondary node, which not every caller may do. */
  readonly names_secondary: boolean;
}

const mirror_template: string = templatesWhere(usesDiskGate)[0]!;

/** @param to The name of the node that the step's preview has chosen. Without it, placement chooses. */
function jobsOf(
  kind: ProtectStepKind,
  { name, uuid }: Named,
  { shutdown_timeout_s: timeout, names_secondary }: StepSettings,
  to?: string,
): ProtectStep['jobs'] {
  const op = (OP_ID: string, params: object = {}): OpInput => ({
    OP_ID,
    instance_name: name,
    instance_uuid: uuid,
    ...params,
  });
  const convert = op('OP_INSTANCE_SET_PARAMS', {
    disk_template: mirror_template,
    ...(to && names_secondary && { remote_node: to }),
  });
  switch (kind) {
    case 'add-replica':
      return [
        [op('OP_INSTANCE_REPLACE_DISKS', { mode: 'replace_new_secondary', ...(to && { remote_node: to }) })],
      ];
    case 'sync':
      return [[op('OP_INSTANCE_AWAIT_SYNC')]];
    case 'convert-live':
      return [[convert]];
    case 'migrate':
      return [[op('OP_INSTANCE_MIGRATE', { allow_failover: false, ...(to && { target_node: to }) })]];
    case 'restart':
      return [[op('OP_INSTANCE_REBOOT', { reboot_type: 'full', shutdown_timeout: timeout })]];
    case 'convert':
      // The start is queued at once as a job of its own, so the guest comes back even if the conversion fails
      // or the client dies.
      return [
        [op('OP_INSTANCE_SHUTDOWN', { timeout }), convert],
        [op('OP_INSTANCE_STARTUP', { depends: [[-1, ['success', 'error', 'canceled']]] })],
      ];
  }
}

export interface Previewed {
  readonly step: ProtectStep;
  /** The preview that goes on after the step. */
  readonly after: Preview;
  /** Why the step would fail as things are now, although that may pass while its job waits. */
  readonly obstacle?: OpError;
}

/** Previews a step, and leaves `before` as it is. Resolves to the error if the step would be refused. */
export async function previewStep(
  before: Preview,
  kind: ProtectStepKind,
  guest: Named,
  settings: StepSettings,
): Promise<Previewed | OpError> {
  const firstJob = (of: ProtectStepKind) => jobsOf(of, guest, settings)[0]!;
  const after = before.fork();
  // A guest is stopped only if it could start again.
  const error =
    (kind === 'convert' ? await before.fork().job(firstJob('restart')) : null) ??
    (await after.job(firstJob(kind)));
  if (error instanceof OpError && kind !== 'sync') return error;
  if (kind === 'sync') after.cluster.setInSync(guest.uuid);
  if (kind === 'convert') await toPower(guest.uuid, 'start')(after);
  const effects = after.effects.slice(before.effects.length);
  const has = (...kinds: readonly Effect['kind'][]) => effects.some((each) => kinds.includes(each.kind));
  const to = effects.find((each) => each.to !== undefined)?.to;
  const step = {
    instance: guest.name,
    kind,
    text: sentenceOf(effects, guest),
    migrates: has('migrate'),
    restarts: has('restart', 'stop'),
    deletes: has('delete'),
    jobs: jobsOf(kind, guest, settings, to && needNode(after.cluster.state, to).name),
  };
  return { step, after, ...(error && { obstacle: error }) };
}

function sentenceOf(effects: readonly Effect[], { name }: Named): string {
  const text =
    effects.map((effect) => effect.text).join(', then ') ||
    `wait until the replicas of instance ${name} are in sync`;
  return `${text[0]!.toUpperCase()}${text.slice(1)}.`;
}
