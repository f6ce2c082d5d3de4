// What the console shows of the parent zone. A parent needs port 53, so the API's answers about one are supplied here.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { MARKUP, click, dropFiles, open, shows } from '../support/browser.js';
import { zoneFile } from '../support/examples.js';
import { Server } from '../support/server.js';

export function delegationTests() {
  let server;
  before(async () => (server = await Server.dev()));
  after(() => server.stop());

  test('the settings show the faults of the delegation', async () => {
    await open(server, `${await server.zone('asked.example.', [])}/settings`, async (page) => {
      await shows(page, 'The parent zone was not asked');
      const json = { state: 'here', summary: 'It is delegated.', faults: [MARKUP], notes: ['Check later.'], parent: null };
      await page.route('**/delegation', (route) => route.fulfill({ json }));
      await click(page, 'Check again');
      await shows(page, MARKUP);
      await shows(page, 'Check later.');
    });
  });

  test('a DS record stops an import until it is forced, and an unknown delegation does not', async () => {
    await open(server, '/zones', async (page) => {
      await page.route(/delegation\?name=signed/, (route) => route.fulfill({ json: { parent: { ds: ['1 13 2 AB'] }, error: null } }));
      await page.route(/delegation\?name=silent/, (route) => route.fulfill({ json: { parent: null, error: 'No answer.' } }));
      await shows(page, 'New zone');
      await dropFiles(page, { 'signed.zone': zoneFile('signed.example.', ''), 'silent.zone': zoneFile('silent.example.', '') });
      await shows(page, 'The parent of signed.example. has a DS record');
      await shows(page, 'Imported silent.zone');
      await shows(page, 'No answer. Look for a DS record');
      assert.deepEqual((await server.api('GET', '/zones?name=signed.example.')).zones, []);
      await click(page, 'Import anyway');
      await shows(page, 'Imported signed.zone');
    });
  });
}
