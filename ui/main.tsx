/** The entry point of the web interface. */
import { render } from 'preact';
import './styles/tokens.css';
import './styles/base.css';
import './styles/layout.css';
import './styles/controls.css';
import './styles/content.css';
import { loadSession } from './api/session.ts';
import { finishSignOn } from './api/sign-on.ts';
import { pages } from './pages.ts';
import { App } from './shell/app.tsx';
import { current_path, matchPath, navigate, startRouter } from './shell/router.ts';

startRouter();
// The command line redeems the code of its own login, so the address must stay as it is.
const is_for_command = current_path.value === '/sign-on' && /[?&]state=(test|cli)\./.test(location.search);
if (current_path.value === '/sign-on' && !is_for_command)
  void finishSignOn((url) => navigate(url, { replace: true })).then(loadSession);
else void loadSession();
// The page's code loads while the session is checked. If that fails, the page reports it when it is shown.
pages
  .find(({ path }) => matchPath(path, current_path.value))
  ?.load()
  .catch(() => undefined);
const command_notice = (
  <main>
    Copy the address of this page, and paste it into{' '}
    <code>{location.search.includes('state=cli.') ? 'skein remote' : 'skein realm test'}</code>. Give it to
    nobody else, because it lets them log in as you.
  </main>
);
render(is_for_command ? command_notice : <App />, document.getElementById('app')!);
