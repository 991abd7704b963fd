/**
 * Serves the consoles of this host's guests to other nodes. A caller checks with a separate call that the
 * console is available before it opens a stream, because an error message in the stream would look like
 * output of the guest.
 */
import type { StateView } from '../../../config/api.ts';
import type { Env } from '../../../runtime/env.ts';
import { type Drivers, hypervisorOf } from '../../base/host/drivers.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import {
  checkLocalConsole,
  localConsoleLog,
  openLocalConsole,
  openLocalScreen,
  pipeStreams,
} from './console.ts';
import { surveyLocalConsoles } from './console-survey.ts';

export interface ConsoleServerDeps {
  readonly env: Pick<Env, 'after'>;
  readonly state: StateView;
  readonly drivers: Drivers;
  readonly mesh: Pick<Mesh, 'handle' | 'handleStream'>;
}

export function serveConsoles({ env, state, drivers, mesh }: ConsoleServerDeps): void {
  const named = (params: unknown) => state.get('instances', (params as { instance: string }).instance);

  mesh.handle('console.check', async (_from, params) => {
    const instance = named(params);
    if (!instance) throw new Error('the instance is not in the configuration of its node');
    return await checkLocalConsole(env, hypervisorOf(drivers, instance.hypervisor), instance.name);
  });
  const readLog = async (params: unknown, ended: boolean): Promise<string> => {
    const instance = named(params);
    if (!instance) throw new Error('the instance is not in the configuration of its node');
    return await localConsoleLog(hypervisorOf(drivers, instance.hypervisor), instance.name, ended);
  };
  mesh.handle('console.log', (_from, params) => readLog(params, false));
  mesh.handle('console.last-words', (_from, params) => readLog(params, true));
  mesh.handle('console.survey', async (_from, params) => {
    const instance = named(params);
    return instance ? surveyLocalConsoles({ env, state, drivers }, instance) : null;
  });
  mesh.handleStream('screen', (_from, hello, stream) => {
    const instance = named(hello);
    if (!instance) return stream.close();
    openLocalScreen(hypervisorOf(drivers, instance.hypervisor), instance.name).then(
      (local) => pipeStreams(local, stream),
      () => stream.close(),
    );
  });
  mesh.handleStream('console', (_from, hello, stream) => {
    const instance = named(hello);
    if (!instance) return stream.close();
    openLocalConsole(hypervisorOf(drivers, instance.hypervisor), instance.name).then(
      (local) => pipeStreams(local, stream),
      (error: Error) => {
        stream.write(Buffer.from(`${error.message}\r\n`));
        stream.close();
      },
    );
  });
}
