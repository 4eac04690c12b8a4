// A cluster with many troubles and 10,000 locks, which an operator repairs with what the dashboard and top say.

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const { healthy, logIn, pictures, press, says, shell, until } = require('./kit.js');

// The contended locks sort after all others.
const [report, quoted, awkward] = ['report', "sync 'eu' $HOME", 'zone\n<b>\u202eevil'];
const recipient = 'ann\n@example.org';

// connect returns the ways to use the cluster beside the page.
function connect(page, address, folder, resp) {
  const shop = (words, login = '--secret-file cluster.secret') => shell(`./shop ${words} --addr ${resp} ${login} --timeout 30s`, folder);
  const addUser = (name, rules) => shop(`users set ${name} 'reset on ${rules}' --generate-password`);
  const password = addUser('operator', '~* +@all');
  async function call(operation, data, headers) {
    const authorization = `Basic ${Buffer.from(`operator:${password}`).toString('base64')}`;
    const answer = await page.request.post(`https://${address}/${operation}`, { data, timeout: 0, headers: { authorization, 'Quorate-Timeout': '30s', ...headers } });
    assert.ok(answer.ok(), await answer.text());
    return (await answer.json()).value;
  }
  return { shop, addUser, password, call, paste: (command) => execFileSync('bash', ['-c', command], { cwd: folder, stdio: 'pipe' }) };
}

// takeLocks returns a session that is queued for each contended lock.
async function takeLocks({ call }) {
  const open = () => call('lease.open', { ttl: '1h' });
  for (let first = 0; first < 10000; first += 500) await call('lockorders', { session: await open(), first });
  const sessions = [await open(), await open()];
  for (const name of [report, quoted, awkward]) {
    for (const [i, session] of sessions.entries()) await call('lease.acquire', { name, session, host: `web${i + 1}`, process: 4211 + i });
  }
  return sessions[1];
}

const region = (page, name) => page.getByRole('region', { name, exact: true });
const concern = (page, kind) => page.locator(`[data-kind=${kind}]`);
const visit = (page, name) => page.getByRole('link', { name, exact: true }).click();

async function switchUser(page, user, password) {
  await press(page, 'Log out');
  await logIn(page, user, password);
}

async function seeEverything(page, { shop }) {
  await says(concern(page, 'job_failing'), /warning\s+job trigger mailer .*\s+.*no mailbox for ann\\n@example.org.*\s+Next: /);
  await says(concern(page, 'member_unreached'), /n3 .*does not answer/);
  await says(concern(page, 'migration_waiting'), /notice\s+.*prices/);
  await says(concern(page, 'upgrade_due'), /\.\/shop upgrade finish --addr/);
  await says(page.locator('h1.warning'), /^2 of 3/);
  await says(region(page, 'Locks'), /10,003 held, 3 contended, 3 queued[^]*report\s+web1, pid 4211[^]*web2, pid 4212[^]*zone\\n<b>\\u202eevil/);
  await says(page.locator('#facts'), /1 blocked call[^]*migration prices \(waiting[^]*restorable from .* ago, .*vault[^]*Election[^]*Level\s+4/);
  await says(page.locator('[data-label="Disk free"]').first(), /^[\d.]+ [MGT]B$/);
  assert.doesNotMatch(await page.locator('body').textContent(), /\u202e|ann\n/);
  await pictures(page, 'trouble');
  await until(() => assert.match(shop('top -n 1'), /no mailbox[^]*upgrade finish[^]*10003 held, 3 contended[^]*zone\\u000a<b>\\u202eevil[^]*1 blocked call/));
  await until(() => assert.equal(JSON.parse(shop('top -n 1 -o json')).locks.locks[2].name, awkward));
}

async function seeLess(page, { addUser, password }) {
  for (const [user, rules, locks] of [['cron', 'lock=report +@read', /\b1 held, 1 contended/], ['visitor', '~a* +get', /cannot be listed: .*no permissions/]]) {
    await switchUser(page, user, addUser(user, rules));
    await says(region(page, 'Locks'), locks);
    await says(concern(page, 'job_failing'), /mailer/);
    assert.doesNotMatch(await page.locator('body').textContent(), /example\.org|vault|zone|order:/);
  }
  await switchUser(page, 'operator', password);
}

async function browseLocks(page) {
  await visit(page, 'All locks');
  const claims = region(page, 'All claims');
  await says(claims, /order:0000[^]*order:0024/);
  await says(page.locator('#alarm'), /^Needs attention: /);
  await says(region(page, 'Locks'), /3 contended/);
  await pictures(page, 'locks');
  for (let i = 0; i < 40; i++) await press(claims, 'Next'); // beyond the first reply
  await says(claims, /order:1000[^]*order:1024/);
  await press(claims, 'Previous');
  await says(claims, /order:0975[^]*order:0999/);
  await page.getByLabel('Prefix').fill('order:999');
  await press(page, 'Search');
  await says(region(page, 'Locks'), /\b10 held, 0 contended/);
  await says(claims, /order:9990[^]*order:9999/);
  assert.ok(await claims.getByRole('button', { name: 'Next' }).isDisabled());
  await visit(page, 'Cluster');
}

// freeLocks breaks one lock with the button, one with the command of the page, and one with the command of top.
async function freeLocks(page, { shop, paste }) {
  const locks = region(page, 'Locks');
  await press(locks, `Break: ${report}`);
  await press(page.getByRole('dialog'), 'Break');
  await says(locks, /2 contended/);
  const command = await locks.locator('code').innerText();
  paste(command);
  assert.throws(() => paste(command), /does not hold the lock/, 'the next holder is safe');
  paste(await until(() => shop('top -n 1').match(/if it is stuck: (.*)/)[1]));
  await says(locks, /10,003 held, 0 contended, 0 queued/);
}

async function trouble(page, address, folder, resp, pid) {
  const cluster = connect(page, address, folder, resp);
  await page.goto(`https://${address}/`);
  await logIn(page, 'operator', cluster.password);
  await says(page.locator('h1.notice'), healthy);
  const session = await takeLocks(cluster);
  const granted = cluster.call('lease.await', { name: report, session }, { 'Quorate-Wait': '10m' }).catch((error) => error);
  await cluster.call('mail', { to: recipient });
  process.kill(Number(pid), 'SIGSTOP');
  await seeEverything(page, cluster);
  process.kill(Number(pid), 'SIGCONT');
  await seeLess(page, cluster);
  await browseLocks(page);
  await freeLocks(page, cluster);
  assert.ok((await granted) > 0, String(await granted));

  await cluster.call('mail', { to: recipient });
  await says(page.locator('h1'), healthy);
  const finish = await concern(page, 'upgrade_due').locator('code').innerText();
  await until(() => cluster.paste(finish));
  for (const kind of ['upgrade_due', 'job_failing', 'member_unreached']) await concern(page, kind).waitFor({ state: 'detached' });
  await says(page.locator('.events'), /Resolved: job trigger mailer/);
}

module.exports = { trouble };
