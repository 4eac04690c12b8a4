// Uses the dashboard in a real browser: node dashboard.js SCENARIO ADDRESS [ARGUMENT...]
// dashboard_test.go starts the nodes. An error in the console, or a request to another host, fails each scenario.
// A scenario may also be a file of named cases, among which the regular expression in CASES selects.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const { chromium } = require('playwright-core');
const { billing } = require('./cases.js');
const { rights } = require('./rights.js');
const { tables } = require('./tables.js');
const { healthy, logIn, number, pictures, press, says, shell, timeout, until } = require('./kit.js');
const { trouble } = require('./trouble.js');

const [scenario, address, ...args] = process.argv.slice(2);

// measure checks the size of the page. It only reports the time, which depends on the load of the machine.
async function measure(page) {
  const figures = await until(async () => {
    await page.reload();
    await says(page.locator('h1'), /voters/);
    return page.evaluate(() => {
      const files = [...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource')].filter((entry) => entry.initiatorType !== 'fetch');
      const sum = (size) => files.reduce((total, entry) => total + entry[size], 0);
      return { paint: performance.getEntriesByName('first-contentful-paint')[0].startTime, sent: sum('transferSize'), decoded: sum('decodedBodySize') };
    });
  });
  console.log(`first paint after ${Math.round(figures.paint)} ms, ${figures.sent} bytes sent, ${figures.decoded} decoded`);
  // Compression must not hide the growth of what a browser has to parse.
  assert.ok(figures.sent > 50e3 && figures.sent < 130e3 && figures.decoded < 250e3);
}

async function demo(page) {
  await page.goto(`http://${address}/`);
  await measure(page);
  const [summary, acknowledged] = [page.locator('h1'), page.locator('#acknowledged')];
  const node = (name) => page.getByRole('region', { name });
  const leader = () => until(async () => (await summary.innerText()).match(/(n\d) leads/)[1]);
  async function countsOn(by) {
    const before = await number(acknowledged);
    await until(async () => assert.ok((await number(acknowledged)) > before + by));
  }

  for (const [fault, heal] of [['Pause', 'Resume'], ['Cut off', 'Reconnect'], ['Wipe'], ['Kill', 'Start again']]) {
    await says(summary, healthy);
    await countsOn(900);
    const victim = await leader();
    if (heal) {
      await press(node(victim), fault);
      await says(summary, new RegExp(`^2 of 3 voters answer, (?!${victim})n\\d leads, none may fail$`));
      await countsOn(900);
      if (fault === 'Kill') await pictures(page, 'demo');
      await press(node(victim), heal);
    } else {
      // It is refused in a moment in which another node is slow to answer.
      await until(async () => {
        const [answer] = await Promise.all([page.waitForResponse(/wipe/), press(node(victim), fault)]);
        assert.ok(answer.ok());
      });
      await says(page.locator('.events'), new RegExp(`\\(${victim}\\) was removed`));
    }
  }

  await says(summary, healthy);
  for (const name of ['n1', 'n2']) await press(node(name), 'Kill');
  await says(summary, /no majority/);
  await press(node('n3'), 'Wipe');
  await says(page.getByRole('alert'), /would permanently lose its majority/);
  for (const name of ['n1', 'n2']) await press(node(name), 'Start again');
  await says(summary, healthy);
  await countsOn(300);

  // What the clients were told, what each node shows, and what a read returns are one number.
  await press(page, 'Stop the clients');
  const total = await until(async () => {
    const keys = [1, 2, 3, 4, 5, 6].map((i) => `demo:client-${i}`);
    const { value } = await (await page.request.post(`http://${address}/mget`, { data: { keys } })).json();
    const all = [value.reduce((a, b) => a + b), await number(acknowledged), ...await Promise.all((await page.locator('.stored').all()).map(number))];
    assert.deepEqual(all, Array(5).fill(all[0]));
    return all[0];
  });
  assert.deepEqual([await number(page.locator('#lost')), await number(page.locator('#doubled'))], [0, 0]);
  console.log(`${total} increments, ${await page.locator('#retried').innerText()} sent again, longest wait ${await page.locator('#longest').innerText()}`);

  // The clients would see it: one of their keys is set back, and one forward.
  await page.request.post(`http://${address}/inc`, { data: { key: 'demo:client-1', value: -3 } });
  await page.request.post(`http://${address}/inc`, { data: { key: 'demo:client-2', value: 2 } });
  await press(page, 'Start the clients');
  await says(page.locator('#lost'), /^3$/);
  await says(page.locator('#doubled'), /^2$/);
  await page.getByRole('link', { name: 'Data' }).click();
  await says(page.getByRole('table'), /demo:client-1\s+string\s+\d+/);
}

async function cluster(page, folder, backups) {
  const call = async (operation, data) => (await page.request.post(`http://${address}/${operation}`, { data, headers: { 'Quorate-Timeout': '30s' } })).text();
  const hostile = '<img src=x onerror="console.error(\'injected\')">';
  await call('put', { key: hostile, value: hostile });
  await call('put', { key: 'lock:orders', value: 'worker-7', ttl: 600e3 });
  await call('redis', { args: ['HSET', 'cart:ann', 'apples', '3', 'pears', '1'] });
  await call('put', { key: { base64: 'Yv8A' }, value: { base64: '/wA=' } });
  await call('mput', { pairs: Array.from({ length: 30 }, (_, i) => [`user:${i + 10}`, i]).flat() });

  await page.goto(`http://${address}/#data`);
  const [keys, editor] = [page.locator('.split > :first-child'), page.locator('.split > :last-child')];
  await says(keys, /cart:ann\s+hash\s+2 elements[^]*lock:orders\s+string\s+worker-7\s+\d+ min/);
  await press(keys, hostile);
  await until(async () => assert.equal(await editor.getByLabel('Value').inputValue(), hostile));
  assert.equal(await page.locator('main img').count(), 0);
  // The command beside an action does the same.
  await editor.getByLabel('Value').fill("it's $HOME");
  shell(await editor.locator('code').innerText(), folder);
  assert.match(await call('get', { key: hostile }), /^{"value":"it's \$HOME"/);
  // So the page has an old value, and must not overwrite the new one.
  await editor.getByLabel('Value').fill('late');
  await press(editor, 'Save');
  await says(editor.getByRole('alert'), /./);
  assert.match(await call('get', { key: hostile }), /HOME/);

  // Invisible characters are shown as escapes. The editor and the copied command use the true text.
  const awkward = 'a\nb\u202ec';
  await call('put', { key: awkward, value: 'x\u200f\ny' });
  await press(keys, 'Search');
  await says(keys, /a\\nb\\u202ec\s+string\s+x\\u200f\\ny/);
  await keys.getByRole('button').filter({ has: page.locator('mark') }).click();
  await says(editor.locator('pre'), /^x\\u200f\\ny$/);
  assert.equal(await editor.locator('[name=key]').inputValue(), 'a\\nb\\u202ec');
  await editor.getByLabel('Value').press('Control+End');
  await page.keyboard.type('1');
  await press(editor, 'Save');
  await says(editor.getByRole('status'), /Saved/);
  await editor.getByLabel('Value').press('Control+End');
  await page.keyboard.type('2');
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await press(editor, 'Copy');
  shell(await page.evaluate(() => navigator.clipboard.readText()), folder);
  assert.equal(JSON.parse(await call('get', { key: awkward })).value, 'x\u200f\ny12');
  await pictures(page, 'invisible');

  // By keyboard alone, with an integer that JavaScript would round.
  await press(editor, 'New key');
  await until(async () => assert.equal(await page.evaluate(() => document.activeElement.name), 'key'));
  for (const text of ['hits', '9223372036854775805']) {
    await page.keyboard.type(text);
    await page.keyboard.press('Tab');
  }
  await page.keyboard.press('Enter');
  await says(editor.getByRole('status'), /Saved/);
  await press(editor, 'Add 1');
  await says(keys, /hits\s+string\s+9223372036854775806/);
  assert.match(await call('get', { key: 'hits' }), /^{"value":9223372036854775806,/);
  await pictures(page, 'keys');
  await press(editor, 'Delete');
  await press(page.getByRole('dialog'), 'Delete');
  await says(editor.getByRole('status'), /Deleted/);
  // A lease stays one when it is saved.
  await press(keys, 'lock:orders');
  await until(async () => assert.equal(await editor.getByLabel('Value').inputValue(), 'worker-7'));
  await editor.getByLabel('Value').fill('worker-8');
  await press(editor, 'Save');
  await says(keys, /lock:orders\s+string\s+worker-8\s+\d+ min/);
  await press(keys, 'Next');
  await says(keys, /user:39/);
  await keys.getByLabel('Prefix').fill('nothing');
  await press(keys, 'Search');
  await says(keys, /No keys/);

  await page.getByRole('link', { name: 'Operations' }).click();
  for (const name of await page.locator('nav.list a').allInnerTexts()) {
    await page.getByRole('link', { name, exact: true }).click();
    await says(page.locator('.menu > :last-child h2'), new RegExp(`^${name} `));
  }
  await page.getByRole('link', { name: 'PUT', exact: true }).click();
  for (const [name, value] of Object.entries({ key: 'lease', value: 'ann', ttl: '600000' })) await page.locator(`[name=${name}]`).fill(value);
  await page.locator('[name=nx]').selectOption('true');
  assert.equal(shell(await page.locator('#page code').innerText(), folder), 'ann');
  assert.match(await call('ttl', { key: 'lease' }), /"ttl":(600000|5\d{5})\b/);

  await page.getByRole('link', { name: 'Cluster' }).click();
  await says(page.locator('h1'), healthy);
  const follower = await page.getByRole('row').filter({ has: page.locator('.badge.voter') }).first().locator('b').innerText();
  await press(page, `Make leader: ${follower}`);
  await press(page.getByRole('dialog'), 'Make leader');
  await says(page.locator('.events'), new RegExp(`${follower} leads in term`));
  await says(page.locator('#facts'), new RegExp(`Backups\\s+made by ${follower}, newest backup as of \\S+, log archived up to \\S+\\s+Window\\s+restorable from`));
  await says(page.locator('#facts'), /Election\s+(?!.*has seen no change)\S/);
  await says(page.locator('h1.ok'), healthy);
  assert.ok(await page.locator('#attention').isHidden());
  await pictures(page, 'cluster');

  // A file takes the name of the backup directory.
  await until(() => {
    fs.rmSync(backups, { recursive: true, force: true });
    fs.writeFileSync(backups, '');
  });
  await says(page.locator('#attention'), /not a directory/);
  await says(page.locator('.events'), /backups are failing/);
  await pictures(page, 'backups');
}

async function observers(page, pid) {
  await page.goto(`http://${address}/`);
  const last = page.locator('.folding tbody tr').last();
  await says(last, /^app1[^]*observer[^]*now/);
  assert.ok(await last.getByRole('button', { name: 'Make leader: app1' }).isHidden());
  process.kill(Number(pid), 'SIGKILL');
  await last.locator('.badge.away').waitFor();
  await says(page.locator('h1.ok'), /^1 of 1 voters answer/);
  await pictures(page, 'observers');
}

async function service(page, folder, resp) {
  const bank = (words) => shell(`./bank ${words} --addr ${resp} --secret-file cluster.secret --timeout 30s`, folder);
  const [admin, clerk] = ["admin 'on ~* +@all'", "clerk 'on ~* +@read'"].map((user) => bank(`users set ${user} --generate-password`));
  assert.equal((await page.request.get(`http://${address}/`, { headers: { Accept: 'text/html' } })).status(), 400, 'the form is served without TLS');
  for (const path of ['v1/events', 'v1/tables', 'metrics']) assert.equal((await page.request.get(`https://${address}/${path}`)).status(), 401, path);

  await page.goto(`https://${address}/#operations/OPEN`);
  await logIn(page, 'admin', 'guess');
  await says(page.getByRole('alert'), /wrong/);
  await pictures(page, 'login');
  await logIn(page, 'admin', admin);
  for (const [account, balance] of [['ann', '12000'], ['bob', '4500'], ['<b>eve</b>', '0']]) {
    await page.locator('[name=account]').fill(account);
    await page.locator('[name=balance]').fill(balance);
    await press(page, 'Run');
    await says(page.getByRole('status'), new RegExp(`"value": ${balance},`));
  }
  await page.getByRole('link', { name: 'TRANSFER' }).click();
  for (const [name, value] of Object.entries({ from: 'ann', to: 'bob', amount: '2500' })) await page.locator(`[name=${name}]`).fill(value);
  shell(await page.locator('#page code').innerText(), folder);
  await press(page, 'Run');
  await says(page.getByRole('status'), /"from": 7000,\s+"to": 9500/);
  await pictures(page, 'operations');
  await page.getByRole('link', { name: 'Data' }).click();
  await says(page.getByRole('table'), /Key\s+Row\s+balance\s+transfers\s+Edit\s+<b>eve<\/b>\s+0\s+0\s+Edit\s+ann\s+7000\s+2\s+Edit\s+bob\s+9500\s+2/);
  await pictures(page, 'tables');
  assert.deepEqual(await page.evaluate(() => [document.cookie, localStorage.length, sessionStorage.length]), ['', 0, 0]);

  await page.getByRole('link', { name: 'Cluster' }).click();
  await says(page.locator('#facts'), /no member has a schedule/);
  assert.doesNotMatch(await page.locator('body').innerText(), /Locks/);
  await page.getByRole('link', { name: 'Data' }).click();

  await press(page, 'Log out');
  await logIn(page, '', clerk);
  await says(page.getByRole('alert'), /@admin/);
  assert.equal(await page.getByRole('table').count(), 0);
}

// check runs a scenario or a case in a new page, and prints its problems. isProvoked accepts an error in the console.
async function check(browser, name, isProvoked, use) {
  const context = await browser.newContext({ ignoreHTTPSErrors: true, viewport: { width: 1440, height: 900 } });
  const page = await context.newPage();
  page.setDefaultTimeout(timeout);
  const problems = [];
  page.on('console', (line) => line.type() === 'error' && !isProvoked(line) && problems.push(line.text()));
  page.on('pageerror', (error) => problems.push(error.stack));
  page.on('request', (request) => new URL(request.url()).host === address || problems.push(`a request for ${request.url()}`));
  try {
    await use(page);
  } catch (error) {
    problems.push(error.stack, `the page says:\n${(await page.locator('body').innerText()).slice(0, 5000)}`);
  }
  await context.close();
  console.log([`${problems.length ? 'FAIL' : 'ok  '} ${name}`, ...problems].join('\n'));
  if (problems.length) process.exitCode = 1;
}

// checkCases runs the cases of a file. Each begins without keys and with the rows of SEED, unless its subject is the stored rows.
async function checkCases(browser) {
  const isFailedCall = (line) => line.text().startsWith('Failed to load resource') && !line.location().url.includes('/ui/');
  for (const [name, run] of Object.entries(require(`./${scenario}.js`))) {
    if (!new RegExp(process.env.CASES ?? '').test(name)) continue;
    await check(browser, name, isFailedCall, async (page) => {
      const tools = billing(page, address, ...args);
      if (!['fills', 'incidents'].includes(scenario)) await until(() => Promise.all([tools.call('flush'), tools.call('seed')]));
      await run(tools);
    });
  }
}

(async () => {
  const browser = await chromium.launch({ executablePath: process.env.BROWSER, args: ['--disable-gpu'] });
  const run = { demo, cluster, observers, service, rights: (page) => rights(page, address, ...args), tables: (page) => tables(page, address), trouble: (page) => trouble(page, address, ...args) }[scenario];
  // The scenarios provoke answers such as 401 and 409, which the console lists too.
  const isProvoked = (line) => /status of (401|403|409|503|504)/.test(line.text()) || line.location().url.endsWith('/usage?key=many');
  await (run ? check(browser, scenario, isProvoked, (page) => run(page, ...args)) : checkCases(browser));
  await browser.close();
})();
