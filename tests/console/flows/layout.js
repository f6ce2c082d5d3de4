// What is on the screen: long dialogs, the first screen of a phone, the zone list, and zones in ERROR.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PHONE, addRecord, applyDraft, assertAccessible, click, open, row, shows, texts } from '../support/browser.js';
import { Server, eventually, startRelay } from '../support/server.js';

/** Whether an element is inside the window and not covered. */
const isInView = (locator) => locator.evaluate((element) => {
  const { x, y, width, height } = element.getBoundingClientRect();
  return [y + 1, y + height - 1].every((at) => element.contains(document.elementFromPoint(x + width / 2, at)));
});

export function layoutTests() {
  test('a phone shows records on its first screen, and a long dialog keeps its title and buttons in view', async (t) => {
    const server = await Server.dev();
    t.after(() => server.stop());
    const hosts = Array.from({ length: 15 }, (_, at) => [`host${10 + at}`, 'A', `192.0.2.${at}`]);
    await open(server, await server.zone('long.example.', hosts, { description: 'Many hosts' }), async (page) => {
      await shows(page, 'up to date');
      assert.ok((await row(page, 'host10').boundingBox()).y < 0.4 * PHONE.height);
      await click(page, 'Filters');
      await page.getByLabel('Filter by type').waitFor();
      for (const [name] of hosts) await click(page, `Delete ${name} A`);
      await click(page, 'Review');
      const dialog = page.getByRole('dialog');
      assert.ok(await isInView(dialog.locator('.diff').first()), 'the review starts at its top');
      for (const top of [0, 300, 10_000]) {
        assert.ok(await dialog.evaluate((element, top) => (element.scrollTop = top) >= 0 && element.scrollHeight > innerHeight, top));
        for (const part of [dialog.getByRole('heading'), dialog.getByRole('button', { name: 'Apply' })]) assert.ok(await isInView(part));
      }
    }, { viewport: PHONE });
  });

  test('the zone list shows DNSSEC, and a zone its name server by name', async (t) => {
    const server = await Server.dev();
    t.after(() => server.stop());
    await server.zone('plain.example.');
    await server.api('PUT', `${await server.zone('signed.example.')}/dnssec`, { enabled: true });
    await open(server, '/zones', async (page) => {
      await shows(row(page, 'plain.example.'), 'Unsigned');
      await shows(row(page, 'signed.example.'), /^Sign(ing|ed)$/);
      await click(page, 'plain.example.', 'link');
      await shows(page.getByRole('status', { name: 'Propagation' }), 'ns1.ordain.test');
    });
  });

  test('a zone is found by a part of its international name, and its page pastes and clones', async (t) => {
    const server = await Server.dev();
    t.after(() => server.stop());
    await server.zone('xn--mller-kva.example.');
    await server.zone('xn--bcher-kva.example.');
    await open(server, '/zones?q=MÜL', async (page) => {
      await shows(page, 'müller.example.');
      assert.deepEqual(await texts(page, '.zones a'), ['müller.example.']);
      await click(page, 'müller.example.', 'link');
      await click(page, 'Paste records');
      await page.getByLabel('Records', { exact: true }).fill('pasted 300 A 192.0.2.1');
      await click(page, 'Review');
      await click(page, /^Apply/);
      await click(page, 'Done');
      await shows(row(page, 'pasted'), '5 minutes');
      await click(page, 'Clone');
      await shows(page, 'Clone müller.example.');
    });
  });

  test('a policy that allows only certain names does not hide New zone', async (t) => {
    const server = await Server.dev();
    t.after(() => server.stop());
    const json = await server.api('GET', '/session');
    json.permissions.create_zone = false;
    await open(server, '/zones', async (page) => {
      await page.route('**/v2/session*', (route) => route.fulfill({ json }));
      await page.reload();
      await shows(page, 'New zone');
    });
  });

  test('a zone in ERROR blames no record, and the status page gives a shared reason once', async (t) => {
    const relay = await startRelay();
    const server = await Server.serve('worker.propagation_timeout = "5s"', relay);
    t.after(() => server.stop());
    const [first, second] = [await server.zone('first.example.'), await server.zone('second.example.')];
    relay.silent = true;
    await server.api('PATCH', second, { ttl: 600 });
    await open(server, first, async (page) => {
      await addRecord(page, 'www', 'A', '192.0.2.1');
      await applyDraft(page, 'Apply 1 change');
      await shows(page.locator('.heading'), 'Error');
      await eventually(async () => assert.deepEqual(await texts(page, '.records .badge'), []));
      await click(page, 'Status', 'link');
      await eventually(async () => assert.deepEqual((await texts(page, '.errors a')).sort(), ['first.example.', 'second.example.']));
      assert.equal(await page.locator('.errors tbody tr').count(), 1);
    });
  });

  test('the keyboard’s focus stays in the page after Apply, Discard and the last Next', async (t) => {
    const server = await Server.dev();
    t.after(() => server.stop());
    const hosts = Array.from({ length: 110 }, (_, at) => [`host${100 + at}`, 'A', `192.0.2.${at}`]);
    await open(server, await server.zone('focus.example.', hosts), async (page) => {
      const keepsFocus = async () => {
        await page.locator('dialog').waitFor({ state: 'detached' });
        assert.equal(await page.locator('main :focus').count(), 1);
      };
      await click(page, 'Delete host100 A');
      await applyDraft(page, 'Apply 1 change');
      await keepsFocus();
      await click(page, 'Delete host101 A');
      await click(page, 'Discard');
      await click(page.getByRole('dialog'), 'Discard');
      await keepsFocus();
      await click(page, 'Next');
      await shows(page, 'Page 2');
      await keepsFocus();
    });
  });

  test('on a phone, the badge of a name server with a long name stays on the screen', async (t) => {
    const server = await Server.dev();
    t.after(() => server.stop());
    const name = 'ns1.authoritative-dns.datacenter-north.example.net.';
    const nameservers = ['192.0.2.53', '2001:db8:1234:5678::53'].map((host) => ({ name, host, port: 53, state: 'CURRENT', error: null }));
    await open(server, '/zones', async (page) => {
      await page.route('**/nameservers/status', (route) => route.fulfill({ json: { status: 'ACTIVE', serial: 1, nameservers } }));
      await page.goto(`${server.console}#${await server.zone('phone.example.')}`);
      const { x, width } = await page.locator('.propagation .badge').last().boundingBox();
      assert.ok(x + width <= PHONE.width, `the badge ends at ${x + width}`);
      await assertAccessible(page);
    }, { viewport: PHONE });
  });
}
