// Writes a screenshot of every page, in both themes and widths, into the directory that the argument names.

import { join } from 'node:path';
import { closeBrowser, inEveryLook } from './support/browser.js';
import { tour } from './support/tour.js';

let number = 10;
await tour(async (page, name) => {
  const fullPage = (await page.getByRole('dialog').count()) === 0;
  await inEveryLook(page, (look) => page.screenshot({ path: join(process.argv[2], `${number}-${name}-${look}.png`), fullPage }));
  number += 1;
}).finally(closeBrowser);
