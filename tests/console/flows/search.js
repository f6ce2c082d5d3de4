// Searching for records by their data.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { click, enter, open, shows, texts } from '../support/browser.js';
import { Server, eventually } from '../support/server.js';

async function finds(page, text, ...names) {
  await page.getByRole('searchbox').fill(text);
  await eventually(async () => assert.deepEqual((await texts(page, '.found a')).sort(), names));
}

export function searchTests() {
  let server, zone;
  before(async () => {
    server = await Server.dev();
    zone = await server.zone('one.example.', [
      ['odd', 'AAAA', '2001:DB8:0:0::77'], ['near', 'AAAA', '2001:db8::177'], ['www', 'CNAME', 'Host.Example.NET.'],
      ['shop', 'CNAME', 'xn--bcher-kva.example.net.'], ['*.dev', 'A', '192.0.2.1'], ['device', 'A', '192.0.2.2'],
    ]);
    await server.zone('two.example.', [['plain', 'AAAA', '2001:db8::77'], ['_sip._tcp', 'SRV', '10 5 5060 host.example.net.']]);
    await server.zone('three.example.', [['dotted', 'AAAA', '2001:0db8::0.0.0.119']]);
  });
  after(() => server.stop());

  test('data is found across zones in any spelling', () => open(server, '/zones', async (page) => {
    await finds(page, '2001:db8:0::0077', 'dotted.three.example.', 'odd.one.example.', 'plain.two.example.');
    await finds(page, 'host.example.net', '_sip._tcp.two.example.', 'www.one.example.');
    await finds(page, 'bücher.example.net', 'shop.one.example.');
  }));

  test('an address is found within a zone in any spelling', () => open(server, zone, async (page) => {
    await shows(page, 'near');
    await enter(page, { 'Search records': '2001:db8::77' });
    await eventually(async () => assert.deepEqual(await texts(page, 'td:first-child code'), ['odd']));
  }));

  test('an address is found in a TXT value, but not as a part of a longer address', async () => {
    await server.zone('text.example.', [['note', 'TXT', '"backup at 198.51.100.7:22"'], ['longer', 'TXT', '"backup at 198.51.100.70"']]);
    await open(server, '/zones', (page) => finds(page, '198.51.100.7', 'note.text.example.'));
  });

  test('a wildcard is found by the name that the table shows', async () => {
    for (const text of ['*.dev', '*.dev.one.example']) {
      await open(server, '/zones', (page) => finds(page, text, '*.dev.one.example.'));
      await open(server, `${zone}/records?q=${text}`, (page) =>
        eventually(async () => assert.deepEqual(await texts(page, 'td:first-child code'), ['*.dev'])));
    }
    await open(server, '/changes?q=*.dev', (page) => shows(page.locator('.history'), '*.dev.one.example.'));
  });

  test('many recordsets are scanned only on request', () => open(server, '/zones', async (page) => {
    await page.route('**/v2/recordsets?limit=1', (route) => route.fulfill({ json: { metadata: { total_count: 1001 } } }));
    const patterns = [];
    page.on('request', (request) => patterns.push(new URL(request.url()).searchParams.get('data')));
    await finds(page, 'host.example.net', 'www.one.example.');
    assert.deepEqual(patterns.filter((data) => data?.startsWith('*')), []);
    await click(page, 'Search all values');
    await shows(page, '_sip._tcp.two.example.');
  }));

  test('the message about no match names the latest search', () => open(server, '/zones', async (page) => {
    for (const text of ['nosuch', 'mail']) {
      await page.getByRole('searchbox').fill(text);
      await shows(page, `contains “${text}”`);
    }
  }));
}
