// The scenario of dashboard.js for users who may read only some rows of web/testdata/billing, or may not change them.

const assert = require('node:assert/strict');
const { logIn, pictures, press, says, shell, until } = require('./kit.js');

async function rights(page, address, folder, resp) {
  const billing = (words) => shell(`./billing ${words} --addr ${resp} --secret-file cluster.secret --timeout 30s`, folder);
  for (const words of ['seed', 'put shop:1 mine', 'put stock:1 readable', 'put vault:1 theirs']) billing(words);
  const shows = (selector, texts) => until(async () => assert.deepEqual(await page.locator(selector).allInnerTexts(), texts));
  const [alert, edits] = [page.locator('#page').getByRole('alert'), page.getByRole('button', { name: /^Edit/ })];
  const visit = (hash) => page.goto(`https://${address}/#${hash}`);
  async function become(user, rules, hash) {
    const password = billing(`users set ${user} 'on ${rules}' --generate-password`);
    await page.goto('about:blank');
    await visit(hash);
    await logIn(page, user, password);
  }

  // The first table of the service is jobs.
  await become('analyst', '+@rows ~table(profiles) ~table(tenants)', 'data');
  await shows('nav.list a', ['profiles', 'tenants']);
  await says(page.getByRole('table'), /ann\s+lower/);
  assert.doesNotMatch(await page.getByRole('table').innerText(), /secret|Stored bytes/i);
  await page.getByRole('link', { name: 'tenants' }).click();
  await page.getByRole('searchbox').fill('acme-eu');
  await press(page, 'Search');
  await shows('td.of-key', ['acme-eu']);
  await says(page.locator('#page'), /read-only/);
  assert.equal(await edits.count(), 0);
  await pictures(page, 'reader');
  await visit('data/jobs?equal=acme');
  await says(alert, /no permissions to read the table "jobs"/);

  await become('auditor', '+@rows ~table(jobs)', 'data/jobs?totals=spent&equal=whale');
  await says(page.locator('tbody'), /^whale\s+1\s+9007199254740993\s*$/);
  await page.getByLabel('Search by').selectOption('index by-ending');
  await shows('td.of-key', ['whale', '1']);
  assert.equal(await edits.count(), 0);

  await become('viewer', '+@rows ~shop:*', 'data');
  await shows('td.of-key', ['shop:1']);

  await become('clerk', '+@read ~shop:*', 'data');
  await shows('td.value .link', ['shop:1']);
  await page.getByRole('link', { name: 'Tables' }).click();
  await says(alert, /\+@rows/);

  await become('keeper', '+@all ~shop:* %R~stock:* %R~table(jobs)', 'data/kv');
  await shows('td.of-key', ['shop:1', 'stock:1']);
  const dialog = page.getByRole('dialog');
  for (const [key, role, sentence] of [['stock:1', 'alert', /no permissions to write the key "stock:1"/], ['shop:1', 'status', /^Saved/]]) {
    await press(page, `Edit: ${key}`);
    await dialog.getByRole('textbox').first().fill('{"value":"changed"}');
    await press(dialog, 'Save');
    await says(dialog.getByRole(role), sentence);
    await press(dialog, 'Close');
  }
  assert.deepEqual([billing('get shop:1'), billing('get stock:1')], ['changed', 'readable']);
  await page.getByRole('link', { name: 'jobs' }).click();
  await says(page.locator('#page'), /read-only[^]*acme/);
  assert.equal(await edits.count(), 0);
}

module.exports = { rights };
