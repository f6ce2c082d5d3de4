// One headless Chromium for all tests of a process. It can reach only loopback.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import axe from 'axe-core';
import { chromium } from 'playwright-core';
import { LIMIT } from './server.js';

/** Text that shows whether a page treats it as markup. `open` fails the test if the element appears. */
export const MARKUP = '<img src=x id=injected onerror=alert(1)>';
export const PHONE = { width: 375, height: 740 };
const DESKTOP = { width: 1200, height: 760 };

const ASSETS = join(import.meta.dirname, '../../../src/http/console/assets');
let launched;

export function browser() {
  return (launched ??= chromium.launch({
    executablePath: process.env.ORDAIN_CHROMIUM ?? '/usr/bin/chromium',
    args: [
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-gpu',
      '--no-proxy-server',
      // Names under .test lead here, as they would after DNS rebinding, and so does the guides' name. All others fail without a query.
      '--host-resolver-rules=MAP *.test 127.0.0.1, MAP dns.example.org 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
    ],
  }));
}

/** Runs `visit(label)` with the page in each theme and width. */
export async function inEveryLook(page, visit) {
  for (const [width, viewport] of [['phone', PHONE], ['desktop', DESKTOP]]) {
    await page.setViewportSize(viewport);
    for (const colorScheme of ['dark', 'light']) {
      await page.emulateMedia({ colorScheme });
      await visit(`${width}-${colorScheme}`);
    }
  }
}

export async function closeBrowser() {
  await (await launched)?.close();
}

/** Serves the console's files from the working tree, under the binary's own security policy. */
async function serveFromDisk(context, server) {
  // Under another name, Chromium would not let a page that came from disk call loopback.
  if (new URL(server.console).hostname !== '127.0.0.1') return;
  const policy = (await fetch(server.console)).headers.get('Content-Security-Policy');
  await context.route((url) => url.pathname.startsWith('/console/') && !/^\/console\/(login|complete\/)/.test(url.pathname), (route) => {
    const name = new URL(route.request().url()).pathname.replace('/console/', '') || 'index.html';
    return route.fulfill({ path: join(ASSETS, name), headers: { 'Content-Security-Policy': policy } });
  });
}

/**
 * Opens the console in a new profile and runs `steps` on the page. Fails on a script error, a violation of the security
 * policy, a request to another origin than the server's or its identity provider's, or injected markup.
 */
export async function open(server, path, steps, options = {}) {
  const context = await (await browser()).newContext({
    viewport: DESKTOP,
    reducedMotion: 'reduce',
    permissions: ['clipboard-read', 'clipboard-write'],
    ...options,
  });
  context.setDefaultTimeout(Number(process.env.ORDAIN_CONSOLE_TIMEOUT ?? LIMIT));
  if (process.env.ORDAIN_CONSOLE_FROM_DISK) await serveFromDisk(context, server);
  const [page, problems] = [await context.newPage(), []];
  page.on('pageerror', (error) => problems.push(error.stack));
  page.on('console', (message) => {
    // A refused request is logged as an error, and so is plain HTTP to a name other than localhost.
    const isExpected = /^(Failed to load resource|The Cross-Origin-Opener-Policy header has been ignored)/.test(message.text());
    if (message.type() === 'error' && !isExpected) problems.push(message.text());
  });
  page.on('request', (request) => {
    const url = new URL(request.url());
    if (![server.url, server.issuer].includes(url.origin) || url.pathname.endsWith('/x')) problems.push(`requested ${url}`);
  });
  try {
    await page.goto(`${server.console}#${path}`);
    const result = await steps(page);
    assert.equal(await page.locator('#injected').count(), 0);
    assert.deepEqual(problems, []);
    return result;
  } catch (error) {
    console.error(problems.join('\n'), '\nThe page shows:\n', await page.locator('body').innerText());
    throw error;
  } finally {
    await context.close();
  }
}

export const click = (scope, name, role = 'button') => scope.getByRole(role, { name, exact: true }).click();
export const shows = (scope, text) => scope.getByText(text).first().waitFor();
export const row = (page, text) => page.getByRole('row').filter({ hasText: text });
export const texts = (scope, selector) => scope.locator(selector).allInnerTexts();
export const clipboard = (page) => page.evaluate(() => navigator.clipboard.readText());

/** Fills in fields by their labels. */
export async function enter(scope, fields) {
  for (const [label, value] of Object.entries(fields)) {
    const control = scope.getByLabel(label, { exact: true });
    await ((await control.evaluate((element) => element.tagName)) === 'SELECT' ? control.selectOption(value) : control.fill(value));
  }
}

/** Fills in the open dialog, submits it, and waits until it has closed. */
export async function complete(page, fields, button) {
  const dialog = await page.getByRole('dialog').elementHandle();
  await enter(page.getByRole('dialog'), fields);
  await click(page.getByRole('dialog'), button);
  await dialog.waitForElementState('hidden');
}

/** Fills in the open dialog, submits it, and waits for this error. */
export async function refuses(page, fields, button, error) {
  const dialog = page.getByRole('dialog');
  await enter(dialog, fields);
  await click(dialog, button);
  await shows(dialog.getByRole('alert'), error);
}

export async function signIn(page, fields) {
  await enter(page, fields);
  await click(page, 'Sign in');
}

export async function addRecord(page, Name, Type, Values, more = {}) {
  await click(page, 'Add record');
  await complete(page, { Name, Type, Values, ...more }, 'Add to changes');
}

export async function editRecord(page, label, fields) {
  await click(page, `Edit ${label}`);
  await complete(page, fields, 'Add to changes');
}

export async function applyDraft(page, button) {
  await click(page, 'Review');
  await complete(page, {}, button);
}

/** Drops files, given as their contents by name. */
export async function dropFiles(page, files) {
  const dataTransfer = await page.evaluateHandle((files) => {
    const transfer = new DataTransfer();
    for (const [name, content] of Object.entries(files)) transfer.items.add(new File([content], name));
    return transfer;
  }, files);
  await page.dispatchEvent('main', 'drop', { dataTransfer });
}

export const dropFile = (page, name, content) => dropFiles(page, { [name]: content });

export const downloaded = async (download) => readFileSync(await download.path(), 'utf8');

/** Fails on a serious or critical finding of axe-core, and if the page is wider than the window. */
export async function assertAccessible(page, name = page.url()) {
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source);
  const { violations } = await page.evaluate(() => window.axe.run({ resultTypes: ['violations'], preload: false }));
  const serious = violations.filter(({ impact }) => ['serious', 'critical'].includes(impact));
  assert.deepEqual(serious.flatMap(({ id, nodes }) => nodes.map((node) => `${name}: ${id}: ${node.html} ${node.failureSummary}`)), []);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} scrolls sideways`);
}
