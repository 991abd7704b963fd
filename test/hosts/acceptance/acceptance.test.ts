/**
 * Skein as a guest's client sees it: the Debian package on three hosts with Debian 13, the default settings,
 * and PostgreSQL on a mirrored disk. See docs/internals/acceptance.md.
 */
import { events } from './events.ts';
import { testEvents } from './run-events.ts';

testEvents(events);
