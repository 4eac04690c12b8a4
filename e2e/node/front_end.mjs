// @ts-check
// Uses an API from pages of other origins, in a real browser: node front_end.mjs API TRUSTED FOREIGN
// front_end_test.go serves the pages. It stops and starts the node for POST /stop and POST /start.

import assert from 'node:assert/strict';
import { chromium } from 'playwright-core';

const [api, trusted, foreign] = process.argv.slice(2);
const timeout = 120e3;

/** @typedef {import('playwright-core').Page} Page */

/**
 * Repeats a check until it passes.
 * @param {() => unknown} check
 */
async function until(check) {
  for (const end = Date.now() + timeout; ; await new Promise((resolve) => setTimeout(resolve, 100))) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

/** @param {string} origin */
async function open(origin) {
  const page = await browser.newPage();
  page.setDefaultTimeout(timeout);
  await page.goto(origin);
  return page;
}

/**
 * Submits a form of the page at an origin, and returns the JSON that the browser then shows.
 * @param {string} origin
 * @param {string} button
 */
async function submit(origin, button) {
  const page = await open(origin);
  const answered = page.waitForResponse((response) => response.url().startsWith(api));
  await page.getByRole('button', { name: button }).click();
  const body = await (await answered).json();
  await page.close();
  return body;
}

/**
 * Places an order under a key. The result is its number, or undefined after a failure.
 * @param {Page} page
 * @param {string} item
 * @param {string} key
 * @returns {Promise<number | undefined>}
 */
const order = (page, item, key) => page.evaluate(async ([url, key]) => {
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': key };
  try {
    return (await (await fetch(url, { method: 'POST', headers, body: '{"note":"!"}' })).json()).value;
  } catch {
    return undefined;
  }
}, [`${api}/orders/${item}`, key]);

/** @param {string} action */
async function control(action) {
  assert.ok((await fetch(`${trusted}/${action}`, { method: 'POST' })).ok);
}

async function useFromTrustedPage() {
  const page = await open(trusted);
  /** @type {unknown[]} */
  const events = [];
  let feedRequests = 0;
  page.on('request', (request) => { feedRequests += Number(request.url().includes('/feed')); });
  await page.exposeFunction('report', (/** @type {unknown[]} */ rows) => events.push(...rows));
  await page.addScriptTag({
    type: 'module',
    content: `import { follow } from '/follow.mjs';
      follow(new URL('${api}/feed?token=secret'), ({ reset, rows }) => report([...(reset ? ['reset'] : []), ...rows.map(({ row }) => row)]));`,
  });
  await until(() => assert.deepEqual(events, ['reset']));

  assert.equal((await submit(trusted, 'Order')).value, 1);
  assert.equal((await submit(trusted, 'Log in')).value, 2);
  const key = crypto.randomUUID();
  assert.equal(await order(page, 'cake', key), 3);
  await until(() => assert.deepEqual(events, ['reset', 'tea', 'code', 'cake!']));

  await control('stop');
  assert.equal(await order(page, 'cake', key), undefined);
  await until(() => assert.ok(feedRequests >= 3)); // so an attempt to resume has failed
  await control('start');
  await until(async () => assert.equal(await order(page, 'cake', key), 3));
  assert.equal(await order(page, 'milk', crypto.randomUUID()), 4);
  await until(() => assert.deepEqual(events, ['reset', 'tea', 'code', 'cake!', 'milk!']));
}

async function useFromForeignPage() {
  for (const button of ['Order', 'Log in']) {
    assert.match((await submit(foreign, button)).error, /--trusted-origin/);
  }
  const page = await open(foreign);
  assert.equal(await order(page, 'cake', crypto.randomUUID()), undefined);
  await page.evaluate((url) => fetch(url, { method: 'POST', mode: 'no-cors' }).then(() => {}), `${api}/orders/tea`);
}

const browser = await chromium.launch({
  executablePath: process.env.BROWSER,
  args: ['--headless', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync'],
});
try {
  await useFromTrustedPage();
  await useFromForeignPage();
  for (const origin of [trusted, foreign]) { // any site may link to a query
    assert.equal((await submit(origin, 'Search')).value, 'crème & tea, 1, true, 20: 4 orders');
  }
} finally {
  await browser.close();
}
