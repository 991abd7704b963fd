/** The types with which opcodes describe their work to a preview. */
import type { RunContext } from '../engine/op-context.ts';
import type { PreviewIn } from './effect-types.ts';

export type { Effect, Refusal, SpaceNeed } from './effect-types.ts';

export type Preview = PreviewIn<RunContext>;

/** Tells a preview what an opcode would do from its first change on. It may return a promise. */
export type Intention = (preview: Preview) => unknown;
