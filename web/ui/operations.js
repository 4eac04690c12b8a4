// A form for each operation of the service, made from the JSON Schema of its arguments.

import { fromText, parse, pathOf, query, stringify, text } from './api.js';
import { operationCommand, unitOf } from './command.js';
import { confirmAction } from './confirm.js';
import { destructiveName } from './destructive.js';
import { card, commandBox, errorLine, fill, h, typedText } from './dom.js';
import { durationHint, goDuration, isTimeUnit, parseDuration } from './duration.js';
import { reveal } from './focus.js';
import { kept } from './kept.js';
import { menuPage } from './menu.js';
import { submit, submitting } from './submit.js';
import { oneLine, valueBox } from './value.js';

// captionChars bounds the arguments that are repeated above a result.
const captionChars = 200;

// typesOf returns the JSON types that a schema allows. Bytes in base64 are not typed into a form.
function typesOf(schema) {
  if (schema.anyOf) return schema.anyOf.flatMap(typesOf);
  return schema.properties?.base64 ? [] : [schema.type ?? 'object'].flat().filter((type) => type !== 'null');
}

// formatOf returns "time" or "duration" if a string must be one.
const formatOf = (schema) => (schema.format === 'date-time' ? 'time' : schema.pattern?.includes('|ms|s|m|h') ? 'duration' : undefined);

// example returns a value that shows the shape of a schema. Optional fields have their defaults.
function example(schema) {
  if (schema.default != null) return schema.default;
  if (schema.anyOf) return example(schema.anyOf[0]);
  if (formatOf(schema)) return { time: '2030-01-31T18:00:00Z', duration: '1m30s' }[formatOf(schema)];
  switch ([schema.type].flat()[0]) {
    case 'array': return Array(schema.minItems || 1).fill(example(schema.items ?? {}));
    case 'object': return Object.fromEntries(Object.entries(schema.properties ?? { name: schema.additionalProperties ?? {} }).map(([name, field]) => [name, example(field)]));
    case 'string': return '';
    case 'boolean': return false;
    case 'integer': case 'number': return 0;
    default: return null;
  }
}

// field returns the input for an argument, and a function that reads it: undefined if it is left out.
function field(name, schema, required, unit) {
  const types = new Set(typesOf(schema));
  const kind = types.has('array') || types.has('object') || !types.size ? 'JSON' : [...types].join(' or ');
  const placeholder = schema.default == null ? '' : text(schema.default);
  const isDuration = isTimeUnit(unit) && (kind === 'integer' || kind === 'number');
  const isGoDuration = formatOf(schema) === 'duration';
  let expected = (formatOf(schema) ?? kind) + (unit ? ` in ${unit}` : '');
  if (isDuration) expected = `${durationHint}, or a number of ${unit}`;
  if (isGoDuration) expected = durationHint;
  let input;
  if (kind === 'boolean') {
    input = h('select', { name }, (required ? ['false', 'true'] : ['', 'true', 'false']).map((choice) => h('option', {}, choice)));
  } else {
    // A string may be empty although it is required.
    input = h(kind === 'JSON' ? 'textarea' : 'input', { name, placeholder, required: required && !types.has('string'), ...typedText });
  }
  function read() {
    if (input.value === '' && !required) return undefined;
    if (isGoDuration) return goDuration(input.value);
    if (kind !== 'JSON' && types.has('string')) return types.has('integer') ? fromText(input.value) : input.value;
    try {
      return (isDuration ? parseDuration(input.value, unit) : undefined) ?? parse(input.value);
    } catch {
      throw new Error(`${name} must be ${expected}`);
    }
  }
  // The calls of a transaction are references to all other operations, too many for an example.
  const hasExample = formatOf(schema) === 'time' || (kind === 'JSON' && !stringify(schema).includes('"$ref"'));
  const type = expected + (hasExample ? `, such as ${text(example(schema))}` : '');
  const hint = [type, !required && 'optional', schema.description].filter(Boolean).join(' · ');
  return { name, read, element: h('label', {}, h('span', {}, name, ' ', h('span', { class: 'muted' }, hint)), input) };
}

function form(operation, operations) {
  const { properties = {}, required = [] } = operation.arguments;
  // Only the command line describes units, and a node may have none.
  const unit = (name) => unitOf(operation.name, name) ?? (operation.built_in && name === 'ttl' && typesOf(properties.ttl).includes('integer') ? 'ms' : undefined);
  const fields = Object.entries(properties).map(([name, schema]) => field(name, schema, required.includes(name), unit(name)));
  const [error, result, typed] = [errorLine(), h('div', { class: 'stack optional', role: 'status' }), commandBox()];
  // The inputs and the command may change after a call, so its result names its own time and arguments.
  const caption = h('small');
  const answer = h('div', { class: 'stack', hidden: true }, caption, result);
  const args = () => Object.fromEntries(fields.map((f) => [f.name, f.read()]).filter(([, value]) => value !== undefined));
  function showCommand() {
    try {
      typed.show(operationCommand(operation.name, args()));
    } catch {
      typed.show(operationCommand(operation.name, {})); // a field is not complete yet
    }
  }
  async function send(given) {
    const path = pathOf(operation.name);
    answer.hidden = true;
    fill(result);
    const { reply, note } = operation.writes ? await submit(path, given) : { reply: await query(path, given) };
    fill(result, note && h('p', { class: 'fine' }, note), valueBox(reply));
    fill(caption, `Result at ${new Date().toLocaleTimeString('en-GB')}`, Object.keys(given).length > 0 && ` for ${oneLine(given, captionChars)}`);
    answer.hidden = false;
    reveal(answer);
  }
  const run = submitting(error, () => {
    const given = args();
    const destructive = destructiveName(operations, operation.name, given);
    if (!destructive) return send(given);
    return confirmAction({
      label: `Run ${operation.name}`,
      question: `${destructive} may delete a lot of data, which only a backup can bring back. Run it?`,
      command: operationCommand(operation.name, given),
      dangerous: true,
      run: () => send(given),
    });
  });
  showCommand();
  return card([operation.name, ' ', h('span', { class: `badge ${operation.writes ? 'leader' : 'voter'}` }, operation.writes ? 'writes' : 'reads')],
    h('form', { onsubmit: run, oninput: showCommand },
      operation.doc && h('p', {}, operation.doc.replace(/\s+/g, ' ')), h('div', { class: 'fields' }, fields.map((f) => f.element)),
      h('div', { class: 'buttons' }, h('button', { class: 'primary' }, 'Run')), error, answer, typed.element));
}

export function operationsPage({ catalog: { operations }, detail }) {
  const names = operations.map((o) => o.name);
  const builtIn = operations.filter((o) => o.built_in || o.name === 'TXN').map((o) => o.name);
  const open = (name) => ({ element: kept(`operations/${name}`, () => form(operations[names.indexOf(name)], operations)) });
  return menuPage({ title: 'Operations', page: 'operations', detail, names, builtIn }, open);
}
