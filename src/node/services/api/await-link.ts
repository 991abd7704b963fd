/**
 * Waits briefly for the link to another host, for requests that a person makes through this node. An agent
 * that has just started, or a link that was just interrupted, may need a moment. Requests between agents do
 * not use this, because they are retried anyway.
 */
import type { Member } from '../../base/member-types.ts';

/** Enough time for one connection attempt, its backoff and a second attempt. */
const timeout_ms = 5_000;

interface Here {
  readonly file: Pick<Member['file'], 'member'>;
  readonly mesh: Pick<Member['mesh'], 'isUp' | 'relayTo' | 'onPeer' | 'connect'>;
  readonly env: Pick<Member['env'], 'after'>;
}

/**
 * Resolves when the link to the node with this Raft member ID is up, or after a timeout. It never rejects,
 * because the call that follows reports the problem.
 */
export function awaitLink({ mesh, env, file }: Here, member: number): Promise<void> {
  if (member === file.member || mesh.isUp(member) || mesh.relayTo(member) !== null) return Promise.resolve();
  mesh.connect(member);
  return new Promise((resolve) => {
    const done = (): void => {
      cancel();
      stop();
      resolve();
    };
    const cancel = env.after(timeout_ms, done);
    const stop = mesh.onPeer((peer, up) => {
      if (up && peer === member) done();
    });
  });
}
