// The gate's browser test: from the link that `ordain dev` prints to an answer in DNS.
// With ORDAIN_CONSOLE_PROXY, it signs in with ORDAIN_TOKEN to the running server at that URL, whose DNS is on port 53.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MARKUP, addRecord, applyDraft, assertAccessible, click, closeBrowser, complete, open, row, shows, signIn } from './support/browser.js';
import { Server } from './support/server.js';

const proxy = process.env.ORDAIN_CONSOLE_PROXY;

test('a zone and its records, made in the console, resolve', async (t) => {
  const server = proxy ? Server.behind(proxy) : await Server.dev();
  t.after(() => Promise.all([closeBrowser(), server.stop()]));
  const policy = (await fetch(server.console)).headers.get('Content-Security-Policy');
  assert.match(policy, /^default-src 'none'; script-src 'self';.*frame-ancestors 'none'; require-trusted-types-for/);
  await open(server, '', async (page) => {
    await page.goto(new URL('..', server.console).href);
    assert.equal(page.url(), server.console);
    if (proxy) await signIn(page, { Token: process.env.ORDAIN_TOKEN });
    await click(page, 'New zone');
    await complete(page, { Name: 'example.org', Description: MARKUP }, 'Create zone');
    await addRecord(page, 'www', 'A', '192.0.2.1');
    await addRecord(page, 'www', 'A', '192.0.2.2');
    await addRecord(page, '@', 'TXT', MARKUP);
    await applyDraft(page, 'Apply 2 changes');
    await server.resolves('www.example.org', 'A', '192.0.2.1', '192.0.2.2');
    await server.resolves('example.org', 'TXT', `"${MARKUP}"`);
    await shows(page, 'up to date');
    await shows(row(page, 'TXT'), MARKUP);
    assert.equal(await page.locator('.lead').innerText(), MARKUP);
    await assertAccessible(page);
  }, { ignoreHTTPSErrors: !!proxy });
});
