// One review for many zones, the changes of all zones, undo, and the order and warnings of the lists.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { MARKUP, click, enter, open, row, shows, texts } from '../support/browser.js';
import { Server, eventually } from '../support/server.js';

const NAMES = Array.from({ length: 30 }, (_, at) => `z${at + 1}.example.`);
const review = (page) => page.getByRole('dialog').last();

async function apply(page, zones, result = `${zones} applied`) {
  await click(review(page), `Apply to ${zones}`);
  await shows(review(page), result);
}

export function manyZoneTests() {
  let server;
  const paths = {};
  before(async () => {
    server = await Server.dev({ ORDAIN__CENTRAL__QUOTAS__ZONES: '-1' });
    for (const name of NAMES) {
      paths[name] = await server.zone(name, [['@', 'A', '192.0.2.1'], ['near', 'A', '192.0.2.10'], ['www', 'CNAME', name],
        ['@', 'TXT', '"site-verification=1"', '"v=spf1 ip4:192.0.2.1 -all"']]);
    }
  });
  after(() => server.stop());

  test('zones and records are in natural order, and the list counts a zone’s warnings', async () => {
    const hosts = Array.from({ length: 110 }, (_, at) => [`pc${at + 1}`, 'A', '192.0.2.9']);
    await server.upsert(paths['z30.example.'], 'z30.example.', [...hosts, ['zz', 'CNAME', 'nowhere.z30.example.']]);
    await open(server, '/zones', async (page) => {
      await shows(row(page, 'z30.example.'), '1 warning');
      assert.deepEqual(await texts(page, '.zones a'), NAMES);
      await click(page, 'z30.example.', 'link');
      await shows(page, 'Page 1');
      const first = await texts(page, 'td:first-child code:visible');
      await click(page, 'Next');
      await shows(page, 'Page 2');
      assert.deepEqual([...first, ...(await texts(page, 'td:first-child code'))], ['@', '@', 'near', ...hosts.map(([name]) => name), 'www', 'zz']);
    });
  });

  test('pasted records reach ten zones, despite a typo, a busy server and a conflict', () => open(server, '/zones', async (page) => {
    for (const name of NAMES.slice(0, 10)) await click(page, `Select ${name}`, 'checkbox');
    await click(page, 'Paste records');
    await enter(page, { Records: '@ MX mx.mail.example.' });
    await click(page, 'Review');
    await shows(review(page), '10 zones failed');
    await click(review(page), 'Cancel');
    await enter(page, { Records: `@ MX 1 mx.mail.example.\n@ TXT "v=spf1 include:mail.example ~all"\nnote TXT "${MARKUP}"` });
    await page.route('**/plans', (route) => route.fulfill({ status: 503, json: {} }), { times: 1 });
    await click(page, 'Review');
    await shows(review(page), '10 zones planned');
    await server.upsert(paths['z2.example.'], 'z2.example.', [['@', 'MX', '5 other.example.']]);
    await apply(page, '10 zones', '1 zone failed, 9 zones applied');
    assert.deepEqual(await server.dig('note.z2.example', 'TXT'), []);
    await click(page, 'Plan again');
    await apply(page, '1 zone', '1 zone applied, 9 zones unchanged');
    await server.resolves('z2.example', 'TXT', '"site-verification=1"', '"v=spf1 ip4:192.0.2.1 include:mail.example -all"');
    assert.deepEqual(await server.dig('z11.example', 'MX'), []);
  }));

  test('an address is replaced from a complete search result', () => open(server, '/zones?q=192.0.2.1', async (page) => {
    await shows(page, '60 recordsets in 30 zones');
    assert.equal(await page.locator('.found a').count(), 60);
    await click(page, 'Replace everywhere');
    await enter(page, { 'Replace it with': '198.51.100.7' });
    await click(page, 'Review');
    await apply(page, '30 zones');
    await click(page, 'Done');
    await page.locator('.found').waitFor({ state: 'detached' });
    await server.resolves('z29.example', 'A', '198.51.100.7');
    await server.resolves('near.z29.example', 'A', '192.0.2.10');
  }));

  test('a zone is cloned', () => open(server, '/zones', async (page) => {
    await click(page, 'Select z20.example.', 'checkbox');
    await click(page, 'Clone');
    await enter(page, { 'Name of the new zone': 'clone.example' });
    await click(page, 'Review');
    await review(page).locator('.notes > summary').click();
    await shows(review(page), 'verification string');
    assert.deepEqual((await server.api('GET', '/zones?name=clone.example.')).zones, []);
    await apply(page, '1 zone');
    await server.resolves('www.clone.example', 'CNAME', 'clone.example.');
    await click(page, 'Done');
    await click(page, 'Changes', 'link');
    await shows(page.getByRole('listitem').filter({ hasText: 'clone.example.' }), 'created the zone');
  }));

  test('a change is found among all zones and undone, unless its records have changed since', async () => {
    for (const address of ['192.0.2.5', '192.0.2.6']) await server.upsert(paths['z7.example.'], 'z7.example.', [['shop', 'A', address]]);
    await open(server, '/changes', async (page) => {
      const entries = page.locator('.history > li');
      await click(page, 'Next');
      await shows(page, 'Page 2');
      await page.getByRole('searchbox').fill('shop');
      await eventually(async () => assert.equal(await entries.count(), 2));
      await click(entries.filter({ hasText: 'added shop A' }), 'Undo');
      await shows(review(page), 'has changed since');
      await click(page, 'Cancel');
      await click(entries.filter({ hasText: 'changed shop A' }), 'Undo');
      await apply(page, '1 zone');
      await server.resolves('shop.z7.example', 'A', '192.0.2.5');
      await page.goto(`${server.console}#${paths['z7.example.']}/history`);
      await click(entries.filter({ hasText: 'Current' }), 'Undo');
      await apply(page, '1 zone');
      await server.resolves('shop.z7.example', 'A', '192.0.2.6');
    });
  });

  test('a name server that is down is described without the library’s words', () => open(server, '/zones', async (page) => {
    const reason = 'designate target 192.0.2.2:53: client error (Connect): tcp connect error: Connection refused (os error 111)';
    await page.route('**/nameservers/status', (route) => route.fulfill({ json: { status: 'ERROR', serial: 1, reason, nameservers: [] } }));
    await click(page, 'z1.example.', 'link');
    await shows(page, /^Name server 192.0.2.2:53: the server is unreachable \(connection refused\)$/);
  }));
}
