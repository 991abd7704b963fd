/**
 * Defines recipes. A recipe generates a random job that contains one particular opcode, preceded by the
 * opcodes that create what it needs.
 */
import type { StateView } from '../../../src/config/api.ts';
import type { Instance, OpInput } from '../../../src/config/model.ts';
import type { Knobs } from '../../kit/knobs.ts';

/** The objects that a generated job works on. The name fields are spelled like the parameters of opcodes. */
export interface Subject {
  readonly state: StateView;
  readonly knobs: Knobs;
  readonly instance: Instance;
  readonly instance_name: string;
  readonly node_name: string;
  /** One of a few names for new instances. It may be taken. */
  readonly new_name: string;
  /** The IDs of the instance's backups. */
  readonly backup_ids: readonly string[];
}

export type Params = { readonly [name: string]: unknown };

export interface Recipe {
  readonly id: string;
  draw(subject: Subject): readonly OpInput[];
}

/** Puts other ops before or after an op. */
export type Frame = (subject: Subject, main: OpInput) => readonly OpInput[];

/** @param name the opcode without `OP_` */
export const op = (name: string, params: Params = {}): OpInput => ({ OP_ID: `OP_${name}`, ...params });

export function recipe(
  name: string,
  params: Params | ((subject: Subject) => Params) = {},
  frame: Frame = (_subject, main) => [main],
): Recipe {
  return {
    id: `OP_${name}`,
    draw: (subject) => frame(subject, op(name, typeof params === 'function' ? params(subject) : params)),
  };
}

/** A recipe whose op also has the parameter `instance_name`. */
export function onInstance(
  name: string,
  params: (subject: Subject) => Params = () => ({}),
  frame?: Frame,
): Recipe {
  return recipe(name, (subject) => ({ instance_name: subject.instance_name, ...params(subject) }), frame);
}

export const whileStopped: Frame = ({ instance_name }, main) => [
  op('INSTANCE_SHUTDOWN', { instance_name, timeout: 2 }),
  main,
  op('INSTANCE_STARTUP', { instance_name }),
];

/** Runs the job of `creator` first, unless what it creates exists. */
export function needing(exists: (subject: Subject) => boolean, creator: Recipe, frame?: Frame): Frame {
  return (subject, main) => [
    ...(exists(subject) ? [] : creator.draw(subject)),
    ...(frame?.(subject, main) ?? [main]),
  ];
}
