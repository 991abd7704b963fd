/**
 * For what a person asks of another host through this one: an agent that has just started, or a link that was
 * cut a moment ago, may need another moment. Agents themselves do not wait: they look again.
 */
import type { Member } from '../../base/member-types.ts';

/** A dial, its back-off and another one. */
const patience_ms = 5_000;

interface Here {
  readonly file: Pick<Member['file'], 'member'>;
  readonly mesh: Pick<Member['mesh'], 'isUp' | 'relayTo' | 'onPeer' | 'connect'>;
  readonly env: Pick<Member['env'], 'after'>;
}

/** Resolves when the link to a member is up, or should have been: what is called then says what is wrong. */
export function awaitLink({ mesh, env, file }: Here, member: number): Promise<void> {
  if (member === file.member || mesh.isUp(member) || mesh.relayTo(member) !== null) return Promise.resolve();
  mesh.connect(member);
  return new Promise((resolve) => {
    const done = (): void => {
      cancel();
      stop();
      resolve();
    };
    const cancel = env.after(patience_ms, done);
    const stop = mesh.onPeer((peer, up) => {
      if (up && peer === member) done();
    });
  });
}
