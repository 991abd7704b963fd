/** How an opcode declares who may submit it. `src/node/services/access` evaluates the declarations. */
import type { RightKind, RightVerb } from '../config/access/api-token.ts';
import type { StateView } from '../config/api.ts';
import type { OpInput } from '../config/model.ts';

/** The kinds of objects for which a right can be limited to certain names. */
export type NamedKind = Exclude<RightKind, 'cluster' | 'job'>;

/** The checks of `src/node/services/access`, bound to the caller. Each throws if a right is missing. */
export interface RightsCheck {
  readonly state: StateView;
  needAll(kind: RightKind, verb: RightVerb, what: string): void;
  needName(kind: NamedKind, verb: RightVerb, name: unknown): void;
  needParams(op: OpInput, allowed: readonly string[]): void;
  pinned(kind: NamedKind, verb: RightVerb, word: unknown): unknown;
  pinnedDisks(op: OpInput): unknown;
  mayAll(kind: RightKind, verb: RightVerb): boolean;
  permitOp(op: OpInput): OpInput;
}

/**
 * Checks the caller's rights. It throws if one is missing, and otherwise returns the opcode to submit. The
 * opcode's parameters have not been validated yet.
 */
type Permit = (check: RightsCheck, op: OpInput) => OpInput;

interface ObjectRights {
  /**
   * The caller needs the right `kind:verb`, such as `instance:modify`, for the object that the parameter
   * `KIND_name` names.
   */
  readonly kind: NamedKind;
  readonly verb: RightVerb;
  /**
   * The parameters that this right covers. Any other one needs `cluster:modify` unless it has its default
   * value, because parameters can reach other objects (`instance_uuid`, `src_path`) and the hosts themselves
   * (`hvparams`, `ndparams`).
   */
  readonly params?: readonly string[];
  /**
   * Set if the parameter `new_name` names a copy and not a renamed object. The caller then needs the right
   * `export` for the original instead of `remove`.
   */
  readonly copies?: true;
  /** Makes further checks. */
  readonly permit?: Permit;
}

/** For an opcode that has no parameter `KIND_name`. Nothing but `permit` is checked. */
interface CustomRights {
  /** Whether `POST /skein/v1/jobs` accepts the opcode. */
  readonly public: boolean;
  readonly permit: Permit;
}

/**
 * What a token or a user needs in order to submit an opcode. Both `cluster` and `internal` need
 * `cluster:modify`. `POST /skein/v1/jobs` refuses an `internal` opcode, but one of Ganeti's routes may submit
 * it.
 */
export type OpRights = 'internal' | 'cluster' | ObjectRights | CustomRights;

/**
 * The rights of a query whose parameter `list` names the objects to read. A query without names covers all
 * objects of the kind, and so needs the right to read them all.
 */
export const readsListed = (kind: NamedKind, list: string): OpRights => ({
  public: false,
  permit(check, op) {
    const words = op[list];
    if (Array.isArray(words) && words.length > 0)
      return { ...op, [list]: words.map((word: unknown) => check.pinned(kind, 'read', word)) };
    check.needAll(kind, 'read', `all ${list}`);
    return op;
  },
});
