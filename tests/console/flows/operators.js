// Propagation, the status page, the API reference, and the accessibility of every page.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addRecord, applyDraft, assertAccessible, click, inEveryLook, open, row, shows } from '../support/browser.js';
import { Server, eventually, startCluster, startRelay } from '../support/server.js';
import { tour } from '../support/tour.js';

export function operatorTests() {
  test('owners and admins watch a change wait for a silent name server', async (t) => {
    const relay = await startRelay();
    const server = await Server.serve('worker.propagation_timeout = "8s"', relay);
    t.after(() => server.stop());
    const zone = await server.zone('slow.example.');
    await open(server, zone, async (page) => {
      const chip = (port) => page.getByRole('listitem').filter({ hasText: `:${port}` });
      await shows(chip(relay.port), 'up to date');
      relay.silent = true;
      await addRecord(page, 'www', 'A', '192.0.2.1');
      await applyDraft(page, 'Apply 1 change');
      await server.resolves('www.slow.example', 'A', '192.0.2.1');
      await shows(page, `127.0.0.1:${relay.port} does not answer`);
      await shows(chip(server.dnsPort), 'up to date');
      assert.doesNotMatch(await chip(relay.port).innerText(), /up to date/);

      await click(page, 'Status', 'link');
      await shows(row(page, 'slow.example.'), `${relay.port} does not answer`);
      await shows(page.locator('.servers tr', { hasText: `:${relay.port}` }), 'Failing');
      await shows(page.locator('.servers tr', { hasText: `:${server.dnsPort}` }), 'Current');
      await shows(page.getByRole('figure', { name: 'Changes' }), /[1-9] recordsets? changed/);
      relay.silent = false;
      await shows(page.locator('.servers tr', { hasText: `:${relay.port}` }), 'Current');
      await shows(page, 'No problems.');
      await shows(page.getByRole('figure', { name: 'Propagation latency' }), /Latest median [\d.]+ s/);
      await page.goBack();
      await shows(chip(relay.port), 'up to date');
    });
  });

  test('the status page follows the Raft members and the shards when a node dies', async (t) => {
    const nodes = await startCluster('heartbeat.interval = "1s"');
    t.after(() => Promise.all(nodes.map((node) => node.stop())));
    await open(nodes[0], '/status', async (page) => {
      const owners = (count) => eventually(async () => {
        const shards = (await page.locator('.owners td[data-title=Shards]').allInnerTexts()).map((text) => Number(text.replace(',', '')));
        assert.deepEqual([shards.filter(Boolean).length, shards.reduce((a, b) => a + b, 0)], [count, 4096]);
      });
      await shows(page.locator('.services tr', { hasText: 'central' }), 'Up');
      await owners(3);
      await shows(page.locator('.members'), 'leader');
      await shows(page.locator('.notice.good'), 'No problems.');
      await nodes[2].stop();
      await shows(page.locator('.findings'), 'the Raft member node3 does not answer');
      assert.equal(await page.locator('.notice.good').count(), 0);
      await shows(page.locator('.members tr', { hasText: 'node3' }), 'Unreachable');
      await owners(2);
      await nodes[1].stop();
      await shows(page, 'no majority of the voters is reachable');
    });
  });

  test('the status page plots queries by response code', async (t) => {
    const server = await Server.dev();
    t.after(() => server.stop());
    await server.zone('asked.example.');
    for (const name of ['a', 'b', 'c']) await server.dig(`${name}.asked.example`, 'A');
    await open(server, '/status', async (page) => {
      const plot = page.getByRole('figure', { name: 'Queries' });
      await shows(plot, /^NXDOMAIN 3$/);
      await shows(plot, 'from before a restart are not counted');
      await shows(page.locator('.servers'), /ns1?\./);
      assert.equal(await page.locator('.services, .owners').count(), 0);
      assert.ok(await plot.locator('rect.series').count() > 0);
    });
  });

  test('the status page shows a failing server, the last backup, and an mdns that is not counted', async (t) => {
    const server = await Server.dev();
    t.after(() => server.stop());
    await open(server, '/api', async (page) => {
      const amend = (path, change) => page.route(`**/v2/status/${path}`, async (route) => {
        const json = await server.api('GET', `/status/${path}`).catch(() => null);
        if (!json) return route.abort();
        change(json);
        return route.fulfill({ json });
      });
      await amend('propagation', (json) => (json.pools[0].nameservers[0].error = 'fails its audits'));
      await amend('findings', (json) => {
        json.last_backup = { at: new Date().toISOString(), place: '/var/backups/ordain' };
        json.findings = [{ check: 'name server', level: 'CRITICAL', problem: 'ns2 is <b>down</b>', fix: 'run `ordain doctor`' }];
      });
      await amend('queries', (json) => (json.missing = ['old-host']));
      await click(page, 'Status', 'link');
      await shows(page.locator('.notice.bad'), '1 critical problem.');
      await shows(page.locator('.findings'), 'ns2 is <b>down</b>');
      await shows(page.locator('.findings code'), 'ordain doctor');
      await shows(page.locator('.servers .badge.bad'), 'Failing');
      await shows(page, /Last backup: .*\/var\/backups\/ordain/);
      await shows(page, 'Not counted: mdns on old-host');
    });
  });

  test('the API reference renders every operation', async (t) => {
    const server = await Server.dev();
    t.after(() => server.stop());
    const { paths } = await (await fetch(`${server.url}/openapi.json`)).json();
    const total = Object.values(paths).flatMap(Object.keys).length;
    await open(server, '/api', async (page) => {
      await shows(page, 'Lists zones');
      await page.locator('details').evaluateAll((all) => all.forEach((one) => (one.open = true)));
      await eventually(async () => assert.equal(await page.locator('details > div').count(), total));
      const text = await page.locator('details', { hasText: 'Creates a zone from a zone file' }).innerText();
      assert.match(text, /Request body.*zonefile\s+required\s+string.*Response 202/s);
      assert.doesNotMatch(await page.locator('main').textContent(), /undefined|\[object/);
    });
  });

  test('no page has a serious accessibility violation, in either theme or width', () =>
    tour((page, name) => inEveryLook(page, (look) => assertAccessible(page, `${name} ${look}`))));

  test('a zone’s page does not call a name server up to date that has stopped since the last change', async (t) => {
    const relay = await startRelay();
    const server = await Server.serve('heartbeat.interval = "1s"', relay);
    t.after(() => server.stop());
    await open(server, await server.zone('idle.example.'), async (page) => {
      const chip = (port) => page.getByRole('listitem').filter({ hasText: `:${port}` });
      await shows(chip(relay.port), 'up to date');
      relay.silent = true;
      await shows(chip(relay.port), 'no answer');
      await shows(chip(server.dnsPort), 'up to date');
      relay.silent = false;
      await shows(chip(relay.port), 'up to date');
    });
  });
}
