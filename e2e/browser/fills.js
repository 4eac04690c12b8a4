// The jobs that fill a new index and new totals.

const assert = require('node:assert/strict');
const { openRow } = require('./cases.js');
const { pictures, press, says, until } = require('./kit.js');

module.exports = {
  async 'the fills of totals and of a multi-key index are among the jobs until their rows are corrected'(t) {
    const { page, visit } = t;
    await visit('cluster');
    await says(page.locator('#facts'), /Job\s+index by-domain \(filling/);
    await says(page.locator('#facts'), /Job\s+totals offered \(filling/);
    await pictures(page, 'fills');

    let dialog = await openRow(t, 'tenants', 'squatter');
    await dialog.getByLabel('domains').fill('["squatter.example"]');
    await press(dialog, 'Save');
    await says(dialog.getByRole('status'), /^Saved/);
    await press(dialog, 'Close');
    dialog = await openRow(t, 'offers', '-9223372036854775808');
    await dialog.getByLabel('Row expires').fill('never');
    await press(dialog, 'Save');
    await says(dialog.getByRole('status'), /^Saved/);

    await visit('cluster'); // which closes the dialog
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    await says(page.locator('#facts'), /Voters/);
    await until(async () => assert.doesNotMatch(await page.locator('#facts').innerText(), /by-domain|offered/));
  },
};
