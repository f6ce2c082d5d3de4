// Editing records: the draft, its review, conflicts, history and rollback.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { MARKUP, addRecord, applyDraft, click, complete, editRecord, enter, open, refuses, row, shows, texts } from '../support/browser.js';
import { Server, eventually } from '../support/server.js';

export function recordTests() {
  let server;
  before(async () => (server = await Server.dev()));
  after(() => server.stop());

  test('several edits survive a reload, show as a diff, and apply as one change', async () => {
    const zone = await server.zone('edit.example.', [['www', 'CNAME', 'old.example.net.'], ['mail', 'A', '192.0.2.1', '192.0.2.2']]);
    await open(server, zone, async (page) => {
      await click(page, 'Delete www CNAME');
      await addRecord(page, 'www', 'A', '192.0.2.80', { Description: MARKUP });
      await editRecord(page, 'mail A', { Values: '192.0.2.2\n192.0.2.3', 'TTL in seconds': '60' });
      await click(page, 'Add record');
      await enter(page, { Type: 'MX' });
      await click(page, 'Edit as text');
      await complete(page, { Values: '10 mail\n20 mx.example.net' }, 'Add to changes');
      await addRecord(page, 'regret', 'A', '192.0.2.9');
      await click(page, 'Undo regret A');
      await page.reload();
      await shows(row(page, '192.0.2.80'), MARKUP);
      await click(page, 'Review');
      assert.deepEqual(await texts(page, 'del'), ['old.example.net.', '192.0.2.1']);
      assert.deepEqual(await texts(page, 'ins'),
        ['192.0.2.80', `Description: ${MARKUP}`, '192.0.2.3', 'TTL: 1 minute', '10 mail.edit.example.', '20 mx.example.net.']);
      assert.deepEqual(await server.dig('edit.example', 'MX'), []);
      await complete(page, {}, 'Apply 4 changes');
      await server.resolves('www.edit.example', 'A', '192.0.2.80');
      await server.resolves('mail.edit.example', 'A', '192.0.2.2', '192.0.2.3');
      await server.resolves('edit.example', 'MX', '10 mail.edit.example.', '20 mx.example.net.');
      const { changes } = await server.api('GET', `${zone}/changes?sort_dir=desc&limit=1`);
      assert.equal(changes[0].recordsets.length, 4);
    });
  });

  test('the editor explains each type with an example that the API accepts', async () => {
    await open(server, await server.zone('types.example.'), async (page) => {
      await click(page, 'Add record');
      const [dialog, changes] = [page.getByRole('dialog'), []];
      // This server has no resolvers for ALIAS.
      for (const type of (await texts(dialog, 'option')).filter((one) => one !== 'ALIAS')) {
        await enter(dialog, { Type: type });
        if (['MX', 'SRV', 'CAA'].includes(type)) await click(dialog, 'Edit as text');
        const example = await dialog.getByLabel('Values').getAttribute('placeholder');
        const records = [['TXT', 'SPF'].includes(type) ? `"${example}"` : example];
        const name = `${['SRV', 'TLSA', 'URI'].includes(type) ? '_25._tcp.' : ''}${type}.types.example.`;
        changes.push({ op: 'create', name, type, records });
      }
      assert.ok(changes.length > 20);
      await server.api('POST', `${new URL(page.url()).hash.slice(1)}/changesets`, { changes });
      await server.resolves('caa.types.example', 'CAA', '0 issue "ca.example.net"');
    });
  });

  test('the editor shows errors in place, and quotes and splits long text', async () => {
    await open(server, await server.zone('text.example.', [['www', 'A', '192.0.2.1']]), async (page) => {
      await click(page, 'Add record');
      await refuses(page, { Name: 'new', Values: '192.0.2.300' }, 'Add to changes', '192.0.2.300');
      await refuses(page, { Name: 'WWW.text.example', Values: '192.0.2.1' }, 'Add to changes', 'already has this value');
      await complete(page, { Name: 'key', Type: 'TXT', Values: `${'k'.repeat(254)}é "x" \\` }, 'Add to changes');
      await applyDraft(page, 'Apply 1 change');
      await server.resolves('key.text.example', 'TXT', `"${'k'.repeat(254)}" "\\195\\169 \\"x\\" \\\\"`);
    });
  });

  test('edits that another user has overtaken are conflicts until each is resolved', async () => {
    const zone = await server.zone('race.example.', ['*', 'kept', 'lost'].map((name) => [name, 'A', '192.0.2.1']));
    await open(server, zone, async (page) => {
      for (const name of ['*', 'kept', 'lost']) await editRecord(page, `${name} A`, { Values: '192.0.2.2' });
      await addRecord(page, 'both', 'A', '192.0.2.2');
      const { recordsets: [lost] } = await server.api('GET', `${zone}/recordsets?name=lost.race.example.`);
      await server.api('DELETE', `${zone}/recordsets/${lost.id}`);
      await server.upsert(zone, 'race.example.', ['*', 'kept', 'both'].map((name) => [name, 'A', '192.0.2.3']));
      await click(page, 'Review');
      await click(page, 'Apply 4 changes');
      await shows(page, 'Nothing was applied');
      const conflict = (name) => page.getByRole('group', { name: 'Conflict' }).filter({ hasText: `${name}.race.example.` });
      assert.deepEqual(await texts(conflict('*'), 'ins'), ['192.0.2.3', '192.0.2.2']);
      assert.ok(await page.getByRole('button', { name: 'Apply' }).isDisabled());
      assert.deepEqual(await server.dig('any.race.example', 'A'), ['192.0.2.3']);
      await click(conflict('kept'), 'Keep theirs');
      for (const name of ['*', 'lost', 'both']) await click(conflict(name), 'Use mine');
      await complete(page, {}, 'Apply 3 changes');
      for (const name of ['any', 'lost', 'both']) await server.resolves(`${name}.race.example`, 'A', '192.0.2.2');
      await server.resolves('kept.race.example', 'A', '192.0.2.3');
    });
  });

  test('a conflict can keep both changes, and keeping theirs drops a whole rename', async () => {
    const zone = await server.zone('both.example.', [['pool', 'A', '192.0.2.1', '192.0.2.2'], ['before', 'A', '192.0.2.1']]);
    await open(server, zone, async (page) => {
      await editRecord(page, 'pool A', { Values: '192.0.2.2\n192.0.2.3' });
      await editRecord(page, 'before A', { Name: 'after' });
      await server.upsert(zone, 'both.example.', [['pool', 'A', '192.0.2.1', '192.0.2.2', '192.0.2.4'], ['before', 'A', '192.0.2.9']]);
      await click(page, 'Review');
      await click(page, 'Apply 3 changes');
      await click(page, 'Keep both');
      await click(page, 'Keep theirs');
      await complete(page, {}, 'Apply 1 change');
      await server.resolves('pool.both.example', 'A', '192.0.2.2', '192.0.2.3', '192.0.2.4');
      await server.resolves('before.both.example', 'A', '192.0.2.9');
      await server.resolves('after.both.example', 'A');
    });
  });

  test('history shows diffs, and a rollback applies only what its preview showed', async () => {
    const zone = await server.zone('past.example.', [['www', 'A', '192.0.2.1']]);
    const { serial } = await server.api('GET', zone);
    await server.upsert(zone, 'past.example.', [['www', 'A', '192.0.2.2'], ['note', 'TXT', `"${MARKUP}"`]]);
    await open(server, `${zone}/history`, async (page) => {
      const entries = page.locator('.history > li');
      await shows(entries.first(), MARKUP);
      assert.deepEqual(await texts(entries.first(), 'del'), ['192.0.2.1']);
      await click(entries.filter({ hasText: `Serial ${serial}` }), 'Roll back to this');
      const dialog = page.getByRole('dialog');
      await dialog.waitFor();
      assert.deepEqual([(await texts(dialog, 'del')).sort(), await texts(dialog, 'ins')], [[`"${MARKUP}"`, '192.0.2.2'], ['192.0.2.1']]);
      await server.upsert(zone, 'past.example.', [['late', 'A', '192.0.2.9']]);
      await click(dialog, 'Roll back');
      await shows(dialog, 'Conflict');
      await shows(dialog, 'late.past.example.');
      assert.deepEqual(await server.dig('www.past.example', 'A'), ['192.0.2.2']);
      await complete(page, {}, 'Roll back');
      await server.resolves('www.past.example', 'A', '192.0.2.1');
      await server.resolves('note.past.example', 'TXT');
      assert.deepEqual((await server.api('GET', `${zone}/recordsets?type=TXT`)).recordsets, []);
    });
  });

  test('a large zone is paged, and searched by name, value and type', async () => {
    const hosts = Array.from({ length: 220 }, (_, at) => [`host${100 + at}`, 'A', `192.0.2.${at}`]);
    await open(server, await server.zone('many.example.', [...hosts, ['mail', 'AAAA', '2001:db8::25']]), async (page) => {
      const seen = [];
      for (const number of [1, 2, 3]) {
        await shows(page, `Page ${number}`);
        seen.push(...(await texts(page, 'td:first-child code:visible')));
        if (number < 3) await click(page, 'Next');
      }
      assert.deepEqual(seen, [...hosts.map(([name]) => name), 'mail']);
      assert.ok(await page.getByRole('button', { name: 'Next' }).isDisabled());
      const finds = (...names) => eventually(async () => assert.deepEqual(await texts(page, 'td:first-child code'), names));
      await enter(page, { 'Filter by type': 'AAAA' });
      await finds('mail');
      await enter(page, { 'Filter by type': '', 'Search records': 't219' });
      await finds('host219');
      await enter(page, { 'Search records': '2.118' });
      await finds('host218');
    });
  });

  test('the keyboard alone creates a zone and a record, and the theme is remembered', () => open(server, '/zones', async (page) => {
    const { keyboard } = page;
    await shows(page, 'New zone');
    await keyboard.press('n');
    await keyboard.type('typed.example\n');
    await shows(page, '2 recordsets');
    await keyboard.press('n');
    await keyboard.type('www');
    await keyboard.press('Tab');
    await keyboard.press('Tab');
    await keyboard.type('192.0.2.5');
    await keyboard.press('Control+Enter');
    await shows(page, '1 change not applied');
    assert.equal(await page.locator(':focus').innerText(), 'Add record');
    await keyboard.press('r');
    await keyboard.press('Enter');
    await server.resolves('www.typed.example', 'A', '192.0.2.5');
    await shows(page, 'Applied 1 change');
    await keyboard.press('/');
    await keyboard.type('none');
    await shows(page, 'No record matches');

    const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
    const light = await background();
    await click(page, 'Switch between light and dark');
    const dark = await background();
    await page.reload();
    assert.deepEqual([dark === light, await background()], [false, dark]);
  }));

  test('a row offers what the server allows', async () => {
    const zone = await server.zone('verdict.example.', ['added', 'kept', 'own'].map((name) => [name, 'A', '192.0.2.1']));
    await open(server, zone, async (page) => {
      const controls = () => page.locator('main .records:visible').locator('button, input, .managed').evaluateAll((all) => all.map((one) => one.ariaLabel));
      await page.route(/include=access/, async (route) => {
        const json = await (await route.fetch({ url: route.request().url().replace('&include=access', '') })).json();
        for (const set of json.recordsets.filter(({ name }) => /^(added|kept)/.test(name))) {
          set.access = { holder: 'service', update: set.name.startsWith('added'), delete: false };
        }
        await route.fulfill({ json });
      });
      await page.reload();
      await shows(page, '192.0.2.1');
      assert.deepEqual(await controls(), ['Edit added A', 'Managed by Ordain', 'Managed by Ordain', 'Select own A', 'Edit own A', 'Delete own A']);
      await click(page, 'Edit added A');
      assert.ok(await page.getByRole('dialog').getByLabel('Name').isDisabled());
    });
  });
}

