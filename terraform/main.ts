/** The program `terraform-provider-skein`. */

import { serve } from './protocol/serve.ts';
import { createProvider } from './provider.ts';

function fail(message: string): never {
  // Print to standard output, because Terraform shows its first line and hides standard error.
  console.log(`terraform-provider-skein: ${message}`);
  process.exit(1);
}

const client_certificate =
  process.env['PLUGIN_CLIENT_CERT'] ?? fail('this program is a plugin, which Terraform or OpenTofu starts');
serve(createProvider(process.env), client_certificate).then(console.log, (error: Error) =>
  fail(error.message),
);
