// The scenario of dashboard.js for the tables and operations of web/testdata/tenants.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const { pictures, press, says, until } = require('./kit.js');

async function tables(page, address) {
  for (const operation of ['seed', 'store']) {
    const response = await page.request.post(`http://${address}/${operation}`, { data: {}, headers: { 'Quorate-Timeout': '50s' } });
    assert.ok(response.ok(), await response.text());
  }
  const open = async (name) => {
    await page.getByRole('link', { name, exact: true }).click();
    await says(page.locator('.menu > :last-child h2'), new RegExp(`^${name}`));
  };
  const shows = (locator, texts) => until(async () => assert.deepEqual(await locator.allInnerTexts(), texts));
  const [links, firstRow] = [page.locator('nav.list a:visible'), page.locator('tbody tr:first-child td.value')];
  async function goTo(...texts) {
    for (const [i, text] of texts.entries()) await page.getByRole('searchbox').nth(i).fill(text);
    await press(page, 'Go to key');
  }

  await page.goto(`http://${address}/#data`);
  await shows(links, ['api_keys', 'clashes', 'logins', 'states', 'usage']);
  await shows(firstRow, ['acme', 'ci-000', 'team0', '["read"]', '1', '2030-01-01T00:00:00Z']);
  await goTo('globex');
  await shows(firstRow.first(), ['globex']);
  await press(page, 'Next');
  await shows(firstRow.first(), ['initech']);
  await press(page, 'Previous');
  await shows(firstRow.first(), ['globex']);
  await goTo('initech', 'ci-275');
  await shows(firstRow.nth(1), ['ci-275']);
  await shows(page.locator('tbody tr:last-child td.value'), ['umbrella', '<img src=x>', 'a\\nb', '[]', '17', '2030-01-01T00:00:00Z', '2130-01-01T00:00:00Z']);
  assert.equal(await page.locator('main img').count(), 0);
  await pictures(page, 'data');
  await goTo('zeta', '');
  await says(page.getByRole('status'), /^No rows from zeta on/);
  await press(page, 'Go to the first row');
  await shows(firstRow.first(), ['acme']);

  await open('clashes');
  await shows(page.locator('th'), ['Key', 'Row', 'Row expires', 'key', 'row', 'table', 'version', 'expires', 'base64', 'constructor', '__proto__']);
  await shows(firstRow, ['a', 'k', 'r', 't', 'v', 'e', 'b', 'c', 'p', '2130-01-01T00:00:00Z']);
  await says(page.locator('h2 .badge'), /^version 2$/);

  await open('logins');
  await goTo('2030-01-11T00:30:00+01:00');
  await shows(firstRow, ['2030-01-11T00:00:00Z', '{"user240": 240}']);

  await open('usage');
  await goTo('9223372036854775806');
  await shows(firstRow, ['9223372036854775806', '18446744073709551614']);
  await goTo('many');
  await says(page.getByRole('alert'), /not a key of table usage: .*integer/);
  assert.ok(await firstRow.first().isHidden());
  await pictures(page, 'data-error');

  await open('states');
  await says(firstRow.last(), /^resource .{20,60}…$/);
  await firstRow.getByRole('button').click();
  await says(page.getByRole('dialog'), /^content · production[^]*\nresource "instance" "web" {}\n[^]*the first 50,000 characters/);
  assert.ok(await page.evaluate(() => document.body.textContent.length) < 60e3);
  await pictures(page, 'data-value');
  const [file] = await Promise.all([page.waitForEvent('download'), press(page, 'Download all')]);
  assert.ok(fs.readFileSync(await file.path(), 'utf8') === `${'resource "instance" "web" {}\n'.repeat(240e3)}the end`);
  await press(page, 'Close');

  await page.getByText('Built-in').click();
  await open('kv.2');
  assert.deepEqual((await links.allInnerTexts()).slice(5, 8), ['kv', 'kv.1', 'kv.2']);

  await page.getByRole('link', { name: 'Operations' }).first().click();
  await shows(links, ['DESCRIBE', 'SEED', 'STORE']);
  await page.locator('[name=tenant]').fill('globex');
  await page.locator('[name=name]').fill('ci-001');
  await press(page, 'Run');
  await says(page.getByRole('status'), /^{\n {2}"value": {\n {4}"owner": "team1",\n {4}"scopes": \[\n {6}"read",\n {6}"write"\n {4}\],/);
  await pictures(page, 'data-result');
  await page.getByText('Built-in').click();
  await open('LEASE.OPEN');
}

module.exports = { tables };
