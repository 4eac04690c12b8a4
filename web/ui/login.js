// @ts-check
// The login form. A password that the node has not accepted is never sent again, unless the user submits it again.

import { isRefusal, loggedIn, logIn, logOut } from './api.js';
import { commandBox, fill, h, typedText, write } from './dom.js';

// pollInterval is the milliseconds between two checks whether a node has found its cluster, or responds again.
const pollInterval = 1000;

/** @typedef {Error & { code?: unknown, hasNoCluster?: boolean }} Failure */

/** @param {() => void} showForm */
function noClusterCard(showForm) {
  return h('section', { class: 'card narrow', 'aria-label': 'No cluster', hidden: true },
    h('p', {}, 'Users are stored in the cluster, so there are none yet. If this is the first start of a new cluster, start all its nodes, and run this once:'),
    commandBox('quorate init --secret-file FILE').element,
    h('p', {}, 'The log of this node has the command with your program and its addresses.'),
    h('p', {}, 'If the cluster has had data, do not run it: start a member that has the data, or restore a backup.'),
    h('p', {}, h('button', { class: 'link', onclick: showForm }, 'Log in as root, or with the password of the node')));
}

/**
 * loginForm fills an element with the form, which is hidden until ask is called.
 * @param {HTMLElement} element
 * @param {(sentence: string, health: string) => void} showSummary
 */
export function loginForm(element, showSummary) {
  const user = h('input', { ...typedText, name: 'user', autocomplete: 'username', placeholder: 'optional with a generated password' });
  const password = h('input', { name: 'password', type: 'password', autocomplete: 'current-password', required: true });
  const [problem, progress] = [h('p', { class: 'error', role: 'alert' }), h('p', { class: 'muted optional', role: 'status' })];
  const hint = h('div', {}, h('small', {}, 'With the cluster secret, create a user for this page by running:'),
    commandBox("quorate users set admin 'on ~* +@all' --generate-password --secret-file FILE").element);
  const form = h('form', { class: 'card narrow', onsubmit: submit },
    h('label', {}, 'User', user), h('label', {}, 'Password', password), problem, progress, h('button', { class: 'primary' }, 'Log in'), hint);
  const noCluster = noClusterCard(() => {
    form.hidden = false;
    user.focus();
  });
  fill(element, noCluster, form);

  /** @type {[string, string] | undefined} what the user has submitted, until it is tried */
  let submitted;
  /** @type {(value?: unknown) => void} */
  let wake = () => {};
  // isEdited is true if the user has typed since the last submission.
  let isEdited = false;
  form.addEventListener('input', () => { isEdited = true; });

  /** @param {Event} event */
  function submit(event) {
    event.preventDefault();
    submitted = [user.value, password.value];
    isEdited = false;
    write(problem, '');
    write(progress, 'Checking the password…');
    wake();
  }

  /** @param {boolean} hasNoCluster */
  function open(hasNoCluster) {
    const isSame = !element.hidden && noCluster.hidden !== hasNoCluster;
    if (isSame) return;
    element.hidden = false;
    noCluster.hidden = !hasNoCluster;
    form.hidden = hint.hidden = hasNoCluster;
    write(problem, '');
    if (!hasNoCluster && !form.contains(document.activeElement)) user.focus();
  }

  /**
   * ask shows why a request has failed, and returns when the next one is due: with a new password, or without any.
   * @param {Failure} failure
   */
  async function ask(failure) {
    const responds = isRefusal(failure);
    if (responds) {
      open(Boolean(failure.hasNoCluster));
      showSummary(failure.hasNoCluster ? 'This node has no cluster yet' : 'This cluster requires a login', '');
    } else {
      showSummary('This node is not responding', 'down');
    }
    if (loggedIn() && !submitted) {
      write(progress, '');
      write(problem, responds ? failure.message : 'The password could not be checked. Try again when the node responds.');
      if (!isEdited) password.select(); // so that typing replaces it
      problem.scrollIntoView({ block: 'nearest' });
    }
    logOut();
    if (!submitted) {
      await new Promise((resolve) => {
        wake = resolve;
        if (failure.hasNoCluster || !responds) setTimeout(resolve, pollInterval);
      });
    }
    if (submitted) logIn(...submitted);
    submitted = undefined;
  }

  function close() {
    element.hidden = true;
    password.value = '';
    submitted = undefined;
    write(progress, '');
  }

  return { ask, close, isOpen: () => !element.hidden };
}
