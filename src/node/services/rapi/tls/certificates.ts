/**
 * Chooses the TLS certificate of this node's remote API. It is the operator's `rapi.pem` if there is one,
 * then a certificate that was installed for the whole cluster, and otherwise one that the cluster's CA
 * issues.
 */

import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { readJson, writeDurableJson } from '../../../../drivers/process/durable-file.ts';
import type { CertificateReport } from '../../../../ops/verbs/host-verbs.ts';
import { cleanPem, decodeFile } from '../../../../text/decode.ts';
import { input_limits } from '../../../../text/input-limits.ts';
import type { Member } from '../../../base/member-types.ts';
import { endOf, makeNodeCertificate, type PemPair, startOf } from '../../../base/secrets/make-certificate.ts';
import { isFromFuture } from './authority.ts';
import { keepAuthority } from './member-authority.ts';

/** A node's certificate is reissued this long before it expires. */
const renew_before_s = 60 * 86_400;

interface NodeCertificate extends PemPair {
  readonly names: readonly string[];
  readonly authority: string;
}

/**
 * Reads the operator's file, which has the certificate, its chain and the key together, as in Ganeti. Returns
 * null if there is no such file.
 */
async function operatorsPair(path: string): Promise<PemPair | null> {
  const text = await decodeFile({ stat, readFile }, path, input_limits.small_file, { lenient: true }).then(
    cleanPem,
    (error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return null;
      throw error;
    },
  );
  return text === null ? null : { cert: text, key: text };
}

const validity = (cert: string) => ({ starts: startOf(cert), ends: endOf(cert) });

/**
 * Reports the state of this node's certificate. An operator's file is read again, so it is judged as the next
 * start would find it.
 * @param shown The certificate chain that the server presents, or '' if it has none yet.
 * @param authority The certificate that the chain must end with according to the replicated state. If it is
 * '', no chain counts as current.
 */
export async function certificateReport(
  operators: string,
  shown: string,
  authority: string,
): Promise<CertificateReport> {
  try {
    const given = await operatorsPair(operators);
    if (given) {
      createSecureContext(given);
      return { state: 'given', path: operators, ...validity(given.cert) };
    }
  } catch (error) {
    return { state: 'unusable', path: operators, problem: (error as Error).message };
  }
  if (shown === '') return { state: 'none' };
  return { state: authority !== '' && shown.endsWith(authority) ? 'current' : 'former', ...validity(shown) };
}

/** Returns the names and addresses under which clients may reach this node, with the node's own first. */
export function namesOf({ state, node_uuid, file }: Member): readonly string[] {
  const node = state.get('nodes', node_uuid);
  const cluster = state.get('cluster', 'cluster');
  const names = [node?.name ?? file.node_name, node?.primary_ip, node?.secondary_ip];
  const shared = [cluster?.cluster_name, cluster?.master_ip, 'localhost', '127.0.0.1'];
  return [...new Set([...names, ...shared])].filter((name) => name !== undefined && name !== '') as string[];
}

/**
 * Returns a function that resolves with the certificate to present now, and rejects while there is none.
 * @param dir The directory in which this node stores its certificate.
 */
export function createCertificates(member: Member, dir: string, operators: string): () => Promise<PemPair> {
  const { state, env } = member;
  const node_path = join(dir, 'certificate.json');
  const authority = keepAuthority(member, dir);

  function clustersPair(): PemPair | null {
    const sealed = state.get('cluster', 'cluster')?.rapi_pem;
    if (sealed === undefined) return null;
    const text = member.unseal(sealed);
    return { cert: text, key: text };
  }

  return async () => {
    const given = (await operatorsPair(operators)) ?? clustersPair();
    if (given) {
      // The leader still maintains the CA, because other nodes may have no such file and only the leader can
      // create it.
      if (member.replica.status().role === 'leader')
        await authority().catch((error: Error) =>
          env.log('warn', 'cannot load the CA of the remote API', { error: error.message }),
        );
      return given;
    }
    const signer = await authority();
    if (!signer)
      throw new Error('the cluster has no CA for the remote API yet, or no reachable node has its key');
    const names = namesOf(member);
    const known = (await readJson(node_path)) as NodeCertificate | null;
    const good =
      known?.authority === signer.cert &&
      known.names.join() === names.join() &&
      !isFromFuture(startOf(known.cert), env.wall_s()) &&
      endOf(known.cert) - env.wall_s() > renew_before_s;
    if (good) return known;
    const made = await makeNodeCertificate(dir, signer, names);
    await writeDurableJson(node_path, { ...made, names, authority: signer.cert } satisfies NodeCertificate);
    env.log('info', 'issued a new certificate for the remote API', { names });
    return made;
  };
}
