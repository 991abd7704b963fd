/**
 * Serves the provider to the Terraform process that started it: gRPC with mutual TLS, on a private Unix
 * socket.
 */

import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type handleUnaryCall, Server, ServerCredentials } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { type Methods, proto, type Request } from './messages.ts';

export function makeCertificate(dir: string): { cert_chain: Buffer; private_key: Buffer } {
  const key_file = join(dir, 'key');
  // The LibreSSL of macOS would write out the curve's parameters, which Go refuses.
  const curve = ['-pkeyopt', 'ec_paramgen_curve:P-256', '-pkeyopt', 'ec_param_enc:named_curve'];
  const key = ['-newkey', 'ec', ...curve, '-nodes', '-keyout', key_file];
  const name = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost'];
  const options = { stdio: 'pipe', timeout: 30_000 } as const;
  try {
    const cert_chain = execFileSync('openssl', ['req', '-x509', ...key, ...name], options);
    return { cert_chain, private_key: readFileSync(key_file) };
  } catch (error) {
    throw new Error(`cannot create a certificate; is openssl installed? ${(error as Error).message}`);
  }
}

function register(server: Server, prefix: string, service: protobuf.Service, methods: Methods): void {
  for (const { name, requestType, responseType } of service.methodsArray) {
    const handle: handleUnaryCall<Request, object> = ({ request }, reply) => {
      methods[name]!(request).then((result) => reply(null, result), reply);
    };
    server.register(
      `/${prefix}.${service.name}/${name}`,
      handle,
      (result: object) => Buffer.from(service.lookupType(responseType).encode(result).finish()),
      (bytes: Buffer) => service.lookupType(requestType).decode(bytes) as unknown as Request,
      'unary',
    );
  }
}

function followParent(): void {
  // These signals reach the whole process group. Terraform then calls StopProvider, and still needs the
  // answers.
  process.on('SIGINT', () => undefined);
  process.on('SIGTERM', () => undefined);
  const parent = process.ppid;
  setInterval(() => process.ppid === parent || process.exit(1), 1_000).unref();
}

/** Resolves with the line that tells Terraform how to connect. */
export async function serve(methods: Methods, client_certificate: string): Promise<string> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-provider-'));
  process.on('exit', () => rmSync(dir, { recursive: true, force: true }));
  followParent();
  const server = new Server({ 'grpc.enable_channelz': 0 });
  const { root } = protobuf.parse(proto, { keepCase: true });
  register(server, 'tfplugin6', root.lookupService('Provider'), methods);
  register(server, 'plugin', root.lookupService('GRPCController'), { Shutdown: () => process.exit(0) });
  const own = makeCertificate(dir);
  const socket = join(dir, 'socket');
  const credentials = ServerCredentials.createSsl(Buffer.from(client_certificate), [own], true);
  await promisify(server.bindAsync).call(server, `unix:${socket}`, credentials);
  const certificate = new X509Certificate(own.cert_chain).raw.toString('base64').replaceAll('=', '');
  return `1|6|unix|${socket}|grpc|${certificate}`;
}
