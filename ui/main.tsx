/** The entry point of the web interface. */
import { render } from 'preact';
import './styles/tokens.css';
import './styles/base.css';
import './styles/layout.css';
import './styles/controls.css';
import './styles/content.css';
import { loadSession } from './api/session.ts';
import { App } from './shell/app.tsx';
import { startRouter } from './shell/router.ts';

startRouter();
void loadSession();
render(<App />, document.getElementById('app')!);
