/** Brings both replicas of an imported instance in sync, and reports whether it would survive its host. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Session } from '../runtime/session.ts';
import { runOp } from './destination.ts';
import { ImportError } from './types.ts';

/** The leader needs a moment to predict a failover for a guest that has just started. */
const verdict_timeout_ms = 10_000;
const poll_ms = 250;

/**
 * Returns why the replicas are not in sync, or null if they are.
 * @param created_by The job of a creation that has just ended. The first start then needs no resync.
 * @throws the reason of `signal`
 */
export async function awaitReplicas(
  session: Session,
  instance_name: string,
  signal: AbortSignal,
  created_by?: number,
): Promise<string | null> {
  const op = {
    OP_ID: 'OP_INSTANCE_AWAIT_SYNC',
    instance_name,
    ...(created_by && { skein_created_by: created_by }),
  };
  try {
    await runOp(session, op, { signal });
    return null;
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof ImportError) return error.message;
    throw error;
  }
}

async function verdictOn(session: Session, name: string) {
  const fields = ['protected', 'protection_cause', 'protection_advice', 'mirror'];
  for (const deadline_ms = performance.now() + verdict_timeout_ms; ; await sleep(poll_ms)) {
    const [row = {}] = await session.query('instance', [name], false, fields);
    if (row['protection_cause'] !== 'unknown' || performance.now() > deadline_ms) return row;
  }
}

/** Prints and returns whether the instance is protected. Returns null if the cluster does not say. */
export async function reportProtection(
  session: Session,
  name: string,
  is_mirrored: boolean,
): Promise<boolean | null> {
  const say = (text: string): void => session.terminal.err(`${text}\n`);
  const row = await verdictOn(session, name).catch((error: Error) => error);
  if (row instanceof Error) {
    say(`WARNING: it is not known whether ${name} is protected: ${row.message}`);
    return null;
  }
  const warning = is_mirrored ? 'WARNING: ' : '';
  if (row['protected'] === true) say(`${name} is protected: it restarts on another node if its node fails`);
  else if (row['protection_cause'] !== 'stopped')
    say(`${warning}${name} is not protected. ${row['protection_advice']}`);
  else if (row['mirror'] === 'in sync') say(`Both replicas of ${name} are in sync`);
  else if (is_mirrored)
    say(`WARNING: ${name} is not protected until its replicas are in sync. Run: skein instance why ${name}`);
  return row['protected'] === true;
}
