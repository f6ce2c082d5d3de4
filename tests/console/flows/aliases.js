// ALIAS records: replacing addresses, the state of the lookups, and the way back.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addRecord, applyDraft, click, complete, enter, open, refuses, row, shows, texts } from '../support/browser.js';
import { startResolver } from '../support/resolver.js';
import { Server } from '../support/server.js';

export function aliasTests() {
  test('an ALIAS replaces addresses, follows its target, shows a failing lookup, and gives way to addresses', async (t) => {
    const resolver = await startResolver(['192.0.2.7']);
    const server = await Server.serve(resolver.settings);
    t.after(() => server.stop());
    await open(server, await server.zone('apex.example.', [['@', 'A', '192.0.2.1']]), async (page) => {
      await click(page, 'Add record');
      await enter(page.getByRole('dialog'), { Type: 'ALIAS', Values: 'app.example.net' });
      await shows(page.getByRole('dialog'), /It replaces these addresses.*192\.0\.2\.1/);
      await complete(page, {}, 'Add to changes');
      await applyDraft(page, 'Apply 2 changes');
      await server.resolves('apex.example', 'A', '192.0.2.7');
      const alias = row(page, 'app.example.net.');
      await shows(alias, 'Resolved');
      await shows(alias, 'Serves 192.0.2.7');
      assert.deepEqual(await texts(page, '.type:visible'), ['ALIAS']);

      resolver.addresses = ['192.0.2.8'];
      await shows(alias, 'Serves 192.0.2.8');
      resolver.addresses = null;
      await shows(alias, 'Failing');
      await shows(alias, 'SERVFAIL');
      await shows(alias, 'Serves 192.0.2.8, last confirmed');

      await enter(page, { 'Filter by type': 'A' });
      await row(page, 'Addresses of the ALIAS record').getByRole('img', { name: 'Managed by Ordain' }).waitFor();
      assert.equal(await page.getByRole('checkbox').count(), 0);
      await enter(page, { 'Filter by type': '' });
      await click(page, 'Add record');
      await refuses(page, { Values: '192.0.2.9' }, 'Add to changes', 'has ALIAS records. To replace them in one step');
      await refuses(page, { Type: 'ALIAS', Values: 'other.example.net' }, 'Add to changes', 'exactly one record');
      await click(page, 'Cancel');

      await click(page, 'Delete @ ALIAS');
      await addRecord(page, '@', 'A', '192.0.2.9');
      await applyDraft(page, 'Apply 2 changes');
      await server.resolves('apex.example', 'A', '192.0.2.9');
      await page.getByRole('button', { name: 'Edit @ A', exact: true }).waitFor();
    });
  });

  test('the list does not count a failing ALIAS again as a warning', async (t) => {
    const resolver = await startResolver(null);
    const server = await Server.serve(resolver.settings);
    t.after(() => server.stop());
    const zone = await server.zone('failing.example.', [['@', 'ALIAS', 'app.example.net.'], ['www', 'CNAME', 'nowhere.failing.example.']]);
    await open(server, zone, async (page) => {
      await shows(row(page, 'app.example.net.'), 'SERVFAIL');
      const { warnings } = await server.api('GET', `${zone}/warnings`);
      assert.deepEqual(warnings.map(({ code }) => code).sort(), ['dangling_cname', 'failing_alias']);
      await page.getByRole('link', { name: 'Zones', exact: true }).first().click();
      await shows(row(page, 'failing.example.'), 'ALIAS fails');
      await shows(row(page, 'failing.example.'), '1 warning');
    });
  });

  test('without resolvers, the editor says what an ALIAS needs', async (t) => {
    const server = await Server.serve('');
    t.after(() => server.stop());
    await open(server, await server.zone('off.example.'), async (page) => {
      await click(page, 'Add record');
      await refuses(page, { Type: 'ALIAS', Values: 'app.example.net' }, 'Add to changes', 'resolvers');
    });
  });
}
