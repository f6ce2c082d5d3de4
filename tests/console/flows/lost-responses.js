// What the console says after the connection is cut during a change.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { addRecord, click, complete, dropFile, enter, open, refuses, shows } from '../support/browser.js';
import { zoneFile } from '../support/examples.js';
import { Server } from '../support/server.js';

const isChange = (request) => request.method() !== 'GET' && !request.postData()?.includes('"dry_run":true');

/** Cuts the connection of the next change, after or before the server has received it. */
function cutNextChange(page, { isReceived, path = /\/changesets/ }) {
  let isCut = false;
  return page.route(path, async (route) => {
    if (isCut || !isChange(route.request())) return route.fallback();
    isCut = true;
    if (isReceived) await route.fetch();
    return route.abort('connectionreset');
  });
}

export function lostResponseTests() {
  let server;
  before(async () => (server = await Server.dev()));
  after(() => server.stop());

  test('a draft whose response is lost counts as applied', async () => {
    await open(server, await server.zone('lost.example.'), async (page) => {
      await addRecord(page, 'www', 'A', '192.0.2.1');
      await cutNextChange(page, { isReceived: true });
      await click(page, 'Review');
      await complete(page, {}, 'Apply 1 change');
      await shows(page, 'Applied 1 change');
      assert.equal(await page.getByText('not applied yet').count(), 0);
      await server.resolves('www.lost.example', 'A', '192.0.2.1');
    });
  });

  test('a draft whose request is lost stays, and can be applied again', async () => {
    await open(server, await server.zone('unsent.example.'), async (page) => {
      await addRecord(page, 'www', 'A', '192.0.2.1');
      await cutNextChange(page, { isReceived: false });
      await click(page, 'Review');
      await refuses(page, {}, 'Apply 1 change', 'the history does not have this change');
      assert.deepEqual(await server.dig('www.unsent.example', 'A'), []);
      await complete(page, {}, 'Apply 1 change');
      await server.resolves('www.unsent.example', 'A', '192.0.2.1');
    });
  });

  test('a draft that is repeated after an outage is no conflict with itself, also after a reload', async () => {
    await open(server, await server.zone('outage.example.'), async (page) => {
      for (const name of ['repeated', 'reloaded']) {
        await addRecord(page, name, 'A', '192.0.2.1');
        await cutNextChange(page, { isReceived: true });
        await page.route(/v2\/changes\?/, (route) => route.abort());
        await click(page, 'Review');
        await refuses(page, {}, 'Apply 1 change', 'not known whether this was applied');
        await page.unroute(/v2\/changes\?/);
        if (name === 'reloaded') {
          await page.reload();
          await click(page, 'Review');
        }
        await complete(page, {}, 'Apply 1 change');
        await shows(page, name === 'reloaded' ? 'The zone has these changes already' : 'Applied 1 change');
        assert.equal(await page.getByText('not applied yet').count(), 0);
        await server.resolves(`${name}.outage.example`, 'A', '192.0.2.1');
      }
    });
  });

  test('an edit of many zones whose response is lost counts as applied, or as unconfirmed', async () => {
    await server.zone('many.example.', [['www', 'A', '192.0.2.50']]);
    await open(server, '/zones', async (page) => {
      const replace = async (old, now, outcome) => {
        await click(page, 'Replace a value');
        await enter(page, { 'Address or host name': old, 'Replace it with': now });
        await click(page, 'Review');
        await cutNextChange(page, { isReceived: true });
        await click(page, 'Apply to 1 zone');
        await shows(page, outcome);
        await server.resolves('www.many.example', 'A', now);
      };
      await click(page, 'Select many.example.', 'checkbox');
      await replace('192.0.2.50', '192.0.2.51', '1 zone applied');
      await click(page, 'Done');
      await page.route(/v2\/changes\?/, (route) => route.abort());
      await replace('192.0.2.51', '192.0.2.52', '1 zone unconfirmed');
      await click(page, 'Plan again');
      await shows(page, '1 zone unchanged');
    });
  });

  test('a check that fails says so, and is repeated before the draft is applied', async () => {
    await open(server, await server.zone('unchecked.example.'), async (page) => {
      await addRecord(page, 'www', 'CNAME', 'missing.unchecked.example.');
      await page.route(/\/changesets/, (route) => route.abort(), { times: 1 });
      await click(page, 'Review');
      await shows(page, 'The check for mistakes has failed');
      await click(page, 'Apply 1 change');
      await shows(page, 'does not exist');
      assert.deepEqual(await server.dig('www.unchecked.example', 'CNAME'), []);
      await complete(page, {}, 'Apply 1 change');
    });
  });

  test('a new zone, its settings, its clone and an import whose responses are lost count as done', async () => {
    await open(server, '/zones', async (page) => {
      await click(page, 'New zone');
      await cutNextChange(page, { isReceived: true, path: /v2\/zones$/ });
      await complete(page, { Name: 'created.example' }, 'Create zone');
      await addRecord(page, 'www', 'A', '192.0.2.1');
      await click(page, 'Review');
      await complete(page, {}, 'Apply 1 change');
      await click(page, 'Settings', 'link');
      await enter(page, { 'Default TTL in seconds': '1200' });
      await cutNextChange(page, { isReceived: true, path: /v2\/zones\/[\da-f-]+$/ });
      await click(page, 'Save');
      await shows(page, 'Saved');
    });
    await open(server, '/zones', async (page) => {
      await click(page, 'Select created.example.', 'checkbox');
      await click(page, 'Clone');
      await enter(page, { 'Name of the new zone': 'cloned.example' });
      await click(page, 'Review');
      await cutNextChange(page, { isReceived: true, path: /v2\/zones$/ });
      await click(page, 'Apply to 1 zone');
      await server.resolves('www.cloned.example', 'A', '192.0.2.1');
    });
    await open(server, '/zones', async (page) => {
      await shows(page, 'created.example.');
      await cutNextChange(page, { isReceived: true, path: /tasks\/imports/ });
      await dropFile(page, 'imported.zone', zoneFile('imported.example.', 'www A 192.0.2.1'));
      await shows(page, 'already has the records of imported.zone');
    });
  });

  test('a file whose response is lost counts as applied', async () => {
    await open(server, await server.zone('file.example.'), async (page) => {
      await shows(page, 'Add record');
      await cutNextChange(page, { isReceived: true });
      await dropFile(page, 'file.zone', zoneFile('file.example.', 'www A 192.0.2.1'));
      await complete(page, {}, 'Apply 1 change');
      await shows(page, 'Applied file.zone to file.example.');
      await server.resolves('www.file.example', 'A', '192.0.2.1');
    });
  });
}
