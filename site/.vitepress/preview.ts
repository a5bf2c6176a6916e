/** Serves the built site. `vitepress preview` would listen on all addresses, and has no option against that. */
import { defineConfig } from 'vite';
import { BASE } from './places.js';

export default defineConfig({ base: BASE, appType: 'mpa', preview: { host: '127.0.0.1' } });
