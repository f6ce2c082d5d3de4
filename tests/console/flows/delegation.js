// What the console shows of the parent zone. A parent needs port 53, so most tests supply the API's answers about one.

import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { MARKUP, click, dropFiles, open, refuses, row, shows, texts } from '../support/browser.js';
import { zoneFile } from '../support/examples.js';
import { startForwarder } from '../support/resolver.js';
import { QUICK_DNSSEC, Server, startRelay } from '../support/server.js';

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

  test('the card follows the delegation at a real parent', { skip: process.getuid() !== 0 && 'port 53 needs root' }, async (t) => {
    const address = `127.53.${randomInt(1, 255)}.${randomInt(1, 255)}`;
    const parent = await Server.dev({}, address);
    t.after(() => parent.stop());
    await parent.zone('ordain.test.', [['ns1', 'A', address]]);
    const registry = await parent.zone('example.org.');
    const own = await Server.serve(`delegation.resolvers = ["${await startForwarder(address)}"]`, await startRelay());
    t.after(() => own.stop());
    await open(own, `${await own.zone('child.example.org.')}/settings`, async (page) => {
      const card = page.locator('.delegation');
      const header = page.locator('.heading.zone');
      const delegateTo = async (...hosts) => {
        await parent.upsert(registry, 'example.org.', [['child', 'NS', ...hosts]]);
        await click(page, 'Check again');
      };
      await shows(header, 'Not delegated');
      await delegateTo('ns1.example.net.', 'ns.former.example.com.');
      await shows(card.locator('.notice.warn'), 'ns.former.example.com');
      await shows(header, 'Partly delegated');
      await delegateTo('ns1.example.net.', 'ns2.example.net.');
      await card.locator('.notice.good').waitFor();
      await shows(header, 'Active, delegated here');
      await delegateTo('ns.former.example.com.');
      await shows(header, 'Delegation lost');
    });
  });

  test('the server’s advice names the console’s controls in place of commands', async () => {
    // The sentences come from the server's source, so that this test fails if one is reworded there.
    const source = readFileSync(new URL('../../../crates/domain/src/zone/parent/mod.rs', import.meta.url), 'utf8');
    const faults = source.match(/[^"\n]*`ordain zone (ns|dnssec show) [^"\n]*/g);
    await open(server, `${await server.zone('advice.example.')}/settings`, async (page) => {
      await shows(page, 'The parent zone was not asked');
      await page.route('**/delegation', (route) => route.fulfill({ json: { state: 'here', summary: '', faults, notes: [], parent: null } }));
      await click(page, 'Check again');
      await shows(page, 'that the DNSSEC tab shows');
      await shows(page, 'by entering it under “Further name servers”');
      assert.doesNotMatch(await page.locator('.delegation').innerText(), /ordain zone/);
    });
  });

  test('only problems get badges, in the list and in the header', async () => {
    await server.zone('lost.example.');
    await server.zone('well.example.');
    const { zones, ...list } = await server.api('GET', '/zones?include=dnssec');
    const lost = { delegation: 'not_delegated', delegation_checked_at: '2026-01-01T00:00:00', problems: ['delegation_lost'] };
    for (const zone of zones) zone.health = zone.name === 'lost.example.' ? lost : { delegation: 'here', problems: [] };
    await open(server, '/changes', async (page) => {
      await page.route(/include=.*health/, (route) => route.fulfill({ json: { ...list, zones } }));
      await click(page, 'Zones', 'link');
      await shows(row(page, 'well.example.'), 'Active, delegated here');
      assert.deepEqual(await texts(page, '.zones .badge'), ['Delegation lost']);
      await click(page, 'lost.example.', 'link');
      await shows(page.locator('.heading.zone'), 'Delegation lost');
      await click(page, 'See what to correct', 'link');
      await shows(page, 'Check again');
    });
  });

  test('a confirmation names its step, and one that the parent contradicts must be forced', async () => {
    const zone = await server.zone('doubted.example.');
    const json = { ...(await server.api('GET', `${zone}/dnssec`)), next_step: { action: 'Remove it', waits_for: 'ds_removed' } };
    await open(server, zone, async (page) => {
      await page.route('**/v2/**/dnssec', (route) => route.fulfill({ json }));
      const queries = [];
      await page.route(/dnssec\/confirm/, (route) => {
        queries.push(new URL(route.request().url()).search);
        const refusal = { code: 409, type: 'parent_ds_conflict', message: 'It is still there. To go on anyway, add --force' };
        return route.fulfill(queries.length === 1 ? { status: 409, json: refusal } : { json });
      });
      await click(page, 'DNSSEC', 'link');
      await click(page, 'The DS record is removed');
      await click(page, 'Confirm');
      await shows(page, 'It is still there.');
      await click(page, 'Confirm anyway');
      await page.getByRole('dialog').waitFor({ state: 'detached' });
      assert.deepEqual(queries, ['?step=ds_removed', '?step=ds_removed&force=true']);
    });
  });

  test('a confirmation of the DS record is refused if signing was switched off meanwhile', async (t) => {
    const own = await Server.dev(QUICK_DNSSEC);
    t.after(() => own.stop());
    const zone = await own.shortLivedZone('stale.example.');
    await own.api('PUT', `${zone}/dnssec`, { enabled: true });
    await open(own, `${zone}/dnssec`, async (page) => {
      await click(page, 'The DS record is in place');
      await own.api('PUT', `${zone}/dnssec`, { enabled: false });
      await shows(page, 'The DS record is removed');
      await refuses(page, {}, 'Confirm', 'The confirmation is for another step');
      assert.equal((await own.api('GET', `${zone}/dnssec`)).next_step.waits_for, 'ds_removed');
      assert.equal((await own.dig('stale.example', 'DNSKEY')).length, 1);
    });
  });

  test('a child zone shows the records of its parent that it hides, with or without a delegation', async () => {
    await server.zone('parent.example.', [['www.plain', 'A', '192.0.2.1'], ['www.cut', 'A', '192.0.2.1'], ['cut', 'NS', 'ns.example.net.']]);
    for (const [name, code] of [['plain.parent.example.', 'below_child_zone'], ['cut.parent.example.', 'below_delegation']]) {
      const zone = await server.zone(name);
      assert.match((await server.api('GET', `${zone}/nameservers/status`)).warnings.join(), new RegExp(code));
      await open(server, zone, (page) => shows(page.locator('.warnings', { hasText: 'hides records of its parent' }), `www.${name} A`));
    }
  });

  test('the server refuses a signed file until the import is forced', async () => {
    await open(server, '/zones', async (page) => {
      const signed = `${zoneFile('signed.example.', '')}\n@ RRSIG SOA 13 2 300 20270107000000 20261217000000 1 signed.example. AQID\n`;
      await shows(page, 'New zone');
      await dropFiles(page, { 'signed.zone': signed, 'plain.zone': zoneFile('plain.example.', '') });
      await shows(page, 'the zone is signed with keys that were not given');
      await shows(page, 'Imported plain.zone');
      assert.deepEqual((await server.api('GET', '/zones?name=signed.example.')).zones, []);
      await click(page, 'Import anyway');
      await shows(page, 'Imported signed.zone');
    });
  });
}
