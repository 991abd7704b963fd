/** The program `terraform-provider-skein`. */

import { serve } from './protocol/serve.ts';
import { createProvider } from './provider.ts';

function fail(message: string): never {
  // Terraform shows the first line of the standard output, and hides the standard error.
  console.log(`terraform-provider-skein: ${message}`);
  process.exit(1);
}

const client_certificate =
  process.env['PLUGIN_CLIENT_CERT'] ?? fail('this program is a plugin, which Terraform or OpenTofu starts');
serve(createProvider(process.env), client_certificate).then(console.log, (error: Error) =>
  fail(error.message),
);
