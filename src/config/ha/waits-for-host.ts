/**
 * Instances that wait for their host: it was shut down in order, and they were stopped to be started there again. Nobody
 * starts them before, here or elsewhere. Pure.
 */
import type { Instance, Node } from '../model.ts';

/**
 * Where it belongs is recorded before it is stopped, be it here or on a host that it had left before.
 * @param node that owns the instance
 */
export function waitsForHost({ home }: Pick<Instance, 'home'>, node: Pick<Node, 'returns'>): boolean {
  return node.returns !== undefined && home !== undefined;
}
