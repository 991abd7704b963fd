/** Asks a node one of the read-only questions of jobs, for a preview. */
import type { StateView } from '../../../config/api.ts';
import { infoOf } from '../../../errors/error-info.ts';
import { needNode } from '../../../ops/opcodes/common/lookup.ts';
import { type AskNode, OpError } from '../../../ops/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';

const timeout_ms = 20_000;
/** A node that has not answered is not asked again for this long, or a preview would wait for each guest. */
const silence_ms = 10_000;

export function nodeAsker(state: StateView, mesh: Pick<Mesh, 'call'>, now_ms: () => number): AskNode {
  const silent = new Map<string, { readonly until_ms: number; readonly error: OpError }>();
  return async (node_uuid, verb, args) => {
    const { member, name } = needNode(state, node_uuid);
    const earlier = silent.get(node_uuid);
    if (earlier && now_ms() < earlier.until_ms) throw earlier.error;
    silent.delete(node_uuid);
    try {
      return await mesh.call(member, 'node.ask', { index: state.index, verb, args }, { timeout_ms });
    } catch (cause) {
      const { code, message } = cause as Error & { code?: string };
      if (code === 'no-method') return null;
      const text = `a check on node ${name} failed: ${message}`;
      const error = new OpError('OpExecError', text, 'environment_error', infoOf(cause));
      if (code !== 'failed') silent.set(node_uuid, { until_ms: now_ms() + silence_ms, error });
      throw error;
    }
  };
}
