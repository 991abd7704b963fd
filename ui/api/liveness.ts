/**
 * Detects that the node which served the page has stopped answering. A host that loses power closes no
 * connection, so only a timeout reveals that. The page polls a static file, which needs neither a login nor a
 * leader.
 */
import { signal } from '@preact/signals';
import { answers, request, sleep } from './client.ts';

const pause_ms = 1_000;
const silence_limit_ms = 4_000;

export const node_silent = signal(false);

/**
 * Watches the node until `stopped` aborts. `onBack` is called when the node answers again after being
 * unreachable.
 */
export async function watchNode(stopped: AbortSignal, onBack: () => void): Promise<void> {
  const arm = () => setTimeout(() => (node_silent.value = true), silence_limit_ms);
  let timer = arm();
  // Every answer counts, because the browser may queue the request below behind slow ones.
  function onAnswer(): void {
    clearTimeout(timer);
    timer = arm();
    if (!node_silent.value) return;
    node_silent.value = false;
    onBack();
  }
  answers.addEventListener('answer', onAnswer, { signal: stopped });
  stopped.addEventListener('abort', () => clearTimeout(timer));
  while (!stopped.aborted) {
    const signal = AbortSignal.any([stopped, AbortSignal.timeout(silence_limit_ms)]);
    await request('/ui/', { method: 'HEAD', signal }).catch(() => undefined);
    await sleep(pause_ms);
  }
}
