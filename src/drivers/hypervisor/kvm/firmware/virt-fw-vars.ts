/**
 * Gets Microsoft's Secure Boot certificates from `virt-fw-vars`. That program never sees a guest's variables.
 * It would lose one of two variables that differ only in their vendor, and one whose update was interrupted.
 * It also passes anything that looks like qcow2 to `qemu-img`, and a crafted list can keep it in a loop.
 */
import { requireProgram } from '../../../process/program-path.ts';
import { runCommand } from '../../../process/run-command.ts';
import { DriverError } from '../../../types.ts';
import { type SignatureList, signatureLists } from './signature-lists.ts';

const timeout_ms = 20_000;

/** Rejects with the package to install if this host lacks the program. */
export const requireVirtFwVars = (): Promise<string> => requireProgram('virt-fw-vars');

/** Returns the program's default lists. They include keys of Red Hat, so the caller chooses among them. */
export async function suppliedLists(): Promise<readonly SignatureList[]> {
  const argv = [await requireVirtFwVars(), '--enroll-redhat', '--output-json', '-'];
  const { stdout } = await runCommand(argv, { timeout_ms });
  try {
    const { variables } = JSON.parse(stdout) as { readonly variables: readonly { readonly data: string }[] };
    return variables.flatMap(({ data }) => signatureLists(Buffer.from(data, 'hex')) ?? []);
  } catch {
    throw new DriverError(
      'failed',
      'virt-fw-vars did not print its variables as JSON',
      'reinstall the package python3-virt-firmware',
    );
  }
}
