/**
 * A program that sends one request to the remote API and prints the response as JSON. Its argument is the
 * options for `https.request`, as JSON.
 */
import { X509Certificate } from 'node:crypto';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';

const tell = (answer: object) => process.stdout.write(JSON.stringify(answer));

request({ port: 5080, agent: false, ...JSON.parse(process.argv[2]!) }, async (response) => {
  const { subject, issuerCertificate } = (response.socket as TLSSocket).getPeerCertificate(true);
  const authority = new X509Certificate(issuerCertificate.raw).toString();
  tell({ status: response.statusCode, node: subject.CN, authority, body: await text(response) });
})
  .on('error', (error) => tell({ status: 0, body: error.message }))
  .end();
