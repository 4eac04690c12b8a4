// Charts of the samples, drawn by uPlot.

import { h, write } from './dom.js';

const height = 170;
// The time axis shows at least a minute, and grows to what there is: up to 15.
const secondsMin = 60;
// gapMin is from how many milliseconds on a time between two samples is a gap. There is one a second.
const gapMin = 3000;

// wholeSteps is the distances between ticks. A tick at 2.5 calls would be labeled 3.
const wholeSteps = Array.from({ length: 9 }, (_, i) => [1, 2, 5].map((step) => step * 10 ** i)).flat();

const color = (name) => () => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
const clock = (seconds) => new Date(seconds * 1000).toLocaleTimeString('en-GB');

function powersOfTen(_, __, least, most) {
  const from = Math.round(Math.log10(least));
  return Array.from({ length: Math.round(Math.log10(most)) - from + 1 }, (_, i) => 10 ** (from + i));
}

// loners returns the samples with a gap on both sides, which no line shows.
const loners = ({ data }, series) => [...data[series].keys()].filter((i) => data[series][i] != null && data[series][i - 1] == null && data[series][i + 1] == null);

// withGaps adds an empty sample where samples are missing, so that no line is drawn over the time in which the node was gone.
const withGaps = (samples) => samples.flatMap((s, i) => (s.time - samples[i - 1]?.time > gapMin ? [{ time: s.time - 1000 }, s] : [s]));

// chart returns a card with a line for each series: a label, the name of a color, and its value in a sample.
// With logarithmic, a stall of seconds does not flatten all other values.
export function chart(title, series, format, { logarithmic } = {}) {
  const values = series.map(() => h('b'));
  const legend = h('div', { class: 'legend' }, series.map((s, i) => h('span', { class: `key ${s.color}` }, s.label, ' ', values[i])));
  const area = h('div', { class: 'plot', role: 'img', 'aria-label': `${title}, over time` });
  let events = [];

  // The legend has the values under the pointer, and otherwise the newest.
  function showValues(plot) {
    const at = plot.cursor.idx ?? plot.data[0].length - 1;
    values.forEach((element, i) => write(element, plot.data[i + 1][at] == null ? '–' : format(plot.data[i + 1][at])));
  }

  function markEvents({ ctx, bbox, valToPos }) {
    ctx.save();
    ctx.lineWidth = devicePixelRatio;
    ctx.setLineDash([3 * devicePixelRatio, 3 * devicePixelRatio]);
    for (const event of events.filter((e) => e.level !== 'info')) {
      const x = valToPos(event.time / 1000, 'x', true);
      if (x < bbox.left || x > bbox.left + bbox.width) continue;
      ctx.strokeStyle = color(event.level)();
      ctx.beginPath();
      ctx.moveTo(x, bbox.top);
      ctx.lineTo(x, bbox.top + bbox.height);
      ctx.stroke();
    }
    ctx.restore();
  }

  const axis = { stroke: color('muted'), font: '11px system-ui, sans-serif', ticks: { show: false }, grid: { stroke: color('line'), width: 1 } };
  const plot = new uPlot({
    width: 300, height, legend: { show: false }, padding: [8, 22, 0, 0], cursor: { y: false, drag: { x: false } },
    scales: {
      x: { range: (_, from, to) => [Math.min(from, to - secondsMin), to] },
      y: logarithmic
        ? { distr: 3, range: (_, least, most) => [10 ** Math.floor(Math.log10(least ?? 1)), 10 ** Math.ceil(Math.log10(most ?? 1) + 0.01)] }
        : { range: (_, __, most) => [0, most * 1.15 || 1] },
    },
    axes: [
      { ...axis, size: 28, space: 80, grid: { show: false }, values: (_, ticks) => ticks.map(clock) },
      { ...axis, size: 56, space: 36, values: (_, ticks) => ticks.map(format), ...(logarithmic ? { splits: powersOfTen, filter: (_, ticks) => ticks } : { incrs: wholeSteps }) },
    ],
    series: [{}, ...series.map((s) => ({ stroke: color(s.color), width: 1.75, points: { show: false, filter: loners, size: 4, fill: color(s.color) }, fill: s.filled ? () => `${color(s.color)()}1c` : undefined }))],
    hooks: { draw: [markEvents, showValues], setCursor: [showValues] },
  }, [[], ...series.map(() => [])], area);
  const resizing = new ResizeObserver(() => plot.setSize({ width: area.clientWidth, height }));
  resizing.observe(area);
  const dark = matchMedia('(prefers-color-scheme: dark)');
  dark.onchange = () => plot.redraw();

  return {
    element: h('section', { class: 'card' }, h('div', { class: 'row' }, h('h2', {}, title), legend), area),
    update(state) {
      events = state.events;
      const samples = withGaps(state.samples);
      plot.setData([samples.map((s) => s.time / 1000), ...series.map((s) => samples.map((sample) => s.of(sample) ?? null))]);
    },
    close() {
      resizing.disconnect();
      dark.onchange = null;
      plot.destroy();
    },
  };
}
