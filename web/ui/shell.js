// Quotes a word for a shell, as cli/shell.go does, which has the reasons.

const escapeQuotes = (word) => word.replace(/(\\*)"/g, '$1$1\\"');
const escapeEnd = (word) => word.replace(/\\+$/, '$&$&');

export function quoteFor(shell, word) {
  if (shell === 'posix') return /^[\w@%+:,./-][\w@%+=:,./#-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
  if (/^([\w+=:./\\][\w+=:./\\~#-]*|-[\w-]*)$/.test(word)) return word;
  if (shell === 'cmd') {
    const quoted = `"${escapeEnd(escapeQuotes(word))}"`;
    return /[&|<>^%]/.test(word) ? quoted.replace(/[&|<>^%"]/g, '^$&') : quoted;
  }
  if (shell === 'powershell' && word === '') return `'""'`;
  if (shell === 'powershell') word = word.includes(' ') ? escapeEnd(escapeQuotes(word)) : escapeQuotes(word);
  return `'${word.replace(/['‘’‚‛]/g, '$&$&')}'`;
}
