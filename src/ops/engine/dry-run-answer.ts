/** What a dry run without a job has found. The web interface uses this type. */
import type { ErrorInfo } from '../../errors/error-info.ts';

export interface DryRunAnswer {
  /** It is `unknown` if the checks could not be finished now. The job may succeed all the same. */
  readonly verdict: 'accepted' | 'refused' | 'unknown';
  /** Null unless the verdict is `refused`. */
  readonly refusal: ({ readonly message: string } & ErrorInfo) | null;
  /** What the job would do, as lines such as `would stop instance web1 on node n1`. */
  readonly plan: readonly string[];
  readonly warnings: readonly string[];
  /** Why the checks could not be finished, if that is known. */
  readonly waiting: string | null;
  /** The name of the node that the opcode would move the guest or its replica to, if it has chosen one. */
  readonly target: string | null;
}
