/**
 * Validates the agent's options. bin/skeind runs this before it starts the keeper (the supervisor process),
 * which would otherwise restart an agent with invalid options forever. It exits with status 2 if the options
 * are invalid. With `--version`, it prints the version.
 */
import { parseAgentOptions, UsageError } from '../base/agent-options.ts';
import { version } from '../base/host/version.ts';

const argv = process.argv.slice(2);
try {
  if (argv[0] === '--version') process.stdout.write(`skeind ${version}\n`);
  else parseAgentOptions(argv, process.env);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`skeind: ${error.message}\nTry: skeind --help\n`);
  process.exitCode = 2;
}
