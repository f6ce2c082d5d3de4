// Several zone files at once, and files for zones that exist.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { MARKUP, click, complete, dropFile, dropFiles, enter, open, refuses, shows, texts } from '../support/browser.js';
import { zoneFile } from '../support/examples.js';
import { Server } from '../support/server.js';

export function fileTests() {
  let server;
  before(async () => (server = await Server.dev()));
  after(() => server.stop());

  test('each of several dropped files gets its own outcome', async () => {
    await server.importZone(zoneFile('same.example.', 'www A 192.0.2.1'));
    await server.importZone(zoneFile('other.example.', 'www A 192.0.2.1'));
    await open(server, '/zones', async (page) => {
      await shows(page, 'New zone');
      await dropFiles(page, {
        [MARKUP]: zoneFile('broken.example.', 'www A 192.0.2.300'),
        'db.unnamed.example': zoneFile('x.', 'www A 192.0.2.2').replace('$ORIGIN x.\n', ''),
        'new.zone': zoneFile('new.example.', 'www A 192.0.2.3'),
        'other.zone': zoneFile('other.example.', 'www A 192.0.2.4'),
        'same.zone': zoneFile('same.example.', 'www A 192.0.2.1'),
      });
      const outcome = (name, text) => shows(page.getByRole('group', { name, exact: true }), text);
      await outcome(MARKUP, `Nothing was imported. ${MARKUP} has 1 error.`);
      await outcome('db.unnamed.example', 'Imported db.unnamed.example as unnamed.example.');
      await outcome('new.zone', 'Imported new.zone as new.example.');
      await outcome('other.zone', 'Nothing has changed yet');
      await outcome('same.zone', 'already has the records');
      await server.resolves('www.unnamed.example', 'A', '192.0.2.2');
      await server.resolves('www.new.example', 'A', '192.0.2.3');
      assert.deepEqual(await server.dig('www.other.example', 'A'), ['192.0.2.1']);
      await click(page, 'Review other.zone');
      await complete(page, {}, 'Apply 1 change');
      await outcome('other.zone', 'Applied other.zone to other.example.');
      await server.resolves('www.other.example', 'A', '192.0.2.4');
    });
  });

  test('the import and the page of a child zone name the records that it hides', async () => {
    const own = await Server.dev();
    await own.importZone(zoneFile('parent.example.', 'ci.lab A 192.0.2.1'));
    await open(own, '/zones', async (page) => {
      await shows(page, 'New zone');
      await dropFiles(page, { 'lab.zone': zoneFile('lab.parent.example.', 'www A 192.0.2.2') });
      const outcome = page.getByRole('group', { name: 'lab.zone', exact: true });
      await shows(outcome, 'ci.lab.parent.example. A');
      await outcome.getByRole('link').click();
      await shows(page.locator('.state'), 'ci.lab.parent.example. A');
    }).finally(() => own.stop());
  });

  test('a file dropped on its zone applies only the plan that was shown, as one change', async () => {
    const zone = await server.importZone(zoneFile('apply.example.', 'www A 192.0.2.1', 'old A 192.0.2.2', '_acme-challenge TXT proof'));
    await open(server, zone, async (page) => {
      await shows(page, 'Add record');
      await dropFile(page, 'wrong.zone', zoneFile('wrong.example.', 'www A 192.0.2.3'));
      await shows(page, 'Nothing was changed. wrong.zone has');
      await dropFile(page, 'apply.zone', zoneFile('apply.example.', 'www A 192.0.2.3', `note TXT "${MARKUP}"`));
      const dialog = page.getByRole('dialog');
      await shows(dialog, '2 deleted, 1 changed, 1 added');
      await enter(dialog, { 'Leave alone': '_acme-challenge.*:TXT' });
      await page.keyboard.press('Tab');
      await shows(dialog, '1 deleted, 1 changed, 1 added, 1 left alone');
      assert.deepEqual((await texts(dialog, 'del')).filter((line) => !line.startsWith('TTL: ')), ['192.0.2.2', '192.0.2.1']);
      await shows(dialog.locator('ins'), MARKUP);

      await server.upsert(zone, 'apply.example.', [['www', 'A', '192.0.2.99']]);
      await refuses(page, {}, 'Apply 3 changes', 'Conflict');
      await shows(dialog.locator('del'), '192.0.2.99');
      assert.deepEqual(await server.dig('old.apply.example', 'A'), ['192.0.2.2']);
      await complete(page, {}, 'Apply 3 changes');
      await server.resolves('www.apply.example', 'A', '192.0.2.3');
      await server.resolves('old.apply.example', 'A');
      await server.resolves('_acme-challenge.apply.example', 'TXT', '"proof"');
      assert.equal((await server.api('GET', `${zone}/changes?sort_dir=desc&limit=1`)).changes[0].recordsets.length, 3);
    });
  });

  test('a file that is named for another zone gets a warning', async () => {
    const content = zoneFile('x.', 'www A 192.0.2.2').replace('$ORIGIN x.\n', '');
    await open(server, await server.zone('meant.example.'), async (page) => {
      await shows(page, 'Add record');
      await dropFile(page, 'else.example.zone', content);
      await shows(page.getByRole('dialog'), 'else.example.zone is named for else.example., but would be applied to meant.example.');
      await complete(page, {}, 'Cancel');
      await dropFile(page, 'meant.example.zone', content);
      await shows(page.getByRole('dialog'), 'Apply meant.example.zone');
      assert.equal(await page.getByText('is named for').count(), 0);
    });
  });

  test('a file that deletes much of a zone needs a confirmation, and the oldest change can be rolled back', async () => {
    const hosts = Array.from({ length: 12 }, (_, at) => `host${at} A 192.0.2.${at}`);
    const zone = await server.importZone(zoneFile('mass.example.', ...hosts));
    await open(server, zone, async (page) => {
      await click(page, 'Apply a file', 'link');
      const buffer = Buffer.from(zoneFile('mass.example.', hosts[0]));
      await page.locator('input[type=file]').setInputFiles({ name: 'mass.zone', mimeType: 'text/plain', buffer });
      await click(page, 'Apply 11 changes');
      const confirmation = page.getByLabel('Delete 11 recordsets');
      await confirmation.and(page.locator(':focus')).waitFor();
      assert.equal((await server.api('GET', `${zone}/recordsets?type=A`)).recordsets.length, 12);
      await confirmation.check();
      await complete(page, {}, 'Apply 11 changes');
      await server.resolves('host1.mass.example', 'A');

      await click(page, 'Open the zone', 'link');
      await click(page, 'History', 'link');
      await click(page.getByRole('listitem').filter({ hasText: 'before the oldest change' }), 'Roll back to this');
      await complete(page, {}, 'Roll back');
      await server.resolves('host1.mass.example', 'A', '192.0.2.1');
    });
  });

  test('errors name the console’s fields, and not the API’s names, commands or parameters', async () => {
    await open(server, await server.zone('terms.example.'), async (page) => {
      await click(page, 'Add record');
      const Values = Array.from({ length: 21 }, (_, at) => `192.0.2.${at}`).join('\n');
      await refuses(page, { Name: 'many', Values }, 'Add to changes', 'Quota exceeded for records in a recordset.');
      await complete(page, {}, 'Cancel');
      await click(page.getByRole('banner'), 'Zones', 'link');
      await click(page, 'New zone');
      await refuses(page, { Name: 'terms.example' }, 'Create zone', 'A zone of this name exists already');
      await complete(page, {}, 'Cancel');
      await dropFiles(page, {
        unnamed: zoneFile('x.').replace('$ORIGIN x.\n', ''),
        including: zoneFile('including.example.', '$INCLUDE other'),
        raw: '\0\0\0\x02\0\0\0\x01\0\0',
      });
      for (const text of ['or fill in “Zone name”, or use a file name', 'paste the content of the other file', 'named-compilezone']) await shows(page, text);
      assert.doesNotMatch(await page.locator('main').innerText(), /ordain zone|\?name=|--name/);
    });
  });
}
