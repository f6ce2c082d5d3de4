// Makes the README's screenshot, in the file that the argument names.

import { click, closeBrowser, open, shows } from './support/browser.js';
import { RECORDS, makeEdits } from './support/examples.js';
import { Server } from './support/server.js';

const server = await Server.dev();
const zone = await server.zone('example.org.', RECORDS, { description: 'Company website and mail' });
await open(server, zone, async (page) => {
  await makeEdits(page);
  await shows(page, '3 changes not applied');
  await click(page, 'Review');
  await shows(page, 'Apply 3 changes');
  await page.screenshot({ path: process.argv[2] });
}, { viewport: { width: 1200, height: 870 } }).finally(() => Promise.all([closeBrowser(), server.stop()]));
