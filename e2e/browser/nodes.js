// The nodes n1 to n4 of web/testdata/billing, which dashboard_incidents_test.go starts and kills on request. n1 serves the page.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { shell, until } = require('./kit.js');

const { ADDRESSES, FOLDER, LAUNCHER } = process.env;
const names = ['n1', 'n2', 'n3', 'n4'];
const voters = names.slice(0, 3);

function portsOf(name) {
  const [http, resp, peer] = ADDRESSES.split(',').slice(3 * names.indexOf(name));
  return { http, resp, peer };
}

async function launch(request) {
  const answer = await fetch(LAUNCHER, { method: 'POST', body: JSON.stringify(request) });
  assert.ok(answer.ok, await answer.text());
}

// newNodes returns nodes that do not run yet. Their files are in a new folder, to which file returns a path from the program.
function newNodes() {
  const folder = path.basename(fs.mkdtempSync(path.join(FOLDER, 'case-')));
  const file = (name) => path.join(folder, name);
  const requests = new Map();
  let login = '';

  const run = (words) => shell(`./billing ${words}`, FOLDER);
  const cli = (words, name = 'n1') => run(`${words} --addr ${portsOf(name).resp}${login} --timeout 30s`);
  // outputOf is cli for a command that may fail, as status does without a majority.
  const outputOf = (words) => run(`${words} --addr ${portsOf('n1').resp}${login} || true`);
  const kill = (...some) => Promise.all(some.map((name) => launch({ name })));
  const restart = (...some) => Promise.all(some.map((name) => launch(requests.get(name))));

  // exec runs a command that serves, on the ports of a node.
  function exec(name, words, env = []) {
    const { http, resp, peer } = portsOf(name);
    requests.set(name, { name, args: [...words, '--http', http, '--resp', resp, '--peer', peer], env });
    return restart(name);
  }

  async function start(some, { flags = [], env, hasSecret } = {}) {
    if (hasSecret) {
      fs.writeFileSync(path.join(FOLDER, file('secret')), run('secret'), { mode: 0o600 });
      login = ` --secret-file ${file('secret')}`;
    }
    const join = some.slice(0, voters.length).map((name) => portsOf(name).peer).join();
    const shared = ['--join', join, ...(hasSecret ? ['--secret-file', file('secret')] : []), ...flags];
    await Promise.all(some.map((name) => exec(name, ['serve', '--name', name, '--data-dir', file(name), ...shared], env)));
  }

  async function found(some, options) {
    await start(some, options);
    await until(() => cli('init'));
    for (const name of some.slice(voters.length)) cli(`members --wait ${name}=standby`);
    cli('members --wait healthy');
  }

  return { cli, exec, file, found, kill, outputOf, restart, start, fullPath: (name) => path.join(FOLDER, file(name)) };
}

// withNodes gives each case new nodes, and open, which visits a page once n1 serves it.
function withNodes(cases) {
  return Object.fromEntries(Object.entries(cases).map(([name, run]) => [name, async (tools) => {
    const nodes = newNodes();
    async function open(hash, scheme = 'http') {
      const origin = `${scheme}://${portsOf('n1').http}`;
      await until(() => tools.page.request.get(`${origin}/livez`));
      await tools.page.goto(`${origin}/#${hash}`);
    }
    await nodes.kill(...names); // those of the previous case, whose page was printed after a failure
    await run({ ...tools, nodes, open });
  }]));
}

module.exports = { names, voters, withNodes };
