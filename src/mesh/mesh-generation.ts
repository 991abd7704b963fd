/**
 * Returns a number that increases with every start of this host's agent (the Skein daemon), so that a peer
 * can tell a new connection from a stale one. It is the wall clock in milliseconds, which is precise enough
 * because the agent's supervisor waits between two starts.
 */
import type { Env } from '../runtime/env.ts';

export const meshGeneration = (env: Pick<Env, 'wall_s'>): number => Math.floor(env.wall_s() * 1000);
