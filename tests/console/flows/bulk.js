// Changing many records at once, and renaming one.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { PHONE, addRecord, applyDraft, assertAccessible, click, complete, editRecord, enter, open, refuses, row, shows, texts } from '../support/browser.js';
import { zoneFile } from '../support/examples.js';
import { Server, eventually } from '../support/server.js';

const tick = (page, label) => page.getByRole('checkbox', { name: `Select ${label}`, exact: true }).check();

export function bulkTests() {
  let server;
  before(async () => (server = await Server.dev()));
  after(() => server.stop());
  const lastChange = async (zone) => (await server.api('GET', `${zone}/changes?sort_dir=desc&limit=1`)).changes[0].recordsets;

  test('the TTL of all pages is set in one change, without SOA and NS', async () => {
    const hosts = Array.from({ length: 110 }, (_, at) => [`host${10 + at}`, 'A', `192.0.2.${at}`]);
    const zone = await server.zone('ttl.example.', hosts);
    await open(server, zone, async (page) => {
      await editRecord(page, 'host10 A', { Values: '192.0.2.200' });
      await tick(page, 'host11 A');
      await click(page, 'Next');
      await tick(page, 'host119 A');
      await shows(page, '2 selected');
      await click(page, 'Select all');
      await shows(page, '110 selected');
      await assertAccessible(page);
      await click(page, 'Set TTL');
      await complete(page, { 'TTL in seconds': '120' }, 'Add to changes');
      assert.deepEqual((await server.api('GET', `${zone}/recordsets?ttl=120`)).recordsets, []);
      await applyDraft(page, 'Apply 110 changes');
      await server.resolves('host10.ttl.example', 'A', '192.0.2.200');
      assert.deepEqual((await lastChange(zone)).map((set) => set.new.ttl), hosts.map(() => 120));
    }, { viewport: PHONE });
  });

  test('the keyboard deletes what a search finds, and a conflict stops all of it', async () => {
    const zone = await server.zone('purge.example.', [['old1', 'A', '192.0.2.1'], ['old2', 'A', '192.0.2.2'], ['www', 'A', '192.0.2.3']]);
    await open(server, zone, async (page) => {
      await tick(page, 'www A');
      await enter(page, { 'Search records': 'old' });
      await shows(page, /^2 recordsets$/);
      assert.equal(await page.locator('.bulk').count(), 0, 'a new search clears the selection');
      await page.getByRole('checkbox', { name: 'Select old1 A' }).press('Space');
      await page.keyboard.press('a');
      await shows(page, '2 selected');
      await page.keyboard.press('d');
      await shows(page, '2 changes not applied');
      await server.upsert(zone, 'purge.example.', [['old2', 'A', '192.0.2.22']]);
      await page.keyboard.press('Enter');
      await click(page, 'Apply 2 changes');
      await shows(page, 'Nothing was applied');
      await server.resolves('old1.purge.example', 'A', '192.0.2.1');
      await click(page, 'Use mine');
      await complete(page, {}, 'Apply 2 changes');
      await server.resolves('old1.purge.example', 'A');
      await server.resolves('old2.purge.example', 'A');
      await server.resolves('www.purge.example', 'A', '192.0.2.3');
    });
  });

  test('a row that is ticked while a search loads does not stay selected', async () => {
    const zone = await server.zone('slow.example.', [['old1', 'A', '192.0.2.1'], ['www', 'A', '192.0.2.3']]);
    await open(server, zone, async (page) => {
      await shows(page, '192.0.2.3');
      const { promise: held, resolve: hold } = Promise.withResolvers();
      await page.route('**/recordsets?*old*', (route) => hold(route), { times: 1 });
      await enter(page, { 'Search records': 'old' });
      const search = await held;
      await tick(page, 'www A');
      await shows(page, '1 selected');
      await search.fallback();
      await shows(page, /^1 recordset$/);
      await eventually(async () => assert.equal(await page.locator('.bulk').count(), 0));
    });
  });

  test('a rename is one change, overwrites nothing, and is undone as a whole', async () => {
    const zone = await server.zone('move.example.', [['taken', 'A', '192.0.2.9']]);
    await server.api('POST', `${zone}/recordsets`, { name: 'a.move.example.', type: 'A', records: ['192.0.2.1'], ttl: 300, description: 'web' });
    await server.active(zone);
    await open(server, zone, async (page) => {
      await click(page, 'Edit a A');
      await refuses(page, { Name: 'taken' }, 'Add to changes', 'already has A records');
      await complete(page, { Name: 'b' }, 'Add to changes');
      await editRecord(page, 'b A', { Name: 'c' });
      await shows(page, '2 changes not applied');
      await click(page, 'Undo c A');
      await eventually(async () => assert.deepEqual(await texts(page, '.edited'), []));

      await addRecord(page, 'typo', 'A', '192.0.2.5');
      await editRecord(page, 'typo A', { Name: 'new' });
      await editRecord(page, 'a A', { Name: 'd' });
      await shows(row(page, 'To delete'), '192.0.2.1');
      await applyDraft(page, 'Apply 3 changes');
      await server.resolves('d.move.example', 'A', '192.0.2.1');
      await server.resolves('new.move.example', 'A', '192.0.2.5');
      await server.resolves('a.move.example', 'A');
      assert.equal((await lastChange(zone)).length, 3);
      const [moved] = (await server.api('GET', `${zone}/recordsets?name=d.move.example.`)).recordsets;
      assert.deepEqual([moved.ttl, moved.description], [300, 'web']);
    });
  });

  test('undoing a rename through a reused name brings back the recordset that it began with', async () => {
    const zone = await server.zone('chain.example.', [['a', 'A', '192.0.2.1'], ['c', 'A', '192.0.2.3']]);
    await open(server, zone, async (page) => {
      for (const [from, to] of [['a', 'b'], ['c', 'a'], ['a', 'd']]) await editRecord(page, `${from} A`, { Name: to });
      await click(page, 'Undo d A');
      await applyDraft(page, 'Apply 2 changes');
      await server.resolves('b.chain.example', 'A', '192.0.2.1');
      await server.resolves('c.chain.example', 'A', '192.0.2.3');
      await server.resolves('a.chain.example', 'A');
    });
  });

  test('a draft of over 1000 recordsets can be edited further, and applies as one change', async (t) => {
    const own = await Server.dev({ ORDAIN__CENTRAL__QUOTAS__ZONE_RECORDSETS: '5000', ORDAIN__CENTRAL__QUOTAS__ZONE_RECORDS: '5000' });
    t.after(() => own.stop());
    const hosts = ['desk', 'room'].flatMap((prefix) => Array.from({ length: 999 }, (_, at) => `${prefix}${at} A 192.0.2.1`));
    const zone = await own.importZone(zoneFile('large.example.', ...hosts));
    await open(own, zone, async (page) => {
      for (const prefix of ['desk', 'room']) {
        await enter(page, { 'Search records': prefix });
        await page.waitForURL(`**?q=${prefix}`);
        await page.locator('.live[aria-busy]').waitFor({ state: 'detached' });
        await shows(page, /^999 recordsets$/);
        await tick(page, `${prefix}0 A`);
        await click(page, 'Select all');
        await shows(page, '999 selected');
        await click(page, 'Set TTL');
        await complete(page, { 'TTL in seconds': '120' }, 'Add to changes');
      }
      await page.reload();
      await addRecord(page, 'last', 'A', '192.0.2.2');
      await applyDraft(page, 'Apply 1,999 changes');
      await own.resolves('last.large.example', 'A', '192.0.2.2');
      assert.equal((await own.api('GET', `${zone}/recordsets?ttl=120&limit=1`)).metadata.total_count, 1998);
    });
  });

  test('a draft that does not fit the tab’s storage is kept, and applies', async () => {
    await open(server, await server.zone('full.example.'), async (page) => {
      await page.evaluate(() => {
        // Fills the storage, and leaves less room than the edit needs.
        for (let size = 2 ** 23; size >= 1; size /= 2) {
          try {
            sessionStorage.setItem('filler', (sessionStorage.getItem('filler') ?? '') + 'x'.repeat(size));
          } catch (error) {
            if (error.name !== 'QuotaExceededError') throw error;
          }
        }
        sessionStorage.setItem('filler', sessionStorage.getItem('filler').slice(100));
      });
      await addRecord(page, 'www', 'A', '192.0.2.1');
      await shows(page, 'too large to outlast a reload');
      await click(page, 'History', 'link');
      await click(page, 'Records', 'link');
      await applyDraft(page, 'Apply 1 change');
      await server.resolves('www.full.example', 'A', '192.0.2.1');
    });
  });
}
