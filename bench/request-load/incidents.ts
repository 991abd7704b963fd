/**
 * Detects incidents that the request load must not cause in a lab, such as elections, lost leases and killed
 * guests.
 */
import { readFileSync } from 'node:fs';
import { agentStatus, favorAgent, logFile } from '../../cli/lab/host.ts';
import type { Lab } from '../../cli/lab/lab.ts';
import { agentPid } from '../../test/cluster/support.ts';

const harm =
  /killing a guest|paus(ed|ing) (a |the )?guest|lease ran out|lease was not renewed|lease had expired|agent ended|out of memory|uncaught exception|unhandled rejection|"role":"(pre-)?candidate"/;

/**
 * Gives the agents a higher scheduling priority. The benchmark's clients share the processors with the
 * agents, unlike the clients of a real cluster.
 */
export function favorAgents(lab: Lab): void {
  for (const { name } of lab.nodes) favorAgent(agentPid(lab, name));
}

async function factsOf(lab: Lab): Promise<readonly string[]> {
  const all = lab.nodes.map(async (node) => {
    const { pid, term, leader, guests } = await agentStatus(node, 60_000);
    const running = guests.filter(({ state }) => state === 'running').map(({ name }) => name);
    return `${node.name}: agent ${pid}, term ${term}, leader ${leader}, running ${running.sort().join(' ')}`;
  });
  return Promise.all(all);
}

/**
 * The returned function lists the elections, restarts, lost leases and paused or killed guests since this
 * call.
 */
export async function watchIncidents(lab: Lab): Promise<() => Promise<readonly string[]>> {
  const before = await factsOf(lab);
  const linesOf = () => lab.nodes.map((node) => readFileSync(logFile(node), 'utf8').split('\n'));
  const known = linesOf().map((lines) => lines.length - 1);
  return async () => {
    const logged = linesOf().flatMap((lines, at) => lines.slice(known[at]).filter((line) => harm.test(line)));
    const after = await factsOf(lab).catch((error: Error) => [error.message]);
    return [
      ...logged,
      ...after.flatMap((now, at) => (now === before[at] ? [] : `${before[at]} became ${now}`)),
    ];
  };
}
