// Measures the time from a click on a zone until its records are painted, for a small and a large zone.

import { closeBrowser, open, shows } from './support/browser.js';
import { Server } from './support/server.js';

const SIZES = [100, 100_000];
const ROUNDS = 21;
const IMPORT_LIMIT = 900_000;

const server = await Server.dev({ ORDAIN__CENTRAL__QUOTAS__ZONE_RECORDSETS: '-1', ORDAIN__CENTRAL__QUOTAS__ZONE_RECORDS: '-1' });
const zones = [];
for (const size of SIZES) {
  const head = `$ORIGIN size${size}.example.\n$TTL 3600\n@ SOA ns admin.example.org. 1 3600 600 86400 60\n@ NS ns.example.net.\n`;
  const lines = Array.from({ length: size }, (_, at) => `host${at} A 192.0.2.${at % 256}\n`);
  zones.push({ size, path: await server.importZone(head + lines.join(''), IMPORT_LIMIT), times: [] });
}

const timeOpening = (path) => new Promise((resolve) => {
  const start = performance.now();
  const observer = new MutationObserver(() => {
    if (!document.querySelector('table.records') || !document.querySelector('.propagation')) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => resolve(performance.now() - start)));
  });
  observer.observe(document.body, { childList: true, subtree: true });
  document.querySelector(`a[href="#${path}"]`).click();
});

await open(server, '/zones', async (page) => {
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const { path, times } of zones) {
      await shows(page, '2 zones');
      times.push(await page.evaluate(timeOpening, path));
      await page.goBack();
    }
  }
}).finally(() => Promise.all([closeBrowser(), server.stop()]));

const median = (values) => values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];
const requests = server.log().split('\n').filter((line) => line.includes('request answered')).map((line) => JSON.parse(line));
const medians = zones.map(({ size, path, times }) => {
  // Each opening lists the apex, the first page and all of a short zone. The slowest shows what painting could hide.
  const lists = requests.filter((request) => request.path === `/v2${path}/recordsets`).map(({ micros }) => micros / 1000);
  const perRound = Math.round(lists.length / ROUNDS);
  const slower = times.map((_, round) => Math.max(...lists.slice(perRound * round, perRound * (round + 1))));
  console.log(`${size} records: median ${median(times).toFixed(0)} ms, the slower list in the server ${median(slower).toFixed(1)} ms`);
  return median(times);
});
console.log(`ratio ${(medians[1] / medians[0]).toFixed(2)}; the target is at most 2`);
