/** Style sheets are imported for their effect. The build collects them in one file. */
declare module '*.css';
