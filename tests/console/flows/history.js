// Rollbacks and undos that must be exact: changes that share a serial, descriptions, empty recordsets and the zone's TTL.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { MARKUP, applyDraft, click, complete, editRecord, open, shows, texts } from '../support/browser.js';
import { Server, eventually } from '../support/server.js';

const entry = (page, text) => page.locator('.history > li').filter({ hasText: text }).first();

async function undo(page, text) {
  await click(entry(page, text), 'Undo');
  await click(page, 'Apply to 1 zone');
  await shows(page, '1 zone applied');
  await click(page, 'Done');
}

export function historyTests() {
  let server;
  before(async () => (server = await Server.dev()));
  after(() => server.stop());
  const addresses = async (zone) => (await server.api('GET', `${zone}/recordsets?type=A&sort_key=name`)).recordsets;

  test('a rollback to a change removes every later one, also those of the same serial', async () => {
    const zone = await server.zone('quick.example.');
    const names = Array.from({ length: 8 }, (_, at) => `host${at + 1}.quick.example.`);
    for (const name of names) await server.api('POST', `${zone}/recordsets`, { name, type: 'A', records: ['192.0.2.1'] });
    await open(server, `${zone}/history`, async (page) => {
      for (const kept of [7, 2]) {
        await click(entry(page, `added host${kept} A`), 'Roll back to this');
        await complete(page, {}, 'Roll back');
        await eventually(async () => assert.deepEqual((await addresses(zone)).map(({ name }) => name), names.slice(0, kept)));
      }
      await server.resolves('host3.quick.example', 'A');
    });
  });

  test('a rollback whose response is lost counts as done', async () => {
    const zone = await server.zone('cut.example.', [['kept', 'A', '192.0.2.1']]);
    await server.upsert(zone, 'cut.example.', [['later', 'A', '192.0.2.2']]);
    await open(server, `${zone}/history`, async (page) => {
      await page.route('**/tasks/rollback', async (route) => {
        if (route.request().postDataJSON().dry_run) return route.fallback();
        await route.fetch();
        return route.abort('connectionreset');
      });
      await click(entry(page, 'added kept A'), 'Roll back to this');
      await complete(page, {}, 'Roll back');
      await shows(page, 'Rolled back to change');
      await server.resolves('later.cut.example', 'A');
    });
  });

  test('a change of a description alone is shown, undone and rolled back', async () => {
    const zone = await server.zone('described.example.');
    await server.api('POST', `${zone}/recordsets`, { name: 'www.described.example.', type: 'A', records: ['192.0.2.1'], description: 'First' });
    const describe = async (page) => {
      await click(page, 'Records', 'link');
      await editRecord(page, 'www A', { Description: MARKUP });
      await applyDraft(page, 'Apply 1 change');
      await click(page, 'History', 'link');
      await shows(entry(page, 'Current').locator('ins'), MARKUP);
    };
    await open(server, zone, async (page) => {
      await describe(page);
      await shows(entry(page, 'Current'), 'changed www A');
      assert.deepEqual(await texts(entry(page, 'Current'), 'del'), ['Description: First']);
      await undo(page, 'Current');
      assert.equal((await addresses(zone))[0].description, 'First');

      await describe(page);
      await click(entry(page, 'added www A'), 'Roll back to this');
      await shows(page.getByRole('dialog').locator('ins'), 'Description: First');
      await complete(page, {}, 'Roll back');
      assert.equal((await addresses(zone))[0].description, 'First');
    });
  });

  test('a recordset without records is shown, and undone', async () => {
    const zone = await server.zone('bare.example.');
    await server.api('POST', `${zone}/recordsets`, { name: 'www.bare.example.', type: 'A', records: [] });
    await open(server, `${zone}/history`, async (page) => {
      await shows(entry(page, 'added www A'), 'No records');
      await undo(page, 'added www A');
      assert.deepEqual(await addresses(zone), []);
    });
  });

  test('the zone’s TTL returns with a rollback, and with an undo in either history', async () => {
    const zone = await server.zone('timed.example.', [['www', 'A', '192.0.2.1']], { ttl: 3600 });
    const serves = (ttl) =>
      eventually(async () => assert.match((await server.dig('www.timed.example', 'A', '+noshort', '+noall', '+answer'))[0], new RegExp(`\\s${ttl}\\s`)));
    const rollBack = async (page) => {
      await click(entry(page, 'added www A'), 'Roll back to this');
      await shows(page.getByRole('dialog').locator('ins'), '1 hour');
      await complete(page, {}, 'Roll back');
    };
    const undoTtl = (page) => undo(page, 'changed the zone’s TTL');
    for (const [path, restore] of [[`${zone}/history`, rollBack], [`${zone}/history`, undoTtl], ['/changes', undoTtl]]) {
      await server.api('PATCH', zone, { ttl: 120 });
      await serves(120);
      await open(server, path, restore);
      await serves(3600);
    }
  });
}
