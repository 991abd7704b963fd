/**
 * Asks out-of-band programs (Ganeti's interface to BMCs) whether unreachable ("silent") nodes have power, and
 * remembers which have none.
 *
 * A host without power runs nothing, so all guests of the boot that the Raft log had at the time of the query
 * have ended for good. A missing or invalid answer proves nothing and delays nothing. Reachable nodes are not
 * queried. The answer for a node that becomes reachable again is dropped, because its program may be
 * reporting on another machine.
 */
import { Backoff } from '../../../../runtime/backoff.ts';

export interface SilentNode {
  readonly uuid: string;
  readonly name: string;
  /** The node's boot number in the Raft log. */
  readonly boot: number;
  /** The path of the node's out-of-band program, or an empty string if it has none. */
  readonly program: string;
}

export interface PowerProof {
  /** The node's boot with this number has ended, as have all earlier ones. */
  readonly boot: number;
  readonly text: string;
}

export interface PowerWatchDeps {
  now_ms(): number;
  log(level: 'info' | 'warn', message: string, fields?: Record<string, unknown>): void;
  /** Queries the power status with a timeout. Rejects if the program gives no answer. */
  isPowered(program: string, node: string): Promise<boolean>;
}

export interface PowerWatch {
  /** Starts the queries that are due. Call it periodically with all unreachable nodes. */
  look(silent: readonly SilentNode[]): void;
  /**
   * Call it after a power command for the node. It resets the back-off, so that the node is queried again
   * soon.
   */
  askSoon(node_uuid: string): void;
  /** Returns the proofs for the unreachable nodes that have no power, by node UUID. */
  proofs(): ReadonlyMap<string, PowerProof>;
}

const max_parallel_queries = 8;
const first_pause_ms = 1_000;
const max_pause_ms = 30_000;

interface Asked {
  readonly node: SilentNode;
  running: boolean;
  readonly pauses: Backoff;
  next_at_ms: number;
  proof: PowerProof | null;
  /** The last error message, which is kept so that a repeated error is logged only once. */
  problem: string;
}

export function createPowerWatch(deps: PowerWatchDeps): PowerWatch {
  let asked = new Map<string, Asked>();

  function ask(one: Asked): void {
    const { name, boot, program } = one.node;
    one.running = true;
    deps.isPowered(program, name).then(
      (powered) => {
        over(one);
        if (powered || asked.get(one.node.uuid) !== one) return;
        one.proof = { boot, text: `${program} reports that ${name} is powered off` };
        deps.log('warn', 'an unreachable node is powered off', { node: name, boot });
      },
      (error: Error) => {
        over(one);
        if (error.message === one.problem) return;
        one.problem = error.message;
        deps.log('warn', 'cannot read the power status of an unreachable node', {
          node: name,
          error: error.message,
        });
      },
    );
  }

  function over(one: Asked): void {
    one.running = false;
    one.next_at_ms = deps.now_ms() + one.pauses.next();
  }

  return {
    look(silent) {
      const fresh = (node: SilentNode): Asked => ({
        node,
        running: false,
        pauses: new Backoff(first_pause_ms, max_pause_ms),
        next_at_ms: 0,
        proof: null,
        problem: '',
      });
      const next = new Map<string, Asked>();
      for (const node of silent) {
        if (node.program === '') continue;
        const known = asked.get(node.uuid);
        const same = known?.node.boot === node.boot && known.node.program === node.program;
        next.set(node.uuid, same ? known : fresh(node));
      }
      asked = next;
      let running = [...asked.values()].filter((one) => one.running).length;
      for (const one of asked.values()) {
        if (running >= max_parallel_queries) return;
        if (one.running || one.proof !== null || deps.now_ms() < one.next_at_ms) continue;
        running += 1;
        ask(one);
      }
    },
    askSoon(node_uuid) {
      const one = asked.get(node_uuid);
      if (one === undefined) return;
      one.pauses.reset();
      one.next_at_ms = 0;
    },
    proofs: () =>
      new Map([...asked].flatMap(([uuid, { proof }]) => (proof === null ? [] : [[uuid, proof] as const]))),
  };
}
