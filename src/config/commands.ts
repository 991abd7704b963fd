/**
 * Collects the commands of all subjects (disks, nodes, jobs and so on) that change the replicated state. Each
 * command is validated before it is proposed, and again when it is applied. A command contains its time, its
 * UUIDs and every other nondeterministic value, so applying it is a pure function of the state and the
 * command. If its preconditions do not hold, a command changes nothing and returns the reason.
 */

import * as z from 'zod';
import * as access from './access/commands.ts';
import * as acme from './acme/commands.ts';
import * as alerts from './alerts/commands.ts';
import * as backups from './backups/commands.ts';
import * as cluster from './cluster/commands.ts';
import * as devices from './devices/commands.ts';
import * as disks from './disks/commands.ts';
import * as is from './field-schemas.ts';
import * as firewall from './firewall/commands.ts';
import * as ha from './ha/commands.ts';
import * as images from './images/commands.ts';
import * as instances from './instances/commands.ts';
import * as jobs from './jobs/commands.ts';
import * as lifetimes from './lifetimes/commands.ts';
import * as networks from './networks/commands.ts';
import * as nodes from './nodes/commands.ts';
import * as projects from './projects/commands.ts';
import * as sites from './sites/commands.ts';
import * as snapshots from './snapshots/commands.ts';
import * as storage from './storage/commands.ts';
import { checkShape } from './store/check-shape.ts';
import { type CommandDeclaration, type CommandWith, command, type Subject } from './store/declare-command.ts';
import { mergeUnique } from './store/merge-unique.ts';
import { type Refusal, refuse, shown } from './store/refused.ts';

export type { Refusal };

export const command_version = 1;

export const subjects = [
  access,
  acme,
  alerts,
  backups,
  cluster,
  devices,
  disks,
  firewall,
  ha,
  images,
  instances,
  jobs,
  lifetimes,
  networks,
  nodes,
  projects,
  sites,
  snapshots,
  storage,
] as const satisfies readonly Subject[];

/** Applies all of the commands or none. */
const batch = command({
  level: 1,
  without_cluster: true,
  fields: { commands: is.innerCommands },
  apply: (_draft, { commands }, { applyAll }) => applyAll(commands),
});

const declared = mergeUnique([...subjects.map(({ commands }) => commands), { batch }]);

type Declared = typeof declared;
type Checked<T extends keyof Declared> = CommandWith<Declared[T]['fields'], T>;

// A schema cannot have a type that is derived from itself, so the nested commands get their type here.
interface StepEnd extends Checked<'step-end'> {
  readonly commands: readonly Command[];
}
interface Batch extends Checked<'batch'> {
  readonly commands: readonly Command[];
}
type Simple = Exclude<keyof Declared, 'step-end' | 'batch'>;

export type Command = { [T in Simple]: Checked<T> }[Simple] | StepEnd | Batch;

export type TagKind = Checked<'tags'>['kind'];

export type ApplyResult =
  { readonly ok: true; readonly value: unknown } | { readonly ok: false; readonly error: Refusal };

/** The compiler cannot tell that a command has the fields of the declaration that its type selects. */
export const declarations = declared as unknown as Readonly<
  Record<Command['type'], CommandDeclaration<Record<never, never>>>
>;

/** Whether a cluster at this feature level accepts the command. */
export function levelHasCommand(level: number, type: Command['type']): boolean {
  return declarations[type].level <= level;
}

const schemas: ReadonlyMap<unknown, z.ZodType> = new Map(
  Object.entries(declarations).map(([type, { fields }]) => [
    type,
    z.strictObject({ type: z.literal(type), time: is.time, ...fields }),
  ]),
);

/** Throws `Refused` ('invalid') naming the field, its value and what was expected. */
export function checkCommand(value: unknown): Command {
  const type = typeof value === 'object' && value !== null && 'type' in value ? value.type : undefined;
  const schema = schemas.get(type);
  if (schema === undefined)
    return refuse(
      'invalid',
      `unknown command ${shown(type)}: expected one of ${[...schemas.keys()].join(', ')}`,
    );
  checkShape(schema, value, String(type));
  return value as Command;
}
