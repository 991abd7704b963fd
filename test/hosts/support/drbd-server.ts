#!/usr/bin/env node
/**
 * Runs in a test host instead of the agent, and exposes the DRBD driver on a socket. Each connection carries
 * one JSON call.
 */
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:net';
import { hostname } from 'node:os';
import type { Cluster } from '../../../src/config/model.ts';
import { createDrbdDriver } from '../../../src/drivers/storage/drbd/drbd.ts';

const cluster = { volume_group_name: 'xenvg' } as Cluster;
const host = { cluster: () => cluster, nodeUuid: hostname, diskParams: () => ({ 'resync-rate': 61_440 }) };
const driver = createDrbdDriver(host, '/run/skein');
const questions: string[] = [];
let allowed = false;
driver.replication!.onPeerLost(async (uuid) => questions.push(uuid) > 0 && allowed);

const calls = {
  ...driver,
  ...driver.replication,
  allow: (value: boolean) => (allowed = value),
  questions: () => questions.splice(0),
  copyFile: (disk: never, path: string) =>
    driver.copy(
      disk,
      { kind: 'file', path },
      { may_share: false, signal: new AbortController().signal, progress: () => undefined },
    ),
} as unknown as Record<string, (...args: unknown[]) => unknown>;

mkdirSync('/run/skein');
createServer((caller) => {
  caller.once('data', async (line) => {
    const [name, ...args] = JSON.parse(String(line));
    try {
      caller.end(JSON.stringify({ value: await calls[name]!(...args) }));
    } catch (error) {
      caller.end(JSON.stringify({ error: (error as Error).message }));
    }
  });
}).listen('/run/skein/api.sock');
