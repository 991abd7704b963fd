/** Steps that cause problems in a lab, or that do on a host what a remedy asks for. */
import assert from 'node:assert/strict';
import {
  closeSync,
  cpSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { labPowerOff, labPowerOn } from '../../../../cli/lab/faults.ts';
import { runTool } from '../../../../cli/lab/run-tool.ts';
import { imageNames } from '../../image-names.ts';
import { type Lab, patience_ms, rowOf, waitUntil } from '../../support.ts';
import { awaitHealth, prepare, type } from '../reader.ts';
import type { Step } from './row.ts';

/** Adds the instance `web1`. */
export const addWeb = (options: string): string =>
  `instance add -s 1g -o skein-debian+default -B memory=512m ${options} web1`;

/** A command in which `$LAB` stands for the lab's directory. */
export const inLabDirectory =
  (line: string): Step =>
  (lab) =>
    prepare(lab, line.replaceAll('$LAB', lab.dir));

/** A command that must fail. */
export const failing =
  (line: string): Step =>
  async (lab) =>
    assert.notEqual((await type(lab, line.split(' '))).code, 0, `skein ${line} has succeeded`);

export const awaitMember =
  (node: string): Step =>
  (lab) =>
    awaitHealth(lab, node, 'member');

export const powerOff =
  (node: string): Step =>
  (lab) =>
    labPowerOff(lab, node);

export const powerOn =
  (node: string): Step =>
  (lab) =>
    labPowerOn(lab, node);

export const lose = (node: string): readonly Step[] => [
  powerOff(node),
  (lab) => awaitHealth(lab, node, 'lost'),
];

export const awaitSync: Step = (lab) =>
  waitUntil(
    async () => (await rowOf(lab, 'n1', 'instance', 'web1')).mirror === 'in sync',
    'the replicas to be in sync',
    2 * patience_ms,
    500,
  );

type Path = (lab: Lab) => string;

export const inLab =
  (name: string): Path =>
  ({ dir }) =>
    join(dir, name);

export const onDisksOf =
  (node: string, name: string): Path =>
  (lab) =>
    join(lab.node(node).disk_dir!, name);

export const imageOn =
  (node: string): Path =>
  (lab) => {
    const dir = onDisksOf(node, 'web1')(lab);
    return join(dir, imageNames(dir)[0]!);
  };

/** Moves a file or directory away, as if its storage were not mounted. */
export const takeAway =
  (path: Path): Step =>
  (lab) =>
    renameSync(path(lab), join(lab.dir, 'taken'));

export const bringBack =
  (path: Path): Step =>
  (lab) => {
    rmSync(path(lab), { recursive: true, force: true });
    renameSync(join(lab.dir, 'taken'), path(lab));
  };

export const writeScript =
  (path: Path): Step =>
  (lab) =>
    writeFileSync(path(lab), '#!/bin/sh\n', { mode: 0o755 });

export const remove =
  (path: Path): Step =>
  (lab) =>
    rmSync(path(lab));

export const damage =
  (path: Path): Step =>
  (lab) => {
    const image = openSync(path(lab), 'r+');
    writeSync(image, 'damage', 1 << 20);
    closeSync(image);
  };

/** Runs `ip` on a host. */
export const ip =
  (node: string, line: string): Step =>
  (lab) =>
    runTool(['ip', '-n', lab.node(node).namespace!, ...line.split(' ')]);

/** Writes a certificate with its key to `api.pem`. It expires in five days. */
export const writeCertificate =
  (days: number): Step =>
  ({ dir }) => {
    const file = join(dir, 'api.pem');
    const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days ${days} -subj /CN=lab`;
    return runTool(['openssl', ...request.split(' '), '-keyout', file, '-out', file]);
  };

/** The directory of an OS definition, which all labs of this process share. */
export const definition =
  (name: string): Path =>
  () =>
    join(process.env.SKEIN_OS_PATH!, name);

export const copyDefinition =
  (name: string): Step =>
  (lab) =>
    cpSync(definition('skein-debian')(lab), definition(name)(lab), { recursive: true });

/** Empties the directory of a pool on a host, as if its disk had been replaced. */
export const removeMarkers =
  (node: string, pool: string): Step =>
  (lab) => {
    const dir = join(lab.node(node).dir, 'pools', pool);
    for (const name of readdirSync(dir)) rmSync(join(dir, name), { recursive: true });
  };
